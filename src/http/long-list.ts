// Encodes a long list in steps, so that no request holds the thread. It works with every encoding that writes one JSON
// array, by encoding a few rows at a time and joining the arrays.
import type { Timers } from "../host/timers.ts";
import { type TurnScheduler, turnsOf } from "../host/turns.ts";
import { rowsWorth } from "../rpc/answer-weight.ts";
import { gzipChunks } from "../server/snapshots/gzip-chunks.ts";
import { OperationalError } from "../types/error.ts";
import { concat, utf8 } from "../util/bytes.ts";
import { SharedWork, type Work } from "../util/work.ts";
import { acceptsGzip } from "./gzip.ts";
import type { Encoding } from "./json-encoding.ts";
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
/** The name of this work in the log. */
const NAME = "encoding a list";

type Bytes = Uint8Array<ArrayBuffer>;

/** What the encoding of a list needs to know about its request. */
export interface ListRequest {
  readonly asker: string;
  readonly request: HttpRequest;
  readonly agent: { readonly timers: Timers };
}

/** The rows of one answer, and the encoding that they are asked in. */
export class LongList {
  #rows: readonly unknown[];
  readonly #encoding: Encoding<unknown>;
  readonly #asked: ListRequest;
  readonly #turns: TurnScheduler;
  #takenAtMs = 0;

  private constructor(rows: readonly unknown[], encoding: Encoding<unknown>, asked: ListRequest) {
    this.#rows = rows;
    this.#encoding = encoding;
    this.#asked = asked;
    this.#turns = turnsOf(asked.agent.timers);
  }

  /** Null unless the value is a long list, and is encoded as an array. */
  static of<R>(value: R, encoding: Encoding<R>, asked: ListRequest): LongList | null {
    if (!Array.isArray(value) || value.length < 2) return null;
    const { rowsAtOnce } = turnsOf(asked.agent.timers);
    if (rowsWorth(value, 0, rowsAtOnce).end === value.length) return null;
    const list = new LongList(value, encoding as Encoding<unknown>, asked);
    const { body } = list.#encode(0, 1, []);
    return typeof body === "string" && body.startsWith("[") ? list : null;
  }

  /** True if the reply is too large to keep, so that each reader gets a stream of its own. */
  get isHuge(): boolean {
    return rowsWorth(this.#rows, 0, this.#turns.rowsMax).end < this.#rows.length;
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
    const { asker, request } = this.#asked;
    const turns = this.#turns;
    return turns
      .runIn(turns.bodies, work, delivered(work), { asker, name: NAME, onGone: (gone) => request.onGone(gone) })
      .then(ready);
  }

  /**
   * A reply that is encoded as fast as its reader takes it.
   * @param ending follows the JSON.
   * @param answer is equal for all readers of one answer.
   * @throws OperationalError `rate-limited`
   */
  streamed(headers: readonly string[], ending: string, answer: unknown): Reply {
    const { status, headers: all } = this.#encode(0, 1, headers);
    const { asker, request, agent } = this.#asked;
    this.#takenAtMs = agent.timers.now;
    const leave = this.#turns.streams.take(answer, {
      asker,
      size: Math.ceil(this.#rows.length / ROWS_A_PLACE),
      givesUp: () => {
        if (agent.timers.now - this.#takenAtMs < STALLED_MS) return false;
        this.#rows = [];
        return true;
      },
    });
    const pieces = this.#pieces(ending);
    if (!acceptsGzip(request)) return { status, headers: all, body: readable(pieces, leave) };
    return { status, headers: [...all, "Content-Encoding", "gzip"], body: readable(gzipChunks(pieces), leave) };
  }

  async *#pieces(ending: string): AsyncGenerator<Uint8Array> {
    const texts = this.#texts(ending);
    for (;;) {
      this.#takenAtMs = this.#asked.agent.timers.now;
      const piece = await this.#turns.run(nextPiece(texts), { asker: this.#asked.asker, name: NAME });
      // The reply must break off. With a proper end, it would look like the whole list.
      if (this.#rows.length === 0) throw new OperationalError("timeout", "the reader of a long list has stalled");
      if (piece.length === 0) return;
      yield piece;
    }
  }

  *#joined(): Work<Bytes> {
    const [texts, pieces] = [this.#texts(""), [] as Uint8Array[]];
    do pieces.push(yield* nextPiece(texts));
    while (pieces.at(-1)!.length > 0);
    return concat(pieces) as Bytes;
  }

  /** The body in parts, each with the number of rows that it took. */
  *#texts(ending: string): Generator<Text> {
    const stepRows = Math.min(STEP_ROWS, this.#turns.rowsAtOnce);
    let [before, after] = ["[", "[]"];
    for (let at = 0; at < this.#rows.length;) {
      const { end, worth } = rowsWorth(this.#rows, at, stepRows);
      const array = this.#encode(at, end, []).body as string;
      at = end;
      if (array === "[]") yield ["", worth];
      else {
        after = array.endsWith("\n]") ? "\n]" : "]";
        yield [before + array.slice(1, -after.length), worth];
        before = ",";
      }
    }
    yield [after + ending, 0];
  }

  #encode(from: number, to: number, headers: readonly string[]): Reply {
    return this.#encoding.encode(this.#rows.slice(from, to), headers);
  }
}

type Text = readonly [text: string, rows: number];

/** The next piece of a body, which is empty at its end. */
function* nextPiece(texts: Iterator<Text>): Work<Uint8Array> {
  let piece = "";
  while (piece.length < PIECE_CHARS) {
    const next = texts.next();
    if (next.done === true) break;
    piece += next.value[0];
    yield next.value[1];
  }
  return utf8(piece);
}

/** Counts the writing too. Otherwise a thousand readers of one body would all get it in the same turn. */
function* delivered(work: SharedWork<Bytes>): Work<Bytes> {
  const body = yield* work.join();
  yield body.length / WRITTEN_BYTES_A_ROW;
  return body;
}
