// /v1/watch/changes: the journal as a stream. Its state is the most recent rows, and each change adds more.
import {
  type WatchFeedState,
  type FeedStep,
  type WatchedData,
  type FeedPosition,
  putRow,
} from "../../../http/watch/feed.ts";
import type { Context } from "../../../http/handler-context.ts";
import { continues, ensureHistoryId, Querier } from "../../../http/watch/querier.ts";
import { batches, textsOf, worked } from "../../../http/watch/rows.ts";
import type { Answer } from "../../../rpc/answer.ts";
import { OperationalError } from "../../../types/error.ts";
import type { JournalRow } from "../../../types/journal.ts";
import { stringifyJson } from "../../../util/json.ts";
import { isAskedFor, timeOf } from "../endpoints/journal-rows.ts";
import { journalPage, type JournalPage, type PlacedRow } from "../endpoints/journal-stream.ts";
import { isUnblocked, kindsOf, limitOf } from "./row-selection.ts";

const LIMIT_DEFAULT = 1000;
/** A stream reads back at most this many pages: about 10,000 small rows. */
const PAGES_MAX = 17;
/**
 * With `?fold`, a page only counts the older changes of busy keys, and may end at its limit of work (`isSpent`). A
 * stream's first state reads one such page for this many rows of its `limit`.
 */
const ROWS_PER_SPENT_PAGE = 400;
const NEWEST = Number.MAX_SAFE_INTEGER;

/** The journal, as one request follows it. */
export class FollowedJournal implements WatchedData {
  readonly #context: Context;
  readonly #querier: Querier;
  readonly #isWanted: (row: JournalRow) => boolean;
  readonly #limit: number;
  readonly #folds: boolean;

  /** @throws OperationalError for invalid parameters. */
  constructor(c: Context) {
    this.#context = c;
    this.#querier = new Querier(c);
    this.#isWanted = selectionOf(c);
    this.#limit = limitOf(c, LIMIT_DEFAULT);
    this.#folds = c.query.has("fold");
  }

  get lastContactMs(): number {
    return this.#querier.lastContactMs;
  }

  async state(signal: AbortSignal): Promise<WatchFeedState> {
    const fold = this.#folds;
    let answer = await this.#page(0, NEWEST, 0, signal, fold);
    if (answer.shared.read.value.identity === "" && (await ensureHistoryId(this.#context)))
      answer = await this.#page(0, NEWEST, 0, signal, fold);
    const { rows, from, fromMs, place, isFiltered, isWhole } = await this.#readBack(
      answer,
      0,
      this.#limit,
      signal,
      fold,
    );
    const cut = rows.splice(0, Math.max(0, rows.length - this.#limit)).at(-1);
    const begins = { Index: cut?.Index ?? from, Time: cut?.Time ?? timeOf(fromMs) };
    const filtered = this.#context.filterHeaders({ isFiltered }).length > 0 ? `,"Filtered":true` : "";
    const earlier = fold ? `,"Earlier":${cut !== undefined || !isWhole}` : "";
    return {
      place,
      batches: batches(this.#context, signal, rows, rowText),
      fields: `,"Begins":${stringifyJson(begins, false)}${filtered}${earlier}`,
    };
  }

  resume(place: FeedPosition, signal: AbortSignal): Promise<FeedStep> {
    return this.#since(place, 0, signal);
  }

  next(place: FeedPosition, signal: AbortSignal): Promise<FeedStep> {
    return this.#since(place, place.index, signal);
  }

  async #since(place: FeedPosition, waitIndex: number, signal: AbortSignal): Promise<FeedStep> {
    const answer = await this.#page(place.index, NEWEST, waitIndex, signal);
    const { start, until } = answer.shared.read.value;
    if (!isSameHistory(answer, place) || start.index > place.index) {
      if (until < place.index) await this.#querier.catchUp(signal);
      return { place, rows: null };
    }
    const { rows, from } = await this.#readBack(answer, place.index, Infinity, signal);
    if (from > place.index) return { place, rows: null };
    const texts = await worked(this.#context, textsOf(rows.values(), rowText), signal);
    return { place: { ...place, index: Math.max(until, place.index) }, rows: texts };
  }

  /** Reads earlier pages until it reaches `after` or the journal's start, or has more than `limit` rows. */
  async #readBack(
    newest: Answer<JournalPage>,
    after: number,
    limit: number,
    signal: AbortSignal,
    fold = false,
  ): Promise<Collected> {
    let page = newest.shared.read.value;
    const place = { identity: page.identity, index: Math.max(1, page.until), fingerprint: newest.shared.fingerprint };
    let rows = page.rows.filter(this.#isWanted);
    let isFiltered = newest.shared.isFiltered === true;
    let { from } = page;
    let spent = 0;
    for (
      let pages = 1;
      pages < PAGES_MAX && from > Math.max(after, page.start.index) && rows.length <= limit;
      pages++
    ) {
      if (page.isSpent && ++spent * ROWS_PER_SPENT_PAGE >= limit) break;
      const answer = await this.#page(after, from, 0, signal, fold);
      page = answer.shared.read.value;
      // Another server may have answered, and it may be behind.
      if (!isSameHistory(answer, place) || page.until < from)
        throw new OperationalError("refused", "the server or the token changed while the journal was read: try again");
      rows = [...page.rows.filter(this.#isWanted), ...rows];
      isFiltered ||= answer.shared.isFiltered === true;
      from = Math.min(from, page.from);
    }
    return { rows, from, fromMs: page.fromMs, place, isFiltered, isWhole: from <= page.start.index };
  }

  #page(
    after: number,
    until: number,
    waitIndex: number,
    signal: AbortSignal,
    fold = false,
  ): Promise<Answer<JournalPage>> {
    return this.#querier.ask(journalPage, { after, until, ...(fold && { fold }) }, waitIndex, signal);
  }
}

interface Collected extends Pick<JournalPage, "from" | "fromMs"> {
  readonly rows: PlacedRow[];
  readonly place: FeedPosition;
  readonly isFiltered: boolean;
  /** It reaches the journal's start. */
  readonly isWhole: boolean;
}

const isSameHistory = (answer: Answer<JournalPage>, place: FeedPosition): boolean =>
  answer.shared.read.value.identity === place.identity && continues(answer, place);

function selectionOf(c: Context): (row: JournalRow) => boolean {
  const kinds = kindsOf(c);
  const prefix = c.query.get("prefix") ?? "";
  const isShown = isUnblocked(c);
  return (row) => isAskedFor(kinds, row.Kind) && row.Key.startsWith(prefix) && isShown(row);
}

function rowText({ Position, ...row }: PlacedRow): string {
  return putRow(`${row.Index}.${Position}`, row.Index, stringifyJson(row, false));
}
