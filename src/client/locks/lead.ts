// Leader election: runs a function in one process at a time, among all instances of a program.
import type { Clock } from "../clock.ts";
import { backoffMs, onAbort } from "../clock.ts";
import type { Lock, LockOptions } from "./lock.ts";
import { isOutage, report } from "../outage.ts";
import { RENEW_RETRY_MS } from "../retries-and-timeouts.ts";

/** One period in which this process is the elected leader. `fence` is its fencing token. */
export interface Leadership extends Pick<Lock, "fence" | "guard" | "session"> {
  /** Aborted when leadership is lost, or the program gives it up. Stop your work then. */
  readonly signal: AbortSignal;
}

/** Options for leader election with `lead`. */
export interface LeadOptions extends Pick<
  LockOptions,
  "sessionName" | "sessionTtlMs" | "takeoverMs" | "value" | "waitUntil"
> {
  /** Gives up leadership, or stops waiting for it. The lock is released when the function has returned. */
  signal?: AbortSignal;
  /**
   * Called for each error after which `lead` retries: the function's own, an outage, or lost leadership. Default: a
   * warning.
   */
  onError?(error: unknown): void;
}

/**
 * Calls `work` whenever `lock` succeeds, until it returns as the leader or `stop` aborts.
 * @throws the errors of `lock`
 */
export async function lead(
  lock: () => Promise<Lock | null>,
  { now, sleep, random }: Clock,
  key: string,
  work: (leadership: Leadership) => unknown,
  stop: AbortSignal,
  onError: LeadOptions["onError"],
): Promise<void> {
  let failures = 0;
  while (!stop.aborted) {
    const held = await lock();
    if (!held) return;
    const { lost, fence, guard, session } = held;
    const since = now();
    let pauseMs = 0;
    const ended = new AbortController();
    // This is set by the abort event, and not by asking `lost` after the work, which would read the clock. Work that
    // blocks the thread for a whole TTL would then always count as interrupted, and be repeated for ever.
    let wasInterrupted = false;
    const onLost = (): void => {
      wasInterrupted = true;
      if (!stop.aborted) report(onError, `leadership of ${key}`, lost.reason, true);
    };
    onAbort(lost, onLost, ended.signal);
    try {
      if (!lost.aborted) await work({ signal: lost, fence, guard, session });
      if (!wasInterrupted) return;
    } catch (error) {
      // Work that is interrupted usually throws, and that is no fault.
      if (!wasInterrupted) {
        // The pause gives another instance its turn. It starts short again after a leadership that outlasted it.
        failures = now() - since > backoffMs(failures + 1, () => 1) ? 1 : failures + 1;
        pauseMs = backoffMs(failures, random);
        report(onError, `the leader's work for ${key}`, error, true);
      }
    } finally {
      ended.abort();
      // Keep trying to release through an outage. A datacenter that restarts gives the old session a whole new TTL, and
      // nobody would lead for that long.
      for (;;) {
        const failedInOutage = await held.release().catch(isOutage);
        const mustRetry = failedInOutage && !stop.aborted;
        if (!mustRetry) break;
        await sleep(RENEW_RETRY_MS, stop);
      }
    }
    await sleep(pauseMs, stop);
  }
}
