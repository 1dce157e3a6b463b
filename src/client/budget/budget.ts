// An agent allows 200 connections from one machine, so all clients in a process share one budget of connections to it.
// The budget is split into lanes. A lane is a number of connections for one kind of work, with a queue of its own, so
// that no kind waits behind another.
import { LOOPBACK } from "../call-fetch.ts";
import type { Clock, Sleep } from "../clock.ts";
import { isEdgeRuntime, systemClock, TimeoutError } from "../clock.ts";
import { processWide, type Sharer } from "../process-wide.ts";
import {
  DISTANCE_REPLIES,
  DISTANT_CALLS_MAX,
  DISTANT_CALLS_PER_SECOND,
  FULL_MS,
  LANE_SIZES,
  LEASE_MS,
  QUEUED_MS_MAX,
} from "../retries-and-timeouts.ts";
import { RequestLane } from "./lane.ts";

/**
 * The kinds of work. "calls" are the program's own requests, and "blocking" its blocking queries. Background work is
 * what replicas and locks send. Renewals keep or end a session or a registration. Polls stand in for a stream or a
 * blocking query.
 */
export type LaneName = keyof typeof LANE_SIZES;

/**
 * Marks a request that the client sends by itself, and not for a call of the program, with its lane. "reserved" means
 * no lane: a watch's stream or blocking query has been counted with `reserve` already.
 */
export interface InLane {
  lane?: LaneName | "reserved";
}

/** Returns the options of a request in that lane. */
export const inLane = <const O extends object>(lane: InLane["lane"], options: O): O => ({ ...options, lane });

/** Counts a watch's connection, unless `most` are open. Returns the function to call, once, when it has ended. */
export type Reserve = (most: number) => (() => void) | undefined;

/** What all clients of one agent share. */
export class ConnectionBudget {
  readonly now: () => number;
  /**
   * Counts the answers to the client's own requests while others of them wait. A change shows that their queue moves.
   */
  progress = 0;
  /** When the agent last refused a connection because it was full. */
  fullAt: number | undefined;
  readonly #lanes = new Map<string, RequestLane>();
  #reserved = 0;
  #replies = 0;
  #fastestMs = Infinity;
  #ignoresDistance: boolean;

  /** @param isLocal whether slow replies can only mean a busy machine */
  constructor(now: () => number, isLocal: boolean) {
    this.now = now;
    this.#ignoresDistance = isLocal;
  }

  /**
   * Learns the agent's distance from its fastest reply: a distant agent gets more connections. One that has ever been
   * full, and has refused a connection with 429, gets the further ones only for renewals.
   */
  noteReply(tookMs: number, isFull: boolean): void {
    this.#replies++;
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    if (!isFull) return;
    this.#ignoresDistance = true;
    this.fullAt = this.now();
  }

  #sizeOf(name: LaneName): number {
    // A program sends as many renewals as it has locks, and a late one loses its lock. So this lane always grows.
    const grows = name === "renewals" || (name === "calls" && !this.#ignoresDistance);
    if (!grows || this.#replies < DISTANCE_REPLIES) return LANE_SIZES[name];
    // By Little's law, the requests in flight are their rate times the time that each takes.
    const needed = Math.ceil((DISTANT_CALLS_PER_SECOND * this.#fastestMs) / 1_000);
    return Math.min(Math.max(LANE_SIZES[name], needed), DISTANT_CALLS_MAX);
  }

  /**
   * Returns the lane for a kind of work.
   * @param apart gives a separate lane to work that may be slow on its own, such as that for one datacenter
   */
  lane(name: LaneName, apart: string, size?: number): RequestLane {
    const lanes = this.#lanes;
    const key = `${name} ${size} ${apart}`;
    let lane = lanes.get(key);
    if (!lane) {
      for (const [each, { isEmpty }] of lanes) if (isEmpty) lanes.delete(each);
      lane = new RequestLane(() => size ?? this.#sizeOf(name), name === "blocking" ? Infinity : LEASE_MS, this.now);
      lanes.set(key, lane);
      // A Worker's request must not wait for another's I/O. The calls of one tick belong to one request.
      if (isEdgeRuntime()) void Promise.resolve().then(() => lanes.delete(key));
    }
    return lane;
  }

  readonly reserve: Reserve = (most) => {
    if (this.#reserved >= most) return;
    this.#reserved++;
    return () => this.#reserved--;
  };
}

/** Returns the budget of a client with these options. @param base the URL of its agent */
export function budgetOf(base: string, client: Sharer & { clock?: Partial<Clock> }): ConnectionBudget {
  const { now, sleep } = { ...client.clock };
  return processWide(client, base, () => new ConnectionBudget((sleep && now) ?? systemClock.now, LOOPBACK.test(base)));
}

/** Returns a timer for the time limit of a request that may be queued. It starts again while the queue moves. */
export function queueAwareSleep(sleep: Sleep, budget: ConnectionBudget | undefined): Sleep {
  return async (ms, signal) => {
    for (let leftMs = QUEUED_MS_MAX; leftMs > 0; leftMs -= ms) {
      const before = budget?.progress;
      await sleep(ms, signal);
      if (signal?.aborted || budget?.progress === before) return;
    }
  };
}

/** Makes the error for such a time limit. Requests wait for a full agent, which would otherwise seem silent. */
export const timeoutIn =
  (budget: ConnectionBudget | undefined) =>
  (message: string): TimeoutError =>
    new TimeoutError(
      budget?.fullAt !== undefined && budget.now() - budget.fullAt <= FULL_MS
        ? `${message}: the agent replies 429, too many connections from this IP (limits.http_max_conns_per_client)`
        : message,
    );
