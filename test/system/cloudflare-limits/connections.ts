// The limits on calls to the network: so many for each event, and six that wait for their headers at once.
// https://developers.cloudflare.com/workers/platform/limits/#simultaneous-open-connections
import type { Account } from "./account.ts";

const WAITING_MAX = 6;

/** The calls of one object, or of one request to the Worker. */
export class Connections {
  readonly #account: Account;
  #made = 0;
  #waiting = 0;
  readonly #queue = new Set<() => void>();

  constructor(account: Account) {
    this.#account = account;
  }

  /** Whether any call waits. */
  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  /** An event renews the allowance. It frees no connection, which is the stricter reading of the documentation. */
  renew(): void {
    this.#made = 0;
  }

  /** Runs `call` when a connection is free, and holds that until the call settles. `signal` ends the wait. */
  async use<T>(call: () => Promise<T>, signal: AbortSignal): Promise<T> {
    if (this.#made >= this.#account.limits.subrequests) throw new Error("Too many subrequests.");
    this.#made += 1;
    this.#account.usage.subrequests += 1;
    if (this.#waiting < WAITING_MAX) this.#waiting += 1;
    else await this.#turn(signal);
    try {
      return await call();
    } finally {
      const [next] = this.#queue;
      if (next === undefined) this.#waiting -= 1;
      else next();
    }
  }

  #turn(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    return new Promise((resolve, reject) => {
      const go = (): void => {
        this.#queue.delete(go);
        resolve();
      };
      this.#queue.add(go);
      signal.addEventListener("abort", () => this.#queue.delete(go) && reject(signal.reason));
    });
  }
}
