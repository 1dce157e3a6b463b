// Streams a body to a client, with backpressure.
import type { Writable } from "node:stream";

/**
 * Passes each chunk of `body` to `write`, which returns false when `to` needs to drain.
 * @param abort destroys `to` if reading the body fails
 * @returns whether the whole body was written. If not, `to` is destroyed.
 */
export async function pump(
  body: ReadableStream<Uint8Array>,
  to: Writable,
  write: (piece: Uint8Array) => boolean,
  abort: (to: Writable) => void = () => to.destroy(),
): Promise<boolean> {
  const reader = body.getReader();
  const gone = (): void => void reader.cancel().catch(() => {});
  to.once("close", gone);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (to.destroyed) {
        // "close" may not fire until after our listener has been removed.
        gone();
        return false;
      }
      if (done) return true;
      if (!write(value)) await drained(to);
    }
  } catch {
    abort(to);
    return false;
  } finally {
    to.off("close", gone);
  }
}

/** Resolves when the stream has drained or closed. */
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
