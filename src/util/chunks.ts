// Bytes that are either all there, or still arriving.
import { concat } from "./bytes.ts";

/** The chunks of a stream must not be changed after they were yielded. */
export type Chunks = Uint8Array | AsyncIterable<Uint8Array>;

/** Yields the bytes as views of at most `bytesMax`, none of them empty. */
export async function* slicesOf(chunks: Chunks, bytesMax: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks instanceof Uint8Array ? [chunks] : chunks)
    for (let at = 0; at < chunk.length; at += bytesMax) yield chunk.subarray(at, at + bytesMax);
}

/** Reads a stream to its end. */
export async function gathered(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return concat(all);
}

/** Like `concat`, but a single piece is not copied. */
export const joined = (pieces: readonly Uint8Array[]): Uint8Array =>
  pieces.length === 1 ? pieces[0]! : concat(pieces);
