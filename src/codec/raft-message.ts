// Encodes and decodes Raft messages, big-endian. A message is a type byte, followed by numbers as uint64 and flags as
// bytes. An entry is a kind byte, the term, the data length and the data; its index follows from `prevIndex`. A batch
// is a sequence of length-prefixed messages. Decoding checks the structure; raft/message-check.ts checks the values.
import type { AppendEntries, Entry, EntryKind, Message } from "../raft/types.ts";
import { allocate, allocateForLog } from "../util/byte-pool.ts";
import { lengthOf } from "../util/bytes.ts";
import { join, joined, LARGE_BYTES, listOf, type Pieces } from "../util/pieces.ts";

const TYPES: readonly Message["type"][] = [
  "request-vote",
  "vote-response",
  "append-entries",
  "append-response",
  "timeout-now",
];
const KINDS: readonly EntryKind[] = ["command", "noop", "config"];

const TWO_32 = 0x1_0000_0000;
const NUMBER_BYTES = 8;
const LENGTH_BYTES = 4;
const ENTRY_HEADER_BYTES = 1 + NUMBER_BYTES + LENGTH_BYTES;
/** Type, six numbers and the count of entries. */
const APPEND_HEADER_BYTES = 1 + 6 * NUMBER_BYTES + LENGTH_BYTES;
/** Encoded sizes of the fixed-size messages. */
const SIZES: Record<Exclude<Message["type"], "append-entries">, number> = {
  "request-vote": 2 + 3 * NUMBER_BYTES,
  "vote-response": 2 + NUMBER_BYTES,
  "append-response": 2 + 6 * NUMBER_BYTES,
  "timeout-now": 1 + NUMBER_BYTES,
};

/** Followers at the same log position share one message, so it is encoded only once. */
const made = new WeakMap<AppendEntries, Pieces>();

/**
 * Encodes a message without copying its large entries. Never modify the result: if the message has entries, it is
 * cached for as long as the message object exists.
 */
export function messagePieces(message: Message): Pieces {
  if (message.type !== "append-entries" || message.entries.length === 0) return encodeNew(message);
  return made.getOrInsertComputed(message, encodeNew);
}

/** The same in one piece. */
export const encodeMessage = (message: Message): Uint8Array => joined(messagePieces(message));

/** Decodes a message, or returns null if it is malformed. Entry data is copied, so the input can be reused. */
export function decodeMessage(bytes: Uint8Array): Message | null {
  return readWhole(new RaftReader(bytes, 0, bytes.length));
}

/** The pieces of a batch of encoded messages, for a caller that has more to join them with. */
export function batchPieces(messages: readonly Pieces[]): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (const message of messages) {
    const prefix = new Writer(LENGTH_BYTES);
    prefix.length(lengthOf(listOf(message)));
    pieces.push(...listOf(prefix.written()), ...listOf(message));
  }
  return pieces;
}

/** Joins encoded messages into a batch. */
export const encodeBatch = (messages: readonly Uint8Array[]): Uint8Array<ArrayBuffer> => join(batchPieces(messages));

/** Decodes a batch. Returns null if any part is malformed. */
export function decodeBatch(bytes: Uint8Array): Message[] | null {
  const reader = new RaftReader(bytes, 0, bytes.length);
  const messages: Message[] = [];
  while (reader.left > 0) {
    const part = reader.part(reader.length());
    if (reader.isShort) return null;
    const message = readWhole(part);
    if (message === null) return null;
    messages.push(message);
  }
  return messages;
}

function encodeNew(message: Message): Pieces {
  const writer = new Writer(message.type === "append-entries" ? sizeOf(message) : SIZES[message.type]);
  writer.byte(TYPES.indexOf(message.type));
  writer.number(message.term);
  switch (message.type) {
    case "request-vote":
      writer.byte((message.preVote ? 1 : 0) | (message.transfer ? 2 : 0));
      writer.number(message.lastIndex);
      writer.number(message.lastTerm);
      break;
    case "vote-response":
      writer.byte((message.preVote ? 1 : 0) | (message.granted ? 2 : 0));
      break;
    case "append-entries":
      writeAppend(writer, message);
      break;
    case "append-response":
      writer.byte(message.success ? 1 : 0);
      writer.number(message.round);
      writer.number(message.index);
      writer.number(message.hintIndex);
      writer.number(message.hintTerm);
      writer.number(message.lastIndex);
      break;
    case "timeout-now":
      break;
  }
  return writer.written();
}

/** The size of the buffer for a message. It leaves out the data of large entries, which is not copied into it. */
function sizeOf({ entries }: AppendEntries): number {
  let size = APPEND_HEADER_BYTES;
  for (const { data } of entries) size += ENTRY_HEADER_BYTES + (data.length < LARGE_BYTES ? data.length : 0);
  return size;
}

function writeAppend(writer: Writer, message: AppendEntries): void {
  writer.number(message.prevIndex);
  writer.number(message.prevTerm);
  writer.number(message.commit);
  writer.number(message.round);
  // Round up. For this long, the follower promises to elect no other leader, and that must not end before the leader's
  // lease.
  writer.number(Math.ceil(message.leaseMs));
  writer.length(message.entries.length);
  for (const { kind, term, data } of message.entries) {
    writer.byte(KINDS.indexOf(kind));
    writer.number(term);
    writer.length(data.length);
    writer.bytes(data);
  }
}

/** Reads one message, which must use up the reader's input. */
function readWhole(reader: RaftReader): Message | null {
  const message = read(reader);
  return message !== null && !reader.isShort && reader.left === 0 ? message : null;
}

function read(reader: RaftReader): Message | null {
  const type = TYPES[reader.byte()];
  const term = reader.number();
  switch (type) {
    case "request-vote": {
      const flags = reader.flags(3);
      const lastIndex = reader.number();
      const lastTerm = reader.number();
      return { type, term, preVote: (flags & 1) !== 0, transfer: (flags & 2) !== 0, lastIndex, lastTerm };
    }
    case "vote-response": {
      const flags = reader.flags(3);
      return { type, term, preVote: (flags & 1) !== 0, granted: (flags & 2) !== 0 };
    }
    case "append-entries":
      return readAppend(reader, term);
    case "append-response":
      return {
        type,
        term,
        success: reader.flags(1) === 1,
        round: reader.number(),
        index: reader.number(),
        hintIndex: reader.number(),
        hintTerm: reader.number(),
        lastIndex: reader.number(),
      };
    case "timeout-now":
      return { type, term };
    default:
      return null;
  }
}

function readAppend(reader: RaftReader, term: number): AppendEntries | null {
  const prevIndex = reader.number();
  const prevTerm = reader.number();
  const commit = reader.number();
  const round = reader.number();
  const leaseMs = reader.number();
  const count = reader.length();
  if (reader.isShort || count * ENTRY_HEADER_BYTES > reader.left) return null;
  const entries: Entry[] = [];
  for (let i = 1; i <= count; i += 1) {
    const kind = KINDS[reader.byte()];
    const entryTerm = reader.number();
    const data = reader.bytes(reader.length());
    if (kind === undefined || reader.isShort) return null;
    entries.push({ index: prevIndex + i, term: entryTerm, kind, data });
  }
  return { type: "append-entries", term, prevIndex, prevTerm, commit, round, leaseMs, entries: copied(entries) };
}

/**
 * Small entries share one buffer, since the log releases them at about the same time. A large one gets its own, because
 * the store may keep its value there.
 */
function copied(entries: Entry[]): Entry[] {
  let smallBytes = 0;
  for (const { data } of entries) if (data.length < LARGE_BYTES) smallBytes += data.length;
  const small = allocateForLog(smallBytes);
  let at = 0;
  return entries.map(({ index, term, kind, data }) => {
    if (data.length >= LARGE_BYTES) return { index, term, kind, data: new Uint8Array(data) };
    small.set(data, at);
    return { index, term, kind, data: small.subarray(at, (at += data.length)) };
  });
}

/** Writes into a buffer of exactly the required size. Large values stay outside it, as pieces of their own. */
class Writer {
  readonly #bytes: Uint8Array<ArrayBuffer>;
  #at = 0;
  /** The pieces up to the last large value, and where the buffer goes on after them. */
  #pieces: Uint8Array[] | null = null;
  #restAt = 0;

  constructor(size: number) {
    this.#bytes = allocate(size);
  }

  byte(value: number): void {
    this.#bytes[this.#at++] = value;
  }

  length(value: number): void {
    const bytes = this.#bytes;
    const at = this.#at;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
    this.#at = at + LENGTH_BYTES;
  }

  number(value: number): void {
    this.length(Math.floor(value / TWO_32));
    this.length(value % TWO_32);
  }

  bytes(value: Uint8Array): void {
    if (value.length >= LARGE_BYTES) {
      (this.#pieces ??= []).push(this.#bytes.subarray(this.#restAt, this.#at), value);
      this.#restAt = this.#at;
      return;
    }
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  written(): Pieces {
    return this.#pieces === null ? this.#bytes : [...this.#pieces, this.#bytes.subarray(this.#restAt)];
  }
}

const NOTHING = new Uint8Array(0);

/** Reads values in order. Past the end, or on a number above 2^53, it sets `isShort` and returns zeros. */
class RaftReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;
  isShort = false;

  constructor(bytes: Uint8Array, from: number, end: number) {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = end;
  }

  get left(): number {
    return this.#end - this.#at;
  }

  /** The next byte, which stays unread, or -1. */
  peek(): number {
    return this.left > 0 ? this.#bytes[this.#at]! : -1;
  }

  byte(): number {
    return this.#has(1) ? this.#bytes[this.#at++]! : 0;
  }

  /** Reads a byte in which only the bits of `mask` may be set. */
  flags(mask: number): number {
    const flags = this.byte();
    if ((flags & ~mask) !== 0) this.isShort = true;
    return flags;
  }

  length(): number {
    if (!this.#has(LENGTH_BYTES)) return 0;
    const bytes = this.#bytes;
    const at = this.#at;
    this.#at = at + LENGTH_BYTES;
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
  }

  number(): number {
    if (!this.#has(NUMBER_BYTES)) return 0;
    const value = this.length() * TWO_32 + this.length();
    if (Number.isSafeInteger(value)) return value;
    this.isShort = true;
    return 0;
  }

  bytes(length: number): Uint8Array {
    if (!this.#has(length)) return NOTHING;
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  /** Skips the next `length` bytes and returns a reader for them. */
  part(length: number): RaftReader {
    const from = this.#at;
    if (this.#has(length)) this.#at += length;
    return new RaftReader(this.#bytes, from, this.#at);
  }

  #has(length: number): boolean {
    if (length > this.left) this.isShort = true;
    return !this.isShort;
  }
}
