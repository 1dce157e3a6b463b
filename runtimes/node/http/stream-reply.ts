// Streams a body to a client, with backpressure.
import type { Writable } from "node:stream";
import { isEndless, stopTextOf } from "../../../src/http/reply.ts";
import { hasWriteTimeout } from "../sockets/connection-limits.ts";
import type { Connection } from "../sockets/connection.ts";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { backgroundClock } from "../../timeout-clocks.ts";

/** How long a client may stall a snapshot or a long list, which holds a file or an old state until it has been read. */
const STALL_MS = 15 * 60_000;

/**
 * Passes each chunk of `body` to `write`, which returns false when `to` needs to drain.
 * @param connection ends an endless body between two chunks when the agent stops
 * @param abort destroys `to` if reading the body fails
 * @returns whether the whole body was written. If not, `to` is destroyed.
 */
export async function pump(
  body: ReadableStream<Uint8Array>,
  to: Writable,
  connection: Connection | undefined,
  write: (piece: Uint8Array) => boolean,
  abort: (to: Writable) => void = () => to.destroy(),
): Promise<boolean> {
  const reader = body.getReader();
  const gone = (): void => void reader.cancel().catch(() => {});
  to.once("close", gone);
  const forget = isEndless(body) ? connection?.onDrain(gone) : undefined;
  const isExempt = isEndless(body) || hasWriteTimeout((to as { socket?: Writable }).socket ?? to);
  const timeout = new ProgressTimeout(backgroundClock, isExempt ? 0 : STALL_MS, () => abort(to));
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (to.destroyed) {
        // "close" may not fire until after our listener has been removed.
        gone();
        return false;
      }
      if (done && connection?.isDraining && stopTextOf(body) !== "") write(Buffer.from(stopTextOf(body)));
      if (done) return true;
      if (!write(value)) {
        timeout.resume();
        await drained(to);
      }
      timeout.pause();
      timeout.moved(value.length);
    }
  } catch {
    abort(to);
    return false;
  } finally {
    forget?.();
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
