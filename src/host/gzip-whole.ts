// Gzip for data that is all in memory. Compression streams exist in every runtime, but not in the pure folders.

type Parts = readonly (string | Uint8Array)[];

async function through(
  parts: Parts,
  stream: CompressionStream | DecompressionStream,
): Promise<Uint8Array<ArrayBuffer>> {
  const source = new Blob(parts as (string | Uint8Array<ArrayBuffer>)[]).stream();
  return new Uint8Array(await new Response(source.pipeThrough(stream)).arrayBuffer());
}

/** Compresses a text, bytes, or a list of them as one. */
export const gzipWhole = (data: string | Uint8Array | Parts): Promise<Uint8Array<ArrayBuffer>> =>
  through([data].flat(), new CompressionStream("gzip"));

/** Decompresses without a limit on the size. @throws the runtime's error if the bytes are damaged */
export const gunzipWhole = (bytes: Uint8Array): Promise<Uint8Array<ArrayBuffer>> =>
  through([bytes], new DecompressionStream("gzip"));
