// Lends large buffers for bytes that are only passing through. Filling new memory costs several times as much as a
// copy, and brings the next collection closer. Spare buffers are held weakly, so an idle agent keeps none.
import { allocate } from "./byte-pool.ts";

/** Shorter arrays are cheap, and longer ones are rare. */
const LENT_BYTES_MIN = 16 * 1024;
const LENT_BYTES_MAX = 2 * 1024 * 1024;

/** By their size, which is a power of two. */
const spares = new Map<number, WeakRef<ArrayBuffer>[]>();
const lent = new WeakSet<Uint8Array>();

/** Returns `length` bytes of any content. They need not be given back. */
export function borrow(length: number): Uint8Array<ArrayBuffer> {
  if (length < LENT_BYTES_MIN || length > LENT_BYTES_MAX) return allocate(length);
  const size = 1 << (32 - Math.clz32(length - 1));
  const ofSize = spares.get(size) ?? [];
  let buffer: ArrayBuffer | undefined;
  while (buffer === undefined && ofSize.length > 0) buffer = ofSize.pop()!.deref();
  const bytes = new Uint8Array(buffer ?? new ArrayBuffer(size), 0, length);
  lent.add(bytes);
  return bytes;
}

/** Call it once nothing reads `bytes` or a view of them. An array that is not on loan is ignored. */
export function giveBack(bytes: Uint8Array): void {
  if (bytes.length < LENT_BYTES_MIN || !lent.delete(bytes)) return;
  const buffer = bytes.buffer as ArrayBuffer;
  spares.getOrInsert(buffer.byteLength, []).push(new WeakRef(buffer));
}
