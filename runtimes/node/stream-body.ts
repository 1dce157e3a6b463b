// A body that comes piece by piece, to a client that takes it as fast as it can.
import type { Writable } from "node:stream";

/**
 * Hands the pieces of `body` to `write`, which says false when `to` wants no more for now.
 * @returns whether all of it was written; when not, `to` is destroyed.
 */
export async function pump(
  body: ReadableStream<Uint8Array>,
  to: Writable,
  write: (piece: Uint8Array) => boolean,
): Promise<boolean> {
  const reader = body.getReader();
  const gone = (): void => void reader.cancel().catch(() => {});
  to.once("close", gone);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (to.destroyed) {
        // Its "close" may be still to come, when nobody listens any more.
        gone();
        return false;
      }
      if (done) return true;
      if (!write(value)) await drained(to);
    }
  } catch {
    to.destroy();
    return false;
  } finally {
    to.off("close", gone);
  }
}

/** Resolves when the client has taken what was written, or has gone. */
function drained(to: Writable): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      to.off("drain", done);
      to.off("close", done);
      resolve();
    };
    to.on("drain", done);
    to.on("close", done);
  });
}
