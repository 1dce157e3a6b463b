// The encoding of journal rows. A row's head has its index, time, table and key. Its body has the author, and the
// record before and after the change.
//
// A block has two columns: the heads, which a search reads in full, and the bodies, of which it decodes only those that
// it wants. Blocks are joined by concatenating their columns.
import { type DecodeOptions, ValueDecoder, encode, Encoder } from "../../../codec/value.ts";
import type { Author } from "../../../state/command.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { KVEntry } from "../../../types/records.ts";
import { LARGE_BYTES, type Pieces } from "../../../util/pieces.ts";
import { isForgotten } from "./kept-records.ts";
import { leftOutBytes, OmittedValue } from "./later-values.ts";
import type { JournalEntry, JournalHead, KeptChange } from "./rows.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "stored after a row's two sides, which never have one" }>;

/** Encoded rows, oldest first. */
export type JournalBlock = readonly [heads: Uint8Array, bodies: Pieces];

/** A head, with the position of its body. */
export interface PlacedHead extends JournalHead {
  readonly offset: number;
  readonly bytes: number;
}

/** Heads to decode between two pauses. */
const SLICE_HEADS = 4096;

/** Encodes rows. This runs for every write, so it allocates nothing for a small key, and copies no large value. */
export class BlockWriter {
  readonly #heads = new Encoder();
  readonly #bodies = new Encoder();
  /** The column of bodies up to its last large value. `#bodies` has the rest. */
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  /** That of the last row. All rows of a write share it, so it is encoded once more at most. */
  #author: Author | undefined;
  #encodedAuthor: Uint8Array | undefined;

  get bytes(): number {
    return this.#heads.length + this.#bodiesBytes;
  }

  get #bodiesBytes(): number {
    return this.#piecesBytes + this.#bodies.length;
  }

  add(index: number, atMs: number, by: Author | undefined, change: KeptChange): void {
    const { table, key, before, after, expiresAtMs } = change;
    const bodies = this.#bodies;
    const offset = this.#bodiesBytes;
    this.#writeAuthor(by);
    if (table === "kv") {
      this.#writeKey(before as KVEntry | null);
      this.#writeKey(after as KVEntry | null);
      // Other rows end here.
      if (expiresAtMs !== undefined) bodies.write(expiresAtMs);
    } else {
      bodies.write(before);
      bodies.write(after);
    }
    writeHead(this.#heads, index, atMs, table, key, this.#bodiesBytes - offset);
  }

  /** Adds a row of another block without decoding it. */
  copy({ index, atMs, table, key, offset, bytes }: PlacedHead, bodies: Uint8Array): void {
    this.#bodies.writeEncoded(bodies.subarray(offset, offset + bytes));
    writeHead(this.#heads, index, atMs, table, key, bytes);
  }

  /** Returns the rows, and starts a new block. */
  take(): JournalBlock {
    const block = [this.#heads.copy(), [...this.#pieces, this.#bodies.copy()]] as const;
    this.#heads.reset();
    this.#bodies.reset();
    this.#pieces = [];
    this.#piecesBytes = 0;
    return block;
  }

  #writeAuthor(by: Author | undefined): void {
    if (by === this.#author) return this.#bodies.writeEncoded((this.#encodedAuthor ??= encode(by)));
    this.#author = by;
    this.#encodedAuthor = undefined;
    this.#bodies.write(by);
  }

  #writeKey(entry: KVEntry | null): void {
    const bodies = this.#bodies;
    if (entry === null) return bodies.write(null);
    bodies.write(entry.LockIndex);
    bodies.write(entry.Flags);
    this.#writeValue(entry.Value);
    bodies.write(entry.Session);
    bodies.write(entry.CreateIndex);
    bodies.write(entry.ModifyIndex);
  }

  /** @param value null if it is forgotten or not kept. */
  #writeValue(value: Uint8Array | OmittedValue | null): void {
    const bodies = this.#bodies;
    if (value instanceof OmittedValue) return bodies.write(value.length);
    if (value === null || value.length < LARGE_BYTES) return bodies.write(value);
    bodies.writeBinaryHead(value.length);
    this.#pieces.push(bodies.copy(), value);
    this.#piecesBytes += bodies.length + value.length;
    bodies.reset();
  }
}

/** In the bodies from a `BlockWriter`, every second piece is a large value. */
export const isValuePiece = (_piece: Uint8Array, at: number): boolean => at % 2 === 1;

function writeHead(heads: Encoder, index: number, atMs: number, table: string, key: string, bytes: number): void {
  heads.write(index);
  heads.write(atMs);
  heads.write(table);
  heads.write(key);
  heads.write(bytes);
}

function readKey(body: ValueDecoder, Key: string): object | null {
  const LockIndex = body.read();
  if (LockIndex === null) return null;
  const Flags = body.read();
  const stored = body.read();
  const Value = typeof stored === "number" ? new OmittedValue(stored) : stored;
  const Session = body.read();
  const CreateIndex = body.read();
  const ModifyIndex = body.read();
  return Session === null
    ? { LockIndex, Key, Flags, Value, CreateIndex, ModifyIndex }
    : { LockIndex, Key, Flags, Value, Session, CreateIndex, ModifyIndex };
}

/** Decodes a column of heads. */
export async function readHeads(column: Uint8Array, pause: () => Promise<void>): Promise<PlacedHead[]> {
  const decoder = new ValueDecoder(column);
  const heads: PlacedHead[] = [];
  for (let offset = 0; !decoder.done;) {
    const head = {
      index: decoder.read(),
      atMs: decoder.read(),
      table: decoder.read(),
      key: decoder.read(),
      bytes: decoder.read(),
      offset,
    } as PlacedHead;
    offset += head.bytes;
    if (heads.push(head) % SLICE_HEADS === 0) await pause();
  }
  return heads;
}

/** Decodes one row. */
export function readEntry(
  { index, atMs, table, key, offset, bytes }: PlacedHead,
  bodies: Uint8Array,
  options?: DecodeOptions,
): JournalEntry {
  const body = new ValueDecoder(bodies.subarray(offset, offset + bytes), options);
  const by = (body.read() ?? undefined) as Author | undefined;
  const record = (): object | null => (table === "kv" ? readKey(body, key) : (body.read() as object | null));
  const entry = { index, atMs, by, table, key, before: record(), after: record() };
  if (table !== "kv") return entry;
  if (!body.done) return { ...entry, expiresAtMs: body.read() as number };
  // A row that loses its old value for any other reason also loses the size of the new one.
  const lacksOnlyOld = entry.before !== null && isForgotten(entry.before as KVEntry) && leftOutBytes(entry) > 0;
  return lacksOnlyOld ? { ...entry, before: { ...entry.before, Skipped: true } } : entry;
}
