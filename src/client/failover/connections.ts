// Gets rid of dead connections: pooled ones that a NAT has silently forgotten, and streams at an address that the
// client has left.
import { type Clock, isEdgeRuntime } from "../clock.ts";
import { MOVED } from "../outage.ts";
import type { Ready } from "../received.ts";
import { DISTANT_CALLS_MAX, SWEEP_AFTER_MS } from "../retries-and-timeouts.ts";
import type { Address } from "./address-list.ts";

/**
 * Clears dead connections out of the runtime's pool. A NAT forgets all connections of a frozen process, so a second
 * attempt would only get the next dead one, and `fetch` cannot ask for a new one. This occupies each idle connection
 * with a small read. Aborting `signal` then closes those that got no answer.
 */
export function sweep(address: Address, ready: Ready, clock: Clock, signal: AbortSignal): void {
  // At the edge the connections are the platform's, and requests are rationed.
  if (isEdgeRuntime() || clock.wall() - address.repliedAt < SWEEP_AFTER_MS) return;
  const idle = Math.min(address.peak - address.inFlight, DISTANT_CALLS_MAX);
  address.peak = 0;
  for (let count = 0; count < idle; count++)
    ready.send(`${address.url}/v1/status/leader`, { ...ready.init, method: "GET", body: null, signal }).catch(() => {});
}

/** Returns the same stream, which fails with `MOVED` when `onLeft` calls back. */
export function movable(response: Response, onLeft: (move: () => void) => () => void): Response {
  const reader = response.body?.getReader?.();
  if (!reader) return response;
  let stop: () => void;
  const body = new ReadableStream<Uint8Array>({
    start(stream) {
      stop = onLeft(() => {
        stream.error(new Error(MOVED));
        reader.cancel().catch(() => {});
      });
    },
    async pull(stream) {
      try {
        const { done, value } = await reader.read();
        if (!done) return stream.enqueue(value);
        stream.close();
      } catch (error) {
        stream.error(error);
      }
      stop();
    },
    cancel(reason) {
      stop();
      return reader.cancel(reason);
    },
  });
  return new Response(body, { status: response.status, headers: response.headers });
}
