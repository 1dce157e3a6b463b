// What each configured watch last gave to its handler, on a platform where the agent sleeps. A start calls every
// handler, and such an agent starts many times an hour. With this record, it calls only those that missed a change.
import { sha256 } from "@noble/hashes/sha2.js";
import type { WatchDefinition } from "../../config/definitions/watch-definition.ts";
import type { StoredTable } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";

const ROW = "delivered";

/** A hash that stands for a watch or a value. A watch's definition may hold a token. */
export const digestOf = (json: string): string => sha256(utf8(json)).subarray(0, 16).toHex();

/**
 * One mark for each watch: a hash of the last value that it delivered, or the ID of the last event. The marks share a
 * row, so that those of removed watches go with the next write.
 */
export class DeliveredValues {
  readonly #table: StoredTable;
  readonly #names: readonly string[];
  readonly #marks: Record<string, string | undefined>;

  constructor(table: StoredTable, watches: readonly WatchDefinition[]) {
    const stored = table.get(ROW);
    const marks = stored === undefined ? {} : (JSON.parse(text(stored)) as Record<string, string>);
    this.#table = table;
    this.#names = watches.map((watch) => digestOf(stringifyJson(watch)));
    this.#marks = Object.fromEntries(this.#names.map((name) => [name, marks[name]]));
  }

  /** The mark of the watch at this position, or undefined if its handler was never called. */
  get(at: number): string | undefined {
    return this.#marks[this.#names[at] as string];
  }

  /** @throws OperationalError if the storage refuses it. */
  set(at: number, mark: string): void {
    this.#marks[this.#names[at] as string] = mark;
    this.#table.set(ROW, utf8(JSON.stringify(this.#marks)), 0);
  }
}
