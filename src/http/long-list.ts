// Encodes a long list in steps, so that no request holds the thread. It works with every encoding that writes the rows
// as one JSON array, by encoding a few at a time and joining the arrays. The body is either built whole and shared by
// its readers, or, if it is huge, streamed to each of them.
//
// Both hold memory, so the agent's `TurnScheduler` grants only so many slots for them, called places, and refuses a
// request when none is left. Sizes are counted in ordinary rows of about 1 KiB: a key with a value of 9 KiB is worth
// ten.
import type { Timers } from "../host/timers.ts";
import { PLACE_KIB, type TurnScheduler, turnsOf } from "../host/long-work-turns.ts";
import { measuredWorth, rowsWorth, rowWorth } from "../rpc/reads/answer-weight.ts";
import type { Rest } from "../rpc/answer.ts";
import { gzipChunks } from "../server/snapshots/gzip-chunks.ts";
import { OperationalError } from "../types/error.ts";
import { concat, longUtf8, utf8 } from "../util/bytes.ts";
import { andThen } from "../util/and-then.ts";
import { listIn, withList } from "../util/list-in-answer.ts";
import { SharedWork, type Work } from "../util/interruptible-work.ts";
import { cacheSize } from "../util/memory-budget.ts";
import { acceptsGzip } from "./gzip.ts";
import type { Encoding } from "./json-encoding.ts";
import type { QueryString } from "./query-string.ts";
import { readable, type Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

/** One step encodes about this many rows. */
const STEP_ROWS = 32;
/** A stream's reader gets pieces of about this many characters. */
const PIECE_CHARS = 128 * 1024;
/** Writing this many bytes to a socket takes about as long as encoding a row. */
const WRITTEN_BYTES_A_ROW = 512;
/** A streamed list takes one place for each of this many rows that it keeps in memory. */
const ROWS_A_PLACE = 128 * 1024;
/** When places are short, a stream ends if its reader has taken nothing for this long. */
const STALLED_MS = 30_000;
/** What an ordinary row takes in a body that is kept. */
const KEPT_ROW_BYTES = 2048;
/** The name of this work in the log. */
const NAME = "encoding a list";

type Bytes = Uint8Array<ArrayBuffer>;

/** What the encoding of a list needs to know about its request. */
export interface ListRequest {
  readonly token: string;
  readonly request: HttpRequest;
  readonly query: QueryString;
  readonly agent: { readonly timers: Timers };
}

/**
 * Chooses how to count the ordinary rows that one record is worth. Where memory is short, every field is measured,
 * because a few large records must count as a long list too.
 */
const worthIn = ({ agent }: ListRequest): typeof rowWorth =>
  agent.timers.traits.isShortOfMemory ? measuredWorth : rowWorth;

/**
 * Replies with a value that no other request shares.
 * @param isWritten it is the result of a write, which must be sent even if the agent is busy.
 * @throws OperationalError `rate-limited`
 */
export function listReply<R>(
  asked: ListRequest,
  value: R,
  encoding: Encoding<R>,
  isWritten = false,
): Reply | Promise<Reply> {
  const list = LongList.of(value, encoding, asked);
  if (list === null) return encoding.encode(value, []);
  // Where memory is short, a whole body can be refused.
  if (list.isHuge || (isWritten && asked.agent.timers.traits.isShortOfMemory))
    return list.streamed([], list, isWritten);
  return andThen(list.whole(new Map()), (ready) => ready.encode(value, []));
}

/** The rows of one answer, and the encoding that they are asked in. */
export class LongList {
  #rows: readonly unknown[];
  /** Fetches the later pages of a list that comes in pages, from another agent or from storage. */
  readonly #rest: Rest | undefined;
  /** The value without its rows. */
  readonly #frame: unknown;
  readonly #encoding: Encoding<unknown>;
  readonly #asked: ListRequest;
  readonly #turns: TurnScheduler;
  #takenAtMs = 0;
  /** The JSON up to the first row, and from the end of the array on. */
  #head = "[";
  #tail = "]";
  /** The white space after the last row. Null until a row is written. */
  #space: string | null = null;

  private constructor(value: unknown, encoding: Encoding<unknown>, asked: ListRequest, rest: Rest | undefined) {
    this.#rows = listIn(value, encoding.list)!;
    this.#rest = rest;
    this.#frame = withList(value, encoding.list, []);
    this.#encoding = encoding;
    this.#asked = asked;
    this.#turns = turnsOf(asked.agent.timers);
    if (encoding.list === undefined) return;
    const empty = this.#encode(0, 0, []).body as string;
    const at = empty.indexOf("[") + 1;
    this.#head = empty.slice(0, at);
    this.#tail = empty.slice(at);
  }

  /** Null unless the value has a long list, which is encoded as an array. */
  static of<R>(value: R, encoding: Encoding<R>, asked: ListRequest, rest?: Rest): LongList | null {
    const rows = listIn(value, encoding.list);
    // An empty first page is the whole list.
    if (rows === null || rows.length === 0) return null;
    if (
      rest === undefined &&
      (rows.length < 2 ||
        rowsWorth(rows, 0, turnsOf(asked.agent.timers).rowsAtOnce, worthIn(asked)).end === rows.length)
    )
      return null;
    const list = new LongList(value, encoding as Encoding<unknown>, asked, rest);
    const { body } = list.#encode(0, 1, []);
    return typeof body === "string" && body.startsWith(list.#head) ? list : null;
  }

  /** True if the reply is too large to keep, so that each reader gets a stream of its own. */
  get isHuge(): boolean {
    const max = Math.min(
      this.#turns.rowsMax,
      cacheSize(this.#asked.agent.timers.memory, "answers", KEPT_ROW_BYTES) ?? Infinity,
    );
    return this.#rest !== undefined || rowsWorth(this.#rows, 0, max, worthIn(this.#asked)).end < this.#rows.length;
  }

  /**
   * Builds the whole body, and returns an encoding that has it ready.
   * @param shared keeps the work for the other readers of this answer.
   */
  whole(shared: Map<string, unknown>): Encoding<unknown> | Promise<Encoding<unknown>> {
    const { form } = this.#encoding;
    let work = shared.get(`${form}:body`) as SharedWork<Bytes> | undefined;
    if (work === undefined) shared.set(`${form}:body`, (work = new SharedWork(this.#joined())));
    const ready = (body: Bytes): Encoding<unknown> => ({
      form,
      encode: (_value, headers) => ({ ...this.#encode(0, 1, headers), body }),
    });
    if (work.isDone) return ready(work.value);
    const { token, request } = this.#asked;
    const turns = this.#turns;
    return turns
      .runIn(turns.bodies, work, delivered(work), { token, name: NAME, onGone: (gone) => request.onGone(gone) })
      .then(ready);
  }

  /**
   * A reply that is encoded as fast as its reader takes it.
   * @param answer is equal for all readers of one answer.
   * @param isOwed it takes no place, and so is never refused.
   * @throws OperationalError `rate-limited`
   */
  streamed(headers: readonly string[], answer: unknown, isOwed = false): Reply {
    const { status, headers: all } = this.#encode(0, 1, headers);
    const { request } = this.#asked;
    const leave = isOwed ? null : this.#place(answer);
    const done = (): void => {
      leave?.();
      // This also ends the piece that is being encoded.
      this.#rows = [];
      this.#rest?.close();
    };
    const pieces = this.#pieces();
    if (!acceptsGzip(request)) return { status, headers: all, body: readable(pieces, done) };
    return { status, headers: [...all, "Content-Encoding", "gzip"], body: readable(gzipChunks(pieces), done) };
  }

  /**
   * How many places the stream takes. Where memory is short, a place stands for `PLACE_KIB`. KV entries are then copies
   * from storage, so they count in full. A list that comes in pages takes one more place, because the current page is
   * in memory beside its text.
   */
  get #size(): number {
    const rows = this.#rows;
    if (!this.#asked.agent.timers.traits.isShortOfMemory) return Math.ceil(rows.length / ROWS_A_PLACE);
    const isCopy = rows.some((row) => "Value" in Object(row) || "KV" in Object(row));
    const kib = isCopy ? rowsWorth(rows, 0, Infinity).worth : rows.length / 8;
    return Math.ceil(kib / PLACE_KIB) + (this.#rest === undefined ? 0 : 1);
  }

  /** Takes the stream's places, and returns the function that gives them back. */
  #place(answer: unknown): () => void {
    const { token, agent } = this.#asked;
    this.#takenAtMs = agent.timers.now;
    try {
      return this.#turns.streams.take(answer, {
        token,
        size: this.#size,
        givesUp: () => {
          if (agent.timers.now - this.#takenAtMs < STALLED_MS) return false;
          this.#rows = [];
          this.#rest?.close();
          return true;
        },
      });
    } catch (error) {
      this.#rest?.close();
      throw error;
    }
  }

  async *#pieces(): AsyncGenerator<Uint8Array> {
    const { token, agent, query } = this.#asked;
    for (let texts = this.#texts(); ;) {
      this.#takenAtMs = agent.timers.now;
      const piece = await this.#turns.run(nextPiece(texts), { token, name: NAME });
      // The reply must break off. With a proper end, it would look like the whole list.
      if (this.#rows.length === 0) throw new OperationalError("timeout", "the reader of a long list has stalled");
      if (piece.length > 0) yield piece;
      else if ((this.#rows = (await this.#rest?.next()) ?? []).length > 0) texts = this.#texts();
      else break;
    }
    yield utf8(this.#end + (query.has("pretty") ? "\n" : ""));
  }

  *#joined(): Work<Bytes> {
    const texts = this.#texts();
    const pieces = [] as Uint8Array[];
    do pieces.push(yield* nextPiece(texts));
    while (pieces.at(-1)!.length > 0);
    return concat([...pieces, utf8(this.#end)]) as Bytes;
  }

  /** The rows at hand in parts, each with the number of rows that it took. */
  *#texts(): Generator<Text> {
    const stepRows = Math.min(STEP_ROWS, this.#turns.rowsAtOnce);
    for (let at = 0; at < this.#rows.length;) {
      const { end, worth } = rowsWorth(this.#rows, at, stepRows, worthIn(this.#asked));
      const spaced = (this.#encode(at, end, []).body as string).slice(this.#head.length, -this.#tail.length);
      const items = spaced.trimEnd();
      at = end;
      if (items === "") yield ["", worth];
      else {
        const before = this.#space === null ? this.#head : ",";
        this.#space = spaced.slice(items.length);
        yield [before + items, worth];
      }
    }
  }

  /** What follows the last row. */
  get #end(): string {
    return (this.#space ?? this.#head) + this.#tail;
  }

  #encode(from: number, to: number, headers: readonly string[]): Reply {
    return this.#encoding.encode(withList(this.#frame, this.#encoding.list, this.#rows.slice(from, to)), headers);
  }
}

/** A part of a body, and how many rows of work it took. */
export type Text = readonly [text: string, rows: number];

/** The next piece of the texts, which is empty at their end. */
export function* nextPiece(texts: Iterator<Text>): Work<Uint8Array> {
  let piece = "";
  while (piece.length < PIECE_CHARS) {
    const next = texts.next();
    if (next.done === true) break;
    piece += next.value[0];
    yield next.value[1];
  }
  return longUtf8(piece);
}

/** Counts the writing too. Otherwise a thousand readers of one body would all get it in the same turn. */
function* delivered(work: SharedWork<Bytes>): Work<Bytes> {
  const body = yield* work.join();
  yield body.length / WRITTEN_BYTES_A_ROW;
  return body;
}
