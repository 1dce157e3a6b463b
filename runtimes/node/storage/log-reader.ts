// Reads large entries back from the log's files, so that Raft need not keep them in memory. It knows which records hold
// any, and reads those whole, because only a record has a checksum. A durable record is never written again, so reads
// need not wait for writes.
import type { LargeEntries } from "../../../src/platform.ts";
import type { Entry } from "../../../src/raft/types.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { LARGE_BYTES } from "../../../src/util/pieces.ts";
import { type FileSystem, readInto, storageError } from "./file-system.ts";
import { decodeOperations, type Operation, recordAt, type RecordKey } from "./log-record.ts";

/** Where a record lies. */
export interface RecordPlace {
  readonly path: string;
  readonly key: RecordKey;
  readonly start: number;
  readonly end: number;
}

/** The large entries of one append. `last` falls when a later append replaces some of them. */
interface Span {
  readonly place: RecordPlace;
  /** The append's first entry, large or not. */
  readonly first: number;
  last: number;
}

const isLarge = ({ data }: Entry): boolean => data.length >= LARGE_BYTES;

/** The large entries of one log. */
export class LogReader implements LargeEntries {
  readonly bytesMin: number = LARGE_BYTES;
  readonly #fs: FileSystem;
  /** In the order of their indexes, without overlap. */
  #spans: Span[] = [];
  /** Reads take turns, so that one record at most is in memory. */
  #reading: Promise<unknown> = Promise.resolve();

  constructor(fs: FileSystem) {
    this.#fs = fs;
  }

  /** Notes the operations of a durable record. Records must come in the order of the log. */
  note(operations: readonly Operation[], place: RecordPlace): void {
    for (const operation of operations) {
      if (operation.type === "append") this.#appended(operation.batch.entries, place);
      else if (operation.type === "base") this.#spans = this.#spans.filter(({ last }) => last > operation.index);
      else if (operation.type === "reset") this.#spans = [];
    }
  }

  #appended(entries: readonly Entry[], place: RecordPlace): void {
    const first = entries[0]?.index;
    if (first === undefined) return;
    const spans = this.#spans;
    while ((spans.at(-1)?.first ?? 0) >= first) spans.pop();
    const before = spans.at(-1);
    if (before !== undefined) before.last = Math.min(before.last, first - 1);
    const last = entries.findLast(isLarge)?.index;
    if (last !== undefined) spans.push({ place, first, last });
  }

  read(from: number, to: number): Promise<Entry[]> {
    const read = this.#reading.then(() => this.#read(from, to));
    this.#reading = read.then(ignore, ignore);
    return read;
  }

  /** Resolves once no file is open. */
  async idle(): Promise<void> {
    await this.#reading;
  }

  async #read(from: number, to: number): Promise<Entry[]> {
    const wanted = this.#spans.filter(({ first, last }) => first <= to && last >= from);
    const entries: Entry[] = [];
    for (const [place, spans] of Map.groupBy(wanted, (span) => span.place)) {
      const held = await this.#entriesAt(place);
      for (const { first, last } of spans)
        for (let index = Math.max(first, from); index <= Math.min(last, to); index++) {
          const entry = held.get(index);
          // A view would keep the whole record in memory while the entry is on its way.
          if (entry !== undefined && isLarge(entry)) entries.push({ ...entry, data: entry.data.slice() });
        }
    }
    return entries;
  }

  /** A record's entries by index. If it has an index twice, the later entry has replaced the earlier. */
  async #entriesAt({ path, key, start, end }: RecordPlace): Promise<Map<number, Entry>> {
    let bytes: Uint8Array;
    try {
      const file = await this.#fs.open(path, "read");
      bytes = await readInto(file, new Uint8Array(end - start), start).finally(() => file.close());
    } catch (error) {
      throw storageError(`Cannot read the Raft log: ${path}`, error);
    }
    const view = new DataView(bytes.buffer);
    const record = recordAt(bytes, view, 0, key, start);
    const operations = record && decodeOperations(bytes, view, record);
    if (operations === null)
      throw new OperationalError("storage-failed", `The Raft log is damaged: ${path}, offset ${start}`);
    const entries = operations.flatMap((operation) => (operation.type === "append" ? operation.batch.entries : []));
    return new Map(entries.map((entry) => [entry.index, entry]));
  }
}

function ignore(): void {}
