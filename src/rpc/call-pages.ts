// Sends a long list to another agent in pages, so that neither end encodes, seals or decodes it in one piece. The
// server keeps the rows of the answer while the caller reads them, so all pages are those of one index.
import { encodeItems, encodeListHead } from "../codec/list.ts";
import { decode, encode } from "../codec/value.ts";
import type { Timer, Timers } from "../host/timers.ts";
import { type TurnScheduler, turnsOf } from "../host/turns.ts";
import { OperationalError } from "../types/error.ts";
import { assert } from "../util/assert.ts";
import { hex } from "../util/bytes.ts";
import type { Work } from "../util/work.ts";
import { rowsWorth } from "./answer-weight.ts";
import { readable } from "./envelope.ts";
import { malformedCall } from "./legacy-calls.ts";

/** The name of a call that reads a page of an open answer, or closes it. */
export const PAGE = "page";

/** Follows the first page of a list: the id of the open answer, and its number of rows. */
export type More = readonly [id: string, rows: number];

/** Asks for a page that starts at `from`, and ends at `to` or before. The id alone closes the answer. */
type PageArgs = readonly [id: string, from: number, to: number] | readonly [id: string];

/** A page ends once it has this many bytes, or as many rows as one turn handles. */
const PAGE_BYTES = 512 * 1024;
const STEP_ROWS = 16;
/** Copying this many bytes takes about as long as encoding a row. */
const COPIED_BYTES_A_ROW = 2048;
/** How many pages a caller asks for at a time, so that a distant one does not wait a round trip for each. */
const LANES = 4;
const OPEN_MAX = 64;
/** An answer is closed when nobody has read it for this long, and in any case after `LIFE_MS`. */
const IDLE_MS = 15_000;
const LIFE_MS = 300_000;
const ID_BYTES = 16;

/** The agent that calls, and the token that it asks with. */
export interface Reader {
  readonly agentId: string;
  readonly asker: string;
}

interface OpenAnswer extends Reader {
  readonly rows: readonly unknown[];
  readonly endMs: number;
  timer: Timer | null;
}

/** Rows that are encoded one after another. */
interface Page {
  readonly parts: readonly Uint8Array[];
  readonly count: number;
}

/** The long answers that other agents are reading from one server. */
export class OpenAnswers {
  readonly #timers: Timers;
  readonly #turns: TurnScheduler;
  readonly #random: (length: number) => Uint8Array;
  readonly #open = new Map<string, OpenAnswer>();

  constructor(timers: Timers, random: (length: number) => Uint8Array) {
    this.#timers = timers;
    this.#turns = turnsOf(timers);
    this.#random = random;
  }

  /** Encodes the reply to a query, in turns if it is a long list. A caller that takes pages gets only the first. */
  reply(reply: { readonly value: unknown }, reader: Reader, takesPages: boolean): Uint8Array | Promise<Uint8Array> {
    const { value } = reply;
    if (!Array.isArray(value) || rowsWorth(value, 0, this.#turns.rowsAtOnce).end === value.length) return encode(reply);
    return this.#turns.run(this.#longReply(reply, value, reader, takesPages), reader);
  }

  /** Answers a `PAGE` call. @throws OperationalError unless this reader has the answer open. */
  page(args: unknown, reader: Reader): Uint8Array | Promise<Uint8Array> {
    if (!Array.isArray(args)) throw malformedCall();
    const [id, from, to] = args as [string, number, number];
    const answer = this.#open.get(id);
    if (answer?.agentId !== reader.agentId || answer.asker !== reader.asker)
      throw new OperationalError("refused", "this answer is not open here: repeat the query");
    if (args.length === 1) {
      this.#close(id);
      return encode({ value: null });
    }
    if (!Number.isInteger(from) || !Number.isInteger(to) || from < 0 || from >= to || to > answer.rows.length)
      throw malformedCall();
    this.#keep(id, answer);
    return this.#turns.run(this.#pageReply(answer.rows, from, to), reader);
  }

  *#longReply(reply: object, rows: readonly unknown[], reader: Reader, takesPages: boolean): Work<Uint8Array> {
    const first = yield* this.#page(rows, 0, rows.length);
    // Without room for another open answer, the caller gets all of it now.
    if (first.count < rows.length && takesPages && this.#open.size < OPEN_MAX) {
      const id = hex(this.#random(ID_BYTES));
      this.#keep(id, { ...reader, rows, endMs: this.#timers.now + LIFE_MS, timer: null });
      return yield* joined({ ...reply, more: [id, rows.length] satisfies More }, [first]);
    }
    const pages = [first];
    for (let at = first.count; at < rows.length; at += pages.at(-1)!.count)
      pages.push(yield* this.#page(rows, at, rows.length));
    return yield* joined(reply, pages);
  }

  *#pageReply(rows: readonly unknown[], from: number, to: number): Work<Uint8Array> {
    return yield* joined({}, [yield* this.#page(rows, from, to)]);
  }

  *#page(rows: readonly unknown[], from: number, to: number): Work<Page> {
    const { rowsMax, rowsAtOnce } = this.#turns;
    const parts: Uint8Array[] = [];
    let [at, bytes] = [from, 0];
    while (at < to && at - from < rowsMax && bytes < PAGE_BYTES) {
      const { end, worth } = rowsWorth(rows, at, Math.min(STEP_ROWS, rowsAtOnce, to - at));
      parts.push(encodeItems(rows.slice(at, end)));
      bytes += parts.at(-1)!.length;
      at = end;
      yield worth;
    }
    return { parts, count: at - from };
  }

  #keep(id: string, answer: OpenAnswer): void {
    const timers = this.#timers;
    timers.cancel(answer.timer);
    answer.timer = timers.at(Math.min(timers.now + IDLE_MS, answer.endMs), () => this.#close(id));
    this.#open.set(id, answer);
  }

  #close(id: string): void {
    this.#timers.cancel(this.#open.get(id)?.timer ?? null);
    this.#open.delete(id);
  }
}

/** Encodes a reply whose `value` is the rows of these pages. */
function* joined(fields: object, pages: readonly Page[]): Work<Uint8Array> {
  const count = pages.reduce((sum, page) => sum + page.count, 0);
  const parts = [encodeListHead(fields, "value", count), ...pages.flatMap((page) => page.parts)];
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
    yield part.length / COPIED_BYTES_A_ROW;
  }
  return bytes;
}

/**
 * Reads the rest of a list, and then closes its answer.
 * @param ask makes a `PAGE` call.
 * @throws what `ask` throws, or OperationalError `outcome-unknown` if a reply is malformed.
 */
export async function readPages(
  first: unknown,
  more: More,
  ask: (args: PageArgs) => Promise<Uint8Array>,
): Promise<unknown[]> {
  const [id, start, total] = readable(() => {
    assert(Array.isArray(first) && Number.isSafeInteger(more[1]) && more[1] > first.length, "a list has more rows");
    return [more[0], first.length, more[1]] as const;
  });
  let isOver = false;
  const border = (lane: number): number => start + Math.ceil(((total - start) * lane) / LANES);
  const read = async (lane: number): Promise<unknown[]> => {
    const [from, to] = [border(lane), border(lane + 1)];
    const rows: unknown[] = [];
    while (from + rows.length < to) {
      const bytes = await ask([id, from + rows.length, to]);
      if (isOver) break;
      readable(() => {
        const { value } = decode(bytes) as { value: unknown };
        assert(Array.isArray(value) && value.length > 0 && from + rows.length + value.length <= to, "a page fits");
        for (const row of value) rows.push(row);
      });
    }
    return rows;
  };
  try {
    return (first as unknown[]).concat(...(await Promise.all(Array.from({ length: LANES }, (_, lane) => read(lane)))));
  } finally {
    isOver = true;
    // If this call is lost, the answer expires.
    ask([id]).catch(() => {});
  }
}
