// Compresses the objects of an archive. Compression streams exist in every runtime.
import type { ArchiveAccess } from "../../src/types/object-storage.ts";

async function through(bytes: Uint8Array, stream: CompressionStream | DecompressionStream): Promise<Uint8Array> {
  const source = new Blob([bytes as Uint8Array<ArrayBuffer>]).stream();
  return new Uint8Array(await new Response(source.pipeThrough(stream)).arrayBuffer());
}

/** The `gzip` of an `ArchiveAccess`. */
export const gzip: NonNullable<ArchiveAccess["gzip"]> = {
  compress: (bytes) => through(bytes, new CompressionStream("gzip")),
  decompress: (bytes) => through(bytes, new DecompressionStream("gzip")),
};
