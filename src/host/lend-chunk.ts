// Lets large files be written from one reused buffer. A program's own `Blobs` may keep the chunks that it is given.
import type { BlobWriter } from "../platform.ts";

/** Writes a chunk that the caller may overwrite once this has resolved. */
export const lendChunk = (file: BlobWriter, chunk: Uint8Array): Promise<void> =>
  file.write(file.keepsNoChunks ? chunk : new Uint8Array(chunk));
