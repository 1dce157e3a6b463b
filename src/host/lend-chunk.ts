// Lets large files be written from one reused buffer. A program that embeds the agent may bring its own `Blobs`, whose
// writer may keep the chunks that it is given. So a writer gets a copy unless it declares `keepsNoChunks`.
import type { BlobWriter } from "../platform.ts";

/** Writes a chunk that the caller may overwrite once this has resolved. */
export const lendChunk = (file: BlobWriter, chunk: Uint8Array): Promise<void> =>
  file.write(file.keepsNoChunks ? chunk : new Uint8Array(chunk));
