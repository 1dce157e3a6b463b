// Keeps retrying joins while a client agent has no server, or a server has no leader. Gossip alone is not enough. After
// a long partition each side considers the other dead, and gossip retries only one dead member every 30 seconds. Agents
// started during a partition may also finish `retry_join` without learning of the other side.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Random } from "../../util/random.ts";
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
  /** The time until the next search. The default is the shortest. */
  pauseMs?(): number;
}

const PAUSE_MS_MIN = 3000;
const PAUSE_MS_MAX = 60_000;
const PAUSE_MS_PER_MEMBER = 10;

/**
 * The pause of a client agent. A join carries the whole state, and all agents lose their servers together, so a large
 * pool spreads its joins. Gossip tells the others once one has succeeded.
 */
export function clientPauseMs(members: number, random: Random): number {
  const longestMs = Math.min(PAUSE_MS_MAX, members * PAUSE_MS_PER_MEMBER);
  return longestMs <= PAUSE_MS_MIN ? PAUSE_MS_MIN : PAUSE_MS_MIN + random.below(longestMs - PAUSE_MS_MIN);
}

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
    this.#timer = this.#options.timers.after(this.#options.pauseMs?.() ?? PAUSE_MS_MIN, () => void this.#seek());
  }

  /** Brings the next search forward, because it can now succeed. A large pool still spreads its joins. */
  hurry(): void {
    const { timers, pauseMs } = this.#options;
    if (this.#stopped) return;
    timers.cancel(this.#timer);
    this.#timer = timers.after((pauseMs?.() ?? PAUSE_MS_MIN) - PAUSE_MS_MIN, () => void this.#seek());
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
