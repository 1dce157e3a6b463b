// Reads the tar archives of Go, GNU and BSD tar (POSIX.1-2001 "pax interchange format"). It is pure and incremental, so
// archives of any size can be streamed. It is apart from tar.ts because a Worker loads that at its start.
import { BLOCK, broken, checksum } from "./tar.ts";

/** The size limit for extended headers (long names), which are buffered in memory. */
const META_MAX = 64 * 1024;

const decoder = new TextDecoder();

/** For each entry, `TarReader` emits one `entry`, any number of `data` events, and one `entry-end`. */
export type TarEvent = { type: "entry"; entry: TarEntry } | { type: "data"; bytes: Uint8Array } | { type: "entry-end" };

export interface TarEntry {
  name: string;
  size: number;
  kind: "file" | "directory" | "other";
  mode: number;
  /** Seconds since the epoch. */
  mtime: number;
}

type MetaKind = "pax" | "gnu-name" | "skip";

/** Parses an archive incrementally. `data` events hold views of the input chunks, not copies. */
export class TarReader {
  #block: Uint8Array = new Uint8Array(BLOCK);
  #filled = 0;
  /** The unread bytes of the current entry and of its padding. */
  #remaining = 0;
  #padding = 0;
  #inEntry = false;
  #meta: { kind: MetaKind; bytes: Uint8Array; filled: number } | null = null;
  #next: { name?: string; size?: number } = {};
  #zeroBlocks = 0;
  #ended = false;

  /**
   * Consumes a chunk and returns the resulting events.
   * @throws OperationalError `invalid-request` if the input is not a tar archive.
   */
  push(chunk: Uint8Array): TarEvent[] {
    const events: TarEvent[] = [];
    let at = 0;
    while (at < chunk.length && !this.#ended) {
      if (this.#remaining > 0) {
        const taken = Math.min(this.#remaining, chunk.length - at);
        this.#content(chunk.subarray(at, at + taken), events);
        at += taken;
      } else if (this.#padding > 0) {
        const taken = Math.min(this.#padding, chunk.length - at);
        this.#padding -= taken;
        at += taken;
      } else {
        const taken = Math.min(BLOCK - this.#filled, chunk.length - at);
        this.#block.set(chunk.subarray(at, at + taken), this.#filled);
        this.#filled += taken;
        at += taken;
        if (this.#filled === BLOCK) {
          this.#filled = 0;
          this.#header(this.#block, events);
        }
      }
    }
    return events;
  }

  /**
   * Call this at the end of the input. Like other readers, it accepts a missing end marker.
   * @throws OperationalError `invalid-request` if the archive ends inside an entry or a header.
   */
  end(): void {
    if (!this.#ended && (this.#remaining > 0 || this.#filled > 0)) throw broken("unexpected end");
  }

  #content(bytes: Uint8Array, events: TarEvent[]): void {
    this.#remaining -= bytes.length;
    const meta = this.#meta;
    if (meta === null) {
      if (this.#inEntry) events.push({ type: "data", bytes });
    } else if (meta.kind !== "skip") {
      meta.bytes.set(bytes, meta.filled);
      meta.filled += bytes.length;
    }
    if (this.#remaining === 0) this.#finish(events);
  }

  #finish(events: TarEvent[]): void {
    const meta = this.#meta;
    if (meta === null) {
      this.#inEntry = false;
      events.push({ type: "entry-end" });
      return;
    }
    this.#meta = null;
    if (meta.kind === "gnu-name") this.#next.name = cString(meta.bytes, 0, meta.bytes.length);
    if (meta.kind === "pax") readPax(meta.bytes, this.#next);
  }

  #header(block: Uint8Array, events: TarEvent[]): void {
    if (block.every((byte) => byte === 0)) {
      this.#zeroBlocks += 1;
      this.#ended = this.#zeroBlocks === 2;
      return;
    }
    this.#zeroBlocks = 0;
    const stored = octal(block, 148, 8);
    const copy = block.slice();
    copy.fill(0x20, 148, 156);
    if (checksum(copy) !== stored) throw broken("bad header checksum");
    const flag = String.fromCharCode(block[156] ?? 0);
    const size = number(block, 124, 12);
    if (flag === "x" || flag === "g" || flag === "L" || flag === "K") {
      const kind: MetaKind = flag === "x" ? "pax" : flag === "L" ? "gnu-name" : "skip";
      if (size > META_MAX) throw broken("extended header is too large");
      this.#meta = { kind, bytes: new Uint8Array(kind === "skip" ? 0 : size), filled: 0 };
      this.#begin(size, events);
      return;
    }
    const prefix = cString(block, 257, 5) === "ustar" && block[262] === 0 ? cString(block, 345, 155) : "";
    const name = cString(block, 0, 100);
    const entry: TarEntry = {
      name: this.#next.name ?? (prefix === "" ? name : `${prefix}/${name}`),
      size: this.#next.size ?? size,
      kind: flag === "0" || flag === "\0" || flag === "7" ? "file" : flag === "5" ? "directory" : "other",
      mode: octal(block, 100, 8),
      mtime: number(block, 136, 12),
    };
    // Links, devices and directories have no content, whatever their size field says.
    if (flag >= "1" && flag <= "6") entry.size = 0;
    this.#next = {};
    this.#inEntry = true;
    events.push({ type: "entry", entry });
    this.#begin(entry.size, events);
  }

  #begin(size: number, events: TarEvent[]): void {
    this.#remaining = size;
    this.#padding = (BLOCK - (size % BLOCK)) % BLOCK;
    if (size === 0) this.#finish(events);
  }
}

/** Octal digits between optional spaces and NULs. */
function octal(block: Uint8Array, at: number, length: number): number {
  const text = cString(block, at, length).trim();
  if (!/^[0-7]*$/.test(text)) throw broken("bad number in a header");
  return text === "" ? 0 : Number.parseInt(text, 8);
}

/** An octal field, or GNU's base-256 form: top bit set, big endian. */
function number(block: Uint8Array, at: number, length: number): number {
  const first = block[at] ?? 0;
  if ((first & 0x80) === 0) return octal(block, at, length);
  let value = first & 0x7f;
  for (let i = 1; i < length; i++) value = value * 256 + (block[at + i] ?? 0);
  if (!Number.isSafeInteger(value)) throw broken("number in a header is too large");
  return value;
}

function cString(bytes: Uint8Array, at: number, length: number): string {
  let end = at;
  while (end < at + length && bytes[end] !== 0) end++;
  return decoder.decode(bytes.subarray(at, end));
}

/** Parses newline-terminated "<length> <key>=<value>" records. Only `path` and `size` are used. */
function readPax(bytes: Uint8Array, into: { name?: string; size?: number }): void {
  let at = 0;
  while (at < bytes.length) {
    const space = bytes.indexOf(0x20, at);
    const length = space < 0 ? Number.NaN : Number(decoder.decode(bytes.subarray(at, space)));
    const end = at + length;
    if (!Number.isInteger(length) || end > bytes.length || end <= space + 1 || bytes[end - 1] !== 0x0a)
      throw broken("bad extended header");
    const record = decoder.decode(bytes.subarray(space + 1, end - 1));
    const equals = record.indexOf("=");
    if (equals < 1) throw broken("bad extended header");
    const value = record.slice(equals + 1);
    if (record.startsWith("path=")) into.name = value;
    if (record.startsWith("size=")) {
      into.size = Number(value);
      if (!Number.isSafeInteger(into.size) || into.size < 0) throw broken("bad size in an extended header");
    }
    at = end;
  }
}
