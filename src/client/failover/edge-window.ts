// Limits the calls in flight in an edge runtime, such as a Worker. Requests share no queue for connections there, so
// each call that waits for a leader would take a connection of its own. The TLS handshakes for a few seconds of a busy
// app's calls overload the servers that are left, and then every new call needs one more. So calls beyond this limit,
// the window, wait and ask again.
import { ANSWER_MS, DISTANT_CALLS_MAX } from "../retries-and-timeouts.ts";

/** The calls of one kind that are in flight. This is only data, so requests can share it. */
export class EdgeWindow {
  /** When each began, the oldest first. */
  readonly #calls = new Map<symbol, number>();
  readonly #size: number;

  /** @param concurrency the program's own option, which may widen it */
  constructor(concurrency = 0) {
    this.#size = Math.max(concurrency, DISTANT_CALLS_MAX);
  }

  /** Returns the function with which the call leaves, or undefined if there is no room. */
  enter(nowMs: number): (() => void) | undefined {
    // A request whose visitor has gone is dropped, and never leaves.
    for (const [call, sinceMs] of this.#calls) {
      if (nowMs - sinceMs < ANSWER_MS) break;
      this.#calls.delete(call);
    }
    if (this.#calls.size >= this.#size) return;
    const call = Symbol();
    this.#calls.set(call, nowMs);
    return () => void this.#calls.delete(call);
  }
}
