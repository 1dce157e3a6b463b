// An agent that does not see whom it needs looks for them itself, again and again: a client for any server, a server for its leader. After a
// cut that lasted, both sides hold each other for dead, and gossip alone tries one dead member in half a minute; and agents that were
// started while the network was cut know nobody of the other side, though each has found somebody and its `retry_join` is done.
import type { Timer, Timers } from "../../host/timers.ts";
import type { JoinResult } from "./retry-join.ts";

/** What it works with. */
export interface ServerSeekerOptions {
  readonly timers: Timers;
  /** Whom it needs is there. */
  isFound(): boolean;
  /** Tries to join whoever may be one, or know one. May reject. */
  seek(): Promise<Pick<JoinResult, "contacted" | "failures">>;
  /** All of them are there, and none lets this agent in. */
  turnedAway(): void;
}

const INTERVAL_MS = 3000;

/** Seeks from `lost` until one is found. */
export class ServerSeeker {
  readonly #options: ServerSeekerOptions;
  #timer: Timer | null = null;
  #isSeeking = false;
  #stopped = false;

  constructor(options: ServerSeekerOptions) {
    this.#options = options;
  }

  /** Whom it needs may be gone, or was never there. */
  lost(): void {
    if (this.#stopped || this.#isSeeking || this.#timer?.pending === true) return;
    this.#timer = this.#options.timers.after(INTERVAL_MS, () => void this.#seek());
  }

  stop(): void {
    this.#stopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  async #seek(): Promise<void> {
    const { isFound, seek, turnedAway } = this.#options;
    if (isFound()) return;
    this.#isSeeking = true;
    try {
      const { contacted, failures } = await seek();
      const isRefused = failures.length > 0 && failures.every(({ reason }) => reason === "vetoed");
      if (contacted === 0 && isRefused) turnedAway();
    } catch {
      // Nobody there yet: it is tried again.
    }
    this.#isSeeking = false;
    if (!isFound()) this.lost();
  }
}
