// The one retry loop. A request is tried until a server answers, a retry would be unsafe, or `rpc_hold_timeout` is
// over. A link supplies the servers to try: `forward-in-datacenter.ts` for this datacenter, and `datacenter-router.ts`
// for other datacenters.
import { OperationalError } from "../../types/error.ts";
import { type Caller, expired } from "../admission/caller.ts";
import type { Peer } from "../wire/peer-calls.ts";

/** A request to deliver. */
export interface Delivery<T> {
  /** A write is retried only if it certainly was not carried out. */
  readonly isWrite: boolean;
  /** A blocking query, which can take long without any fault. */
  readonly isBlocking: boolean;
  /** How long to keep trying after the first failure. */
  readonly holdMs: number;
  /** A client waits for it. The agent's own work has its own retries. */
  readonly hasClient?: boolean;
  /** No attempt starts after its deadline. */
  readonly caller?: Caller | undefined;
  send(peer: Peer): T | Promise<T>;
}

/** The servers that one delivery can try. */
export interface RetryLink<T> {
  /** True if these servers wait for a leader themselves before they report "no leader". */
  readonly waitsForLeader: boolean;
  /** Makes one attempt. Returns `NO_SERVER` if there is no server to try. */
  attempt(): T | Promise<T> | typeof NO_SERVER;
  /** Records that the attempt failed. @throws OperationalError if the request must not be retried. */
  failed(error: OperationalError): void;
  /** Waits until the next attempt is worthwhile, for `leftMs` at most. */
  pause?(leftMs: number, hasFailed: boolean): Promise<void>;
  /** The error to report when time is up. */
  exhausted(failure: OperationalError | null): OperationalError;
}

/** See `RetryLink.attempt`. */
export const NO_SERVER: unique symbol = Symbol("no server");

/** Delivers a request over a link. @throws OperationalError from the server, or from the link. */
export async function retry<T>(link: RetryLink<T>, delivery: Delivery<T>, now: () => number): Promise<T> {
  const { isBlocking, holdMs, caller } = delivery;
  const deadlineMs = caller?.deadlineMs ?? Infinity;
  let until: number | null = null;
  for (;;) {
    const startedMs = now();
    if (startedMs >= deadlineMs) throw expired();
    let failure: OperationalError | null = null;
    try {
      const result = link.attempt();
      if (result !== NO_SERVER) return await result;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      link.failed(error);
      failure = error;
    }
    // Time spent blocking does not count toward `holdMs`, unless the call timed out. Without that exception, the
    // request would be retried forever.
    const hasBlocked = isBlocking && failure?.code !== "timeout" && now() - startedMs > holdMs;
    if (link.waitsForLeader && failure?.code === "no-leader") until ??= startedMs + holdMs;
    else if (until === null || hasBlocked) until = now() + holdMs;
    const leftMs = until - now();
    if (leftMs <= 0) throw link.exhausted(failure);
    if (link.pause !== undefined) await link.pause(Math.min(leftMs, Math.max(0, deadlineMs - now())), failure !== null);
  }
}

/**
 * Waits for a call unless its server is found to be lost. A frozen or partitioned server never replies.
 * @param watch starts watching the server, and returns a function that stops it.
 */
export function unlessLost<T>(
  call: Promise<T>,
  watch: (giveUp: (error: OperationalError) => void) => () => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const forget = watch(reject);
    call.then(resolve, reject);
    call.then(forget, forget);
  });
}
