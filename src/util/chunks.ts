// Bytes that are either all there, or still arriving.
import { concat } from "./bytes.ts";
import { joined } from "./pieces.ts";

/** The chunks of a stream must not be changed after they were yielded. */
export type Chunks = Uint8Array | AsyncIterable<Uint8Array>;

/** Yields the bytes as views of at most `bytesMax`, none of them empty. */
export async function* slicesOf(chunks: Chunks, bytesMax: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks instanceof Uint8Array ? [chunks] : chunks)
    for (let at = 0; at < chunk.length; at += bytesMax) yield chunk.subarray(at, at + bytesMax);
}

/** Reads a stream to its end. */
export async function gathered(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return concat(await Array.fromAsync(chunks));
}

/** Like `gathered`, but ends the stream and returns null as soon as it exceeds `bytesMax`. */
export async function gatheredUpTo(
  stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
): Promise<Uint8Array | null> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > bytesMax) return null;
    chunks.push(chunk);
  }
  return concat(chunks);
}

/** Calls `read` until it gives no value, or the chunks exceed `bytesMax`. The rest of the stream is the caller's. */
export async function readUpTo(
  read: () => Promise<{ value?: Uint8Array }> | undefined,
  bytesMax: number,
): Promise<{ chunks: Uint8Array[]; isWhole: boolean }> {
  const chunks: Uint8Array[] = [];
  for (let bytes = 0; bytes <= bytesMax;) {
    const chunk = (await read())?.value;
    if (chunk === undefined) return { chunks, isWhole: true };
    chunks.push(chunk);
    bytes += chunk.length;
  }
  return { chunks, isWhole: false };
}

/** Parts of equal length, and then the last one, which is empty only if there are no bytes. */
export type Parts = AsyncGenerator<{ data: Uint8Array; isLast: boolean }>;

/** Cuts the bytes from `offset` on into parts of `partBytes`. */
export async function* partsOf(chunks: Chunks, partBytes: number, offset = 0): Parts {
  let skip = offset;
  let held: Uint8Array[] = [];
  let missing = partBytes;
  for await (const whole of slicesOf(chunks, partBytes)) {
    const slice = whole.subarray(skip);
    skip -= whole.length - slice.length;
    if (slice.length === 0) continue;
    if (missing > 0) held.push(slice.subarray(0, missing));
    // A full part waits for more bytes, so that `isLast` is correct.
    if (slice.length > missing) {
      yield { data: joined(held), isLast: false };
      held = [slice.subarray(missing)];
      missing += partBytes;
    }
    missing -= slice.length;
  }
  yield { data: joined(held), isLast: true };
}
