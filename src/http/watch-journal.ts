// /v1/watch/changes: the journal as a stream. Its state is the most recent rows, and each change adds more.
import { journalPage, type JournalPage, type PlacedRow, timeOf } from "../endpoint/journal.ts";
import type { Answer } from "../rpc/answer.ts";
import { OperationalError } from "../types/error.ts";
import type { JournalKind, JournalRow } from "../types/journal.ts";
import { encodeBase64 } from "../util/base64.ts";
import { stringifyJson } from "../util/json.ts";
import { type FeedStep, type Followed, type Place, putRow } from "./change-feed.ts";
import type { Context } from "./context.ts";
import { continues, ensureHistoryId, Querier } from "./watch-querier.ts";

const LIMIT_DEFAULT = 1000;
const LIMIT_MAX = 10_000;
const NEWEST = Number.MAX_SAFE_INTEGER;

/** Where the API shows each kind, for `block_endpoints`. */
const AREAS: Readonly<Record<JournalKind, string>> = {
  kv: "/v1/kv/",
  node: "/v1/catalog/node",
  service: "/v1/catalog/service",
  check: "/v1/health/",
  session: "/v1/session/",
  config: "/v1/config/",
  token: "/v1/acl/token",
  policy: "/v1/acl/polic",
  role: "/v1/acl/role",
};

/** The journal, as one request follows it. */
export class FollowedJournal implements Followed {
  readonly #context: Context;
  readonly #querier: Querier;
  readonly #isWanted: (row: JournalRow) => boolean;
  readonly #limit: number;

  /** @throws OperationalError for invalid parameters. */
  constructor(c: Context) {
    this.#context = c;
    this.#querier = new Querier(c);
    this.#isWanted = selectionOf(c);
    this.#limit = limitOf(c);
  }

  get lastContactMs(): number {
    return this.#querier.lastContactMs;
  }

  async state(signal: AbortSignal): Promise<FeedStep> {
    let answer = await this.#page(0, NEWEST, 0, signal);
    if (answer.shared.read.value.identity === "" && (await ensureHistoryId(this.#context)))
      answer = await this.#page(0, NEWEST, 0, signal);
    const { rows, from, start, place, isFiltered } = await this.#readBack(answer, 0, this.#limit, signal);
    const cut = rows.splice(0, Math.max(0, rows.length - this.#limit)).at(-1);
    const begins = { Index: cut?.Index ?? from, Time: cut?.Time ?? timeOf(start.atMs) };
    const filtered = this.#context.filterHeaders({ isFiltered }).length > 0 ? `,"Filtered":true` : "";
    return { place, rows: rows.map(rowText), fields: `,"Begins":${stringifyJson(begins, false)}${filtered}` };
  }

  resume(place: Place, signal: AbortSignal): Promise<FeedStep> {
    return this.#since(place, 0, signal);
  }

  next(place: Place, signal: AbortSignal): Promise<FeedStep> {
    return this.#since(place, place.index, signal);
  }

  async #since(place: Place, waitIndex: number, signal: AbortSignal): Promise<FeedStep> {
    const answer = await this.#page(place.index, NEWEST, waitIndex, signal);
    const { start, until } = answer.shared.read.value;
    if (!isSameHistory(answer, place) || start.index > place.index) return { place, rows: null };
    const { rows, from } = await this.#readBack(answer, place.index, Infinity, signal);
    if (from > place.index) return { place, rows: null };
    return { place: { ...place, index: Math.max(until, place.index) }, rows: rows.map(rowText) };
  }

  /** Reads earlier pages until it reaches `after` or the journal's start, or has more than `limit` rows. */
  async #readBack(newest: Answer<JournalPage>, after: number, limit: number, signal: AbortSignal): Promise<Collected> {
    let page = newest.shared.read.value;
    const place = { identity: page.identity, index: Math.max(1, page.until), fingerprint: newest.shared.fingerprint };
    let rows = page.rows.filter(this.#isWanted);
    let isFiltered = newest.shared.isFiltered === true;
    let { from } = page;
    while (from > Math.max(after, page.start.index) && rows.length <= limit) {
      const answer = await this.#page(after, from, 0, signal);
      page = answer.shared.read.value;
      // Another server may have answered, and it may be behind.
      if (!isSameHistory(answer, place) || page.until < from)
        throw new OperationalError("refused", "the server or the token changed while the journal was read: try again");
      rows = [...page.rows.filter(this.#isWanted), ...rows];
      isFiltered ||= answer.shared.isFiltered === true;
      from = Math.min(from, page.from);
    }
    return { rows, from, start: page.start, place, isFiltered };
  }

  #page(after: number, until: number, waitIndex: number, signal: AbortSignal): Promise<Answer<JournalPage>> {
    return this.#querier.ask(journalPage, { after, until }, waitIndex, signal);
  }
}

interface Collected extends Pick<JournalPage, "from" | "start"> {
  readonly rows: PlacedRow[];
  readonly place: Place;
  readonly isFiltered: boolean;
}

const isSameHistory = (answer: Answer<JournalPage>, place: Place): boolean =>
  answer.shared.read.value.identity === place.identity && continues(answer, place);

function limitOf({ query }: Context): number {
  const limit = query.get("limit") ?? String(LIMIT_DEFAULT);
  if (/^\d+$/.test(limit) && Number(limit) <= LIMIT_MAX) return Number(limit);
  throw new OperationalError("invalid-request", `Invalid limit: use a number from 0 to ${LIMIT_MAX}`);
}

function selectionOf({ query, agent }: Context): (row: JournalRow) => boolean {
  const known = Object.keys(AREAS);
  const kinds = query.has("kind") ? query.all("kind") : known;
  if (!kinds.every((kind) => known.includes(kind)))
    throw new OperationalError("invalid-request", `Invalid kind: use one of ${known.join(", ")}`);
  const prefix = query.get("prefix") ?? "";
  const blocked = agent.config.httpConfig.blockEndpoints.map((path) => path.replace(/^\/v1\/watch\//, "/v1/"));
  return (row) => kinds.includes(row.Kind) && row.Key.startsWith(prefix) && !blocked.some((path) => hides(path, row));
}

/**
 * Whether a blocked path hides a row. Keys and configuration entries are matched by their own API paths. A row of any
 * other kind is hidden if any part of that kind's API is blocked.
 */
function hides(blocked: string, { Kind, Key }: JournalRow): boolean {
  const area = AREAS[Kind];
  if (Kind === "kv" || Kind === "config") return (area + Key).startsWith(blocked);
  return area.startsWith(blocked) || blocked.startsWith(area);
}

function rowText({ Position, ...row }: PlacedRow): string {
  const shown = row.Kind === "kv" ? { ...row, Before: entryShape(row.Before), After: entryShape(row.After) } : row;
  return putRow(`${row.Index}.${Position}`, row.Index, stringifyJson(shown, false));
}

function entryShape(entry: JournalRow["After"]): JournalRow["After"] {
  const value = entry?.["Value"];
  return value instanceof Uint8Array ? { ...entry, Value: value.length === 0 ? null : encodeBase64(value) } : entry;
}
