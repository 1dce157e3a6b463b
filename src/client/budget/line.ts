// A lane (lane.ts) limits the connections to the agent for one kind of work. A line holds those of its requests that
// need the same party's answer: those that run, and those that wait. If the leader is lost, writes stall but stale
// reads do not. Separate lines let the lane tell the two apart.
import type { Received } from "../received.ts";
import { STALL_MS } from "../retries-and-timeouts.ts";

/**
 * Who must answer a request: the leader, any server, the agent's cache with the leader behind it, or the agent itself.
 * An outage stops some of them and not the others.
 */
export type Answerer = "leader" | "server" | "cache" | "agent";

/** One request's place in a lane. */
export interface Turn {
  readonly line: AnswererLine;
  /** Counts the lane's requests, in the order in which they came. */
  readonly number: number;
  /** Whether later requests must not overtake it. */
  readonly keepsOrder: boolean;
  queued: boolean;
  hasWaited: boolean;
  /** Counts the line's requests, in the order in which they began to run. */
  startNumber?: number;
  /** Called when it leaves the queue. */
  wake?: () => void;
  /** Another request's "no leader" reply, if the lane has failed this one with it instead of sending it. */
  refusal?: Received;
  older?: Turn;
  newer?: Turn;
}

/** The running and the waiting requests for one answerer. It tracks whether that party still answers. */
export class AnswererLine {
  /** When each running request began, the oldest first. */
  readonly running: Map<Turn, number> = new Map();
  waiting = 0;
  oldest: Turn | undefined;
  newest: Turn | undefined;
  answeredAt: number = -Infinity;
  /** Since when it has had requests running without a break. */
  #busySince: number | undefined;
  #started = 0;
  /** The highest `startNumber` that has had an answer. */
  #newestAnswered = 0;

  /** Whether it has had requests running for a while, and an answer to none of them. */
  isStalled(nowMs: number): boolean {
    return nowMs - Math.max(this.#busySince ?? nowMs, this.answeredAt) >= STALL_MS;
  }

  start(turn: Turn, nowMs: number): void {
    this.running.set(turn, nowMs);
    this.#busySince ??= nowMs;
    turn.startNumber = ++this.#started;
  }

  answered({ startNumber = 0 }: Turn, nowMs: number): void {
    this.answeredAt = nowMs;
    this.#newestAnswered = Math.max(this.#newestAnswered, startNumber);
  }

  /** Whether a request that began after this one has had an answer, as behind a load balancer with one bad agent. */
  isOvertaken({ startNumber = 0 }: Turn): boolean {
    return startNumber < this.#newestAnswered;
  }

  /** Stops counting the requests that began at this time or earlier. */
  forgetRunningSince(ms: number): void {
    for (const [turn, since] of this.running) {
      if (since > ms) break;
      this.running.delete(turn);
    }
  }

  /**
   * Resets the time from which a stall is measured, if nothing runs. Call it only after the free connections are given
   * out, so that passing a connection to the next request does not count as idle time.
   */
  noteIfIdle(): void {
    if (!this.running.size) this.#busySince = undefined;
  }

  enqueue(turn: Turn): void {
    turn.queued = turn.hasWaited = true;
    turn.older = this.newest;
    if (turn.older) turn.older.newer = turn;
    else this.oldest = turn;
    this.newest = turn;
    this.waiting++;
  }

  dequeue(turn: Turn): void {
    const { older, newer } = turn;
    if (older) older.newer = newer;
    else this.oldest = newer;
    if (newer) newer.older = older;
    else this.newest = older;
    this.waiting--;
    turn.older = turn.newer = undefined;
    turn.queued = false;
    turn.wake?.();
  }
}
