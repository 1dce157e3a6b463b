// Keeps retrying joins while a client agent has no server, or a server has no leader. Gossip alone is not enough. After
// a long partition each side considers the other dead, and gossip retries only one dead member every 30 seconds. Agents
// started during a partition may also finish `retry_join` without learning of the other side.
import type { Timer, Timers } from "../../host/timers.ts";
import type { JoinResult } from "./retry-join.ts";

/** Dependencies of `ServerSeeker`. */
export interface ServerSeekerOptions {
  readonly timers: Timers;
  /** Reports whether the needed server or leader is available. */
  isFound(): boolean;
  /** Tries to join agents that may be servers or know one. May reject. */
  seek(): Promise<Pick<JoinResult, "contacted" | "failures">>;
  /** Called when every address replied but refused this agent. */
  turnedAway(): void;
}

const INTERVAL_MS = 3000;

/** Searches from a call to `lost` until a server is found. */
export class ServerSeeker {
  readonly #options: ServerSeekerOptions;
  #timer: Timer | null = null;
  #isSeeking = false;
  #stopped = false;

  constructor(options: ServerSeekerOptions) {
    this.#options = options;
  }

  /** Starts searching, because the needed server may be missing. */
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
      // Retried below.
    }
    this.#isSeeking = false;
    if (!isFound()) this.lost();
  }
}
