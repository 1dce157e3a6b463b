// Lets a server stop without breaking off the writes that other agents have forwarded to it. It finishes those in
// flight and refuses new requests as `unreachable`, which tells callers that they can safely retry at another server.
import type { Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";

/** How long to wait for the writes in flight. */
const DRAIN_MS_MAX = 3000;
/**
 * After the drain, connections stay open this long, so that the last replies arrive and busy callers move to another
 * server.
 */
const LINGER_MS = 200;

/** Counts the forwarded writes in flight on one server. */
export class CallDrain {
  readonly #timers: Timers;
  #inFlight = 0;
  #hasCallers = false;
  #draining: Promise<void> | null = null;
  #onIdle: (() => void) | null = null;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Admits a read. The drain does not wait for it, since its caller retries. @throws OperationalError `unreachable` */
  admit(): void {
    if (this.#draining !== null) throw new OperationalError("unreachable", "this server is shutting down");
    this.#hasCallers = true;
  }

  /**
   * Admits and runs a write. Duplicates must be filtered out first, because a refusal says that nothing was done.
   * @throws OperationalError `unreachable`
   */
  run<T>(write: () => T): T {
    this.admit();
    const result = write();
    if (result instanceof Promise) {
      this.#inFlight += 1;
      result.then(this.#ended, this.#ended);
    }
    return result;
  }

  /** Refuses requests from now on. Resolves when the connections can be closed. */
  start(): Promise<void> {
    return (this.#draining ??= this.#drain());
  }

  async #drain(): Promise<void> {
    const timers = this.#timers;
    if (this.#inFlight > 0)
      await new Promise<void>((resolve) => {
        const limit = timers.after(DRAIN_MS_MAX, resolve);
        this.#onIdle = () => {
          timers.cancel(limit);
          resolve();
        };
      });
    if (this.#hasCallers) await timers.sleep(LINGER_MS);
  }

  readonly #ended = (): void => {
    if (--this.#inFlight === 0) this.#onIdle?.();
  };
}
