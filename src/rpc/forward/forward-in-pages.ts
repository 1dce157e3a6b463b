// Sends a long list to another agent in pages, so that neither end encodes, seals or decodes it in one piece. The
// server keeps the rows of the answer while the caller reads them, so all pages are those of one index. Such an answer
// is open until the caller closes it, or it expires.
import { encodeItems, encodeListHead } from "../../codec/list-in-parts.ts";
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { type TurnScheduler, turnsOf } from "../../host/long-work-turns.ts";
import { OperationalError } from "../../types/error.ts";
import { assert } from "../../util/assert.ts";
import { listIn, withList } from "../../util/list-in-answer.ts";
import type { Work } from "../../util/interruptible-work.ts";
import { rowsWorth } from "../reads/answer-weight.ts";
import { allRows, type Rest } from "../answer.ts";
import { readable } from "../wire/envelope.ts";
import { malformedCall } from "../errors.ts";
import { RowVersions, type ListVersions } from "./row-versions.ts";

/** The name of a call that reads a page of an open answer, or closes it. */
export const PAGE = "page";

/** Follows the first page of a list: the id of the open answer, and its number of rows. */
export type More = readonly [id: string, rows: number];

/** Whether a caller takes pages. With "paced", it asks for them only as fast as its own client reads. */
export type Paging = boolean | "paced";

/**
 * Asks for a page that starts at `from`, and ends at `to` or before. The id alone closes the answer. With no arguments
 * at all, it asks a gateway whether every server behind it can get a page from the others.
 */
type PageArgs = readonly [id: string, from: number, to: number] | readonly [id: string] | readonly [];

/** A page ends once it has this many bytes, or as many rows as one turn handles. */
const PAGE_BYTES = 512 * 1024;
const STEP_ROWS = 16;
/** Copying this many bytes takes about as long as encoding a row. */
const COPIED_BYTES_A_ROW = 2048;
/** How many pages a caller asks for at a time, so that a distant one does not wait a round trip for each. */
const PAGES_AHEAD = 4;
const OPEN_MAX = 64;
/**
 * An answer is closed when nobody has read it for `REST_MS`, or for `IDLE_MS` if `OPEN_MAX` answers are open. A reader
 * may be slow because of its link, or because of its own client.
 */
const IDLE_MS = 15_000;
const REST_MS = 300_000;
const ID_BYTES = 16;

/** The agent that calls, and the token that it asks with. */
export interface PageCaller {
  readonly agentId: string;
  readonly token: string;
}

interface OpenAnswer extends PageCaller {
  /** The rows, or the server that has them. */
  readonly rows: readonly unknown[] | PageReader;
  readMs: number;
  timer: Timer | null;
}

/** Rows that are encoded one after another. */
interface Page {
  readonly parts: readonly Uint8Array[];
  readonly count: number;
}

/** The long answers that other agents are reading from one server. */
export class OpenAnswers {
  readonly #versions: RowVersions;
  readonly #timers: Timers;
  readonly #turns: TurnScheduler;
  readonly #random: (length: number) => Uint8Array;
  readonly #serverId: string;
  readonly #open = new Map<string, OpenAnswer>();

  /** @param serverId starts the id of each answer, so that another server knows where it is. */
  constructor(timers: Timers, random: (length: number) => Uint8Array, serverId: string) {
    this.#serverId = serverId;
    this.#timers = timers;
    this.#turns = turnsOf(timers);
    this.#random = random;
    this.#versions = new RowVersions(random);
  }

  /** Encodes the reply to a query, in turns if it is a long list. A caller that takes pages gets only the first. */
  reply(
    reply: { readonly value: unknown },
    field: string | undefined,
    reader: PageCaller,
    paging: Paging,
  ): Uint8Array | Promise<Uint8Array> {
    const rows = listIn(reply.value, field);
    if (rows === null || rowsWorth(rows, 0, this.#turns.rowsAtOnce).end === rows.length) return encode(reply);
    return this.#turns.run(this.#longReply(reply, field, rows, reader, paging), reader);
  }

  /**
   * The rows that the caller lacks, given the versions that it knows. Null for a list that is too long for one turn.
   */
  changes(
    list: unknown,
    recordOf: (row: never) => object,
    known: unknown,
  ): { value: unknown; versions: ListVersions } | null {
    const rows = list as never[];
    return rows.length > this.#turns.rowsAtOnce ? null : this.#versions.changes(rows, recordOf, known);
  }

  /** Like `reply`, for the first page of another server's answer. The others pass through without being decoded. */
  async relay(
    reply: { readonly value: unknown },
    field: string | undefined,
    reader: PageCaller,
    rest: PageReader,
  ): Promise<Uint8Array> {
    if (this.#hasRoom()) return encode({ ...reply, more: this.#opened(rest, reader) });
    const value = withList(reply.value, field, await allRows(listIn(reply.value, field)!, rest));
    return await this.reply({ ...reply, value }, field, reader, false);
  }

  /** Answers a `PAGE` call. @throws OperationalError unless this reader has the answer open. */
  page(args: unknown, reader: PageCaller): Uint8Array | Promise<Uint8Array> {
    if (!Array.isArray(args)) throw malformedCall();
    const [id, from, to] = args as [string, number, number];
    const answer = this.#open.get(id);
    if (answer?.agentId !== reader.agentId || answer.token !== reader.token)
      throw new OperationalError("refused", "this answer is not open here: repeat the query");
    if (args.length === 1) {
      this.#close(id);
      return encode({ value: null });
    }
    if (!Number.isInteger(from) || !Number.isInteger(to) || from < 0 || from >= to || to > answer.rows.length)
      throw malformedCall();
    this.#keep(id, answer);
    const { rows } = answer;
    return rows instanceof PageReader ? rows.page(from, to) : this.#turns.run(this.#pageReply(rows, from, to), reader);
  }

  *#longReply(
    reply: object,
    field: string | undefined,
    rows: readonly unknown[],
    reader: PageCaller,
    paging: Paging,
  ): Work<Uint8Array> {
    const first = yield* this.#page(rows, 0, rows.length);
    // Without room for another open answer, the caller gets all of it now.
    if (first.count < rows.length && paging !== false && this.#hasRoom())
      return yield* joined({ ...reply, more: this.#opened(rows, reader) }, [first], field);
    const pages = [first];
    for (let at = first.count; at < rows.length; at += pages.at(-1)!.count)
      pages.push(yield* this.#page(rows, at, rows.length));
    return yield* joined(reply, pages, field);
  }

  *#pageReply(rows: readonly unknown[], from: number, to: number): Work<Uint8Array> {
    return yield* joined({}, [yield* this.#page(rows, from, to)]);
  }

  *#page(rows: readonly unknown[], from: number, to: number): Work<Page> {
    const { rowsMax, rowsAtOnce } = this.#turns;
    const parts: Uint8Array[] = [];
    let at = from;
    let bytes = 0;
    while (at < to && at - from < rowsMax && bytes < PAGE_BYTES) {
      const { end, worth } = rowsWorth(rows, at, Math.min(STEP_ROWS, rowsAtOnce, to - at));
      parts.push(encodeItems(rows.slice(at, end)));
      bytes += parts.at(-1)!.length;
      at = end;
      yield worth;
    }
    return { parts, count: at - from };
  }

  #opened(rows: OpenAnswer["rows"], reader: PageCaller): More {
    const id = `${this.#serverId}/${this.#random(ID_BYTES).toHex()}`;
    this.#keep(id, { ...reader, rows, readMs: 0, timer: null });
    return [id, rows.length];
  }

  #hasRoom(): boolean {
    for (const [id, { readMs }] of this.#open)
      if (this.#open.size >= OPEN_MAX && this.#timers.now - readMs > IDLE_MS) this.#close(id);
    return this.#open.size < OPEN_MAX;
  }

  #keep(id: string, answer: OpenAnswer): void {
    const timers = this.#timers;
    timers.cancel(answer.timer);
    answer.readMs = timers.now;
    answer.timer = timers.after(REST_MS, () => this.#close(id));
    this.#open.set(id, answer);
  }

  #close(id: string): void {
    const answer = this.#open.get(id);
    this.#timers.cancel(answer?.timer ?? null);
    if (answer?.rows instanceof PageReader) answer.rows.close();
    this.#open.delete(id);
  }
}

/** Encodes a reply whose list is the rows of these pages. */
function* joined(fields: object, pages: readonly Page[], field?: string): Work<Uint8Array> {
  const count = pages.reduce((sum, page) => sum + page.count, 0);
  const parts = [encodeListHead(fields, "value", count, field), ...pages.flatMap((page) => page.parts)];
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
    yield part.length / COPIED_BYTES_A_ROW;
  }
  return bytes;
}

/** Makes a `PAGE` call. */
type Ask = (args: PageArgs, signal?: AbortSignal) => Promise<Uint8Array>;

/** Reads the pages that follow the first, in order and a few ahead of its caller. */
export class PageReader implements Rest {
  /** The number of rows, with those of the first page. */
  readonly length: number;
  readonly #ask: Ask;
  readonly #id: string;
  readonly #asked: { readonly from: number; readonly to: number; readonly reply: Promise<Uint8Array> }[] = [];
  /** The first row that has not been asked for. */
  #at: number;
  /** About how many rows a page has. */
  #pageRows: number;
  readonly #closed = new AbortController();

  /** @throws OperationalError `outcome-unknown` if the first reply is malformed. */
  constructor(first: unknown, more: More, ask: Ask) {
    [this.#id, this.#at, this.length] = readable(() => {
      assert(Array.isArray(first) && Number.isSafeInteger(more[1]) && more[1] > first.length, "a list has more rows");
      return [more[0], first.length, more[1]] as const;
    });
    this.#pageRows = Math.max(1, this.#at);
    this.#ask = ask;
  }

  /** @throws what `ask` throws, or OperationalError `outcome-unknown` if a reply is malformed. */
  async next(): Promise<readonly unknown[]> {
    const asked = this.#asked;
    while (asked.length < PAGES_AHEAD && this.#at < this.length)
      this.#askFor(asked.length, this.#at, (this.#at = Math.min(this.length, this.#at + this.#pageRows)));
    if (asked.length === 0) return [];
    const { from, to, reply } = asked.shift()!;
    const bytes = await reply;
    const rows = readable(() => {
      const { value } = decode(bytes) as { value: unknown };
      assert(Array.isArray(value) && value.length > 0 && from + value.length <= to, "a page fits");
      return value as unknown[];
    });
    if (from + rows.length < to) {
      this.#pageRows = rows.length;
      this.#askFor(0, from + rows.length, to);
    } else if (rows.length >= this.#pageRows && bytes.length < PAGE_BYTES / 2) this.#pageRows *= 2;
    return rows;
  }

  /** The reply to one `PAGE` call. */
  page(from: number, to: number): Promise<Uint8Array> {
    return this.#ask([this.#id, from, to], this.#closed.signal);
  }

  close(): void {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort();
    // If this call is lost, the answer expires.
    this.#ask([this.#id]).catch(() => {});
  }

  #askFor(position: number, from: number, to: number): void {
    const reply = this.page(from, to);
    // It may fail before its turn, or after the reader has left.
    reply.catch(() => {});
    this.#asked.splice(position, 0, { from, to, reply });
  }
}

/** Reads the whole list, and then closes its answer. @throws as `PageReader` */
export async function readPages(first: unknown, more: More, ask: Ask): Promise<unknown[]> {
  return await allRows(first as unknown[], new PageReader(first, more, ask));
}
