// Writes tar archives with ustar headers, in pieces, so that archives of any size can be streamed.
import { OperationalError } from "../types/error.ts";

/** The tar block size in bytes. */
export const BLOCK = 512;
/** The largest eleven-digit octal value. Larger ones need pax or base-256. */
const OCTAL_MAX = 8 ** 11 - 1;

const encoder = new TextEncoder();

/** One file of an archive. */
export interface TarFile {
  /** Up to 100 bytes of UTF-8. */
  name: string;
  bytes: Uint8Array;
}

export interface TarHeaderOptions {
  /** Permission bits; 0o600 when not given. */
  mode?: number;
  /** Seconds since the epoch; 0 when not given. */
  mtime?: number;
}

/**
 * Returns the 512-byte header of a regular file. Follow it with the content and `tarPadding(size)`.
 * @throws OperationalError `invalid-request` if the name or size does not fit a ustar header.
 */
export function tarHeader(name: string, size: number, options: TarHeaderOptions = {}): Uint8Array {
  const encodedName = encoder.encode(name);
  if (encodedName.length === 0 || encodedName.length > 100) throw broken(`name "${name}" does not fit a header`);
  if (!Number.isSafeInteger(size) || size < 0 || size > OCTAL_MAX) throw broken(`size ${size} does not fit a header`);
  const header = new Uint8Array(BLOCK);
  header.set(encodedName, 0);
  putOctal(header, 100, 8, options.mode ?? 0o600);
  putOctal(header, 108, 8, 0);
  putOctal(header, 116, 8, 0);
  putOctal(header, 124, 12, size);
  putOctal(header, 136, 12, options.mtime ?? 0);
  header[156] = 0x30;
  header.set(encoder.encode("ustar\u000000"), 257);
  header.fill(0x20, 148, 156);
  putOctal(header, 148, 7, checksum(header));
  return header;
}

/** The zeros that pad a file of `size` bytes to a block boundary. */
export function tarPadding(size: number): Uint8Array {
  return new Uint8Array((BLOCK - (size % BLOCK)) % BLOCK);
}

/** The two empty blocks that end an archive. */
export function tarEnd(): Uint8Array {
  return new Uint8Array(2 * BLOCK);
}

/** Returns a whole archive as a list of chunks, without copying the files' bytes. */
export function packTar(files: readonly TarFile[], options: TarHeaderOptions = {}): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (const { name, bytes } of files)
    pieces.push(tarHeader(name, bytes.length, options), bytes, tarPadding(bytes.length));
  pieces.push(tarEnd());
  return pieces;
}

/** The error for an archive that cannot be written or read. */
export function broken(why: string): OperationalError {
  return new OperationalError("invalid-request", `invalid tar archive: ${why}`);
}

/** The sum of a header's bytes. Its own checksum field must hold spaces. */
export function checksum(header: Uint8Array): number {
  let sum = 0;
  for (const byte of header) sum += byte;
  return sum;
}

/** Writes `length - 1` zero-padded octal digits and a NUL. */
function putOctal(into: Uint8Array, at: number, length: number, value: number): void {
  const digits = Math.floor(value)
    .toString(8)
    .padStart(length - 1, "0");
  for (let i = 0; i < length - 1; i++) into[at + i] = digits.charCodeAt(i);
  into[at + length - 1] = 0;
}
