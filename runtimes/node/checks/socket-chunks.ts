// Reads a socket chunk by chunk. Its own async iterator takes longer to set up than a short reply takes to read.
import type { Readable } from "node:stream";

/** Returns a function that reads the next chunk, or null at the end. That rejects if the socket fails or is closed. */
export function chunksOf(socket: Readable): () => Promise<Buffer | null> {
  const chunks: Buffer[] = [];
  let end: Error | null | undefined;
  let wake: (() => void) | undefined;
  const finish = (cause: Error | null): void => {
    if (end === undefined) end = cause;
    wake?.();
  };
  socket.on("data", (chunk: Buffer) => {
    if (chunks.push(chunk) > 1) socket.pause();
    wake?.();
  });
  socket.on("end", () => finish(null)).on("error", finish);
  socket.on("close", () => wake?.());
  return async () => {
    while (chunks.length === 0) {
      if (end === null || socket.readableEnded) return null;
      if (end !== undefined || socket.destroyed) throw end ?? socket.errored ?? new Error("Premature close");
      socket.resume();
      await new Promise<void>((resolve) => (wake = resolve));
    }
    return chunks.shift() as Buffer;
  };
}
