// Runs probes on a platform that has few connections, such as a Worker, which may have only six at once. Each probe
// waits in a queue, and its timeout starts only when it leaves that.
import type { CheckSpec } from "../../check/spec.ts";
import type { Platform } from "../../platform.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import type { Logger } from "../telemetry/logger.ts";
import { probe, type ProbeMeans, type ProbeOutcome } from "./check-probe.ts";

/** The result of a probe that may have waited. */
export interface QueuedOutcome extends ProbeOutcome {
  /** It failed after holding its connection for long, or held it to the timeout. Its next run must leave room. */
  isSlow?: boolean;
}

/** Dependencies of `QueuedProbes`. */
export interface QueuedProbesOptions extends ProbeMeans {
  platform: ProbeMeans["platform"] & Pick<Platform, "checkQueue">;
  logger: Pick<Logger, "warn">;
}

/** A probe that fails after about this long, or at its timeout if that is shorter, is slow. */
const SLOW_MS = 1000;
/** The least time between two warnings about late checks. */
const WARNINGS_MS = 60_000;
const LATE_NOTE = "\nThis run waited for a connection for longer than the check's interval.";

/** The probes of one agent or checker. */
export class QueuedProbes {
  readonly #options: QueuedProbesOptions;
  #warnAt = -Infinity;

  constructor(options: QueuedProbesOptions) {
    this.#options = options;
  }

  /** Like `probe`. It returns null if `signal` aborts before there is a result. */
  run(id: string, spec: CheckSpec, isSlow: boolean, signal: AbortSignal): Promise<QueuedOutcome | null> {
    const { platform, timers } = this.#options;
    if (platform.checkQueue === undefined) return probe(spec, this.#options, signal);
    const dueAt = timers.now;
    return platform.checkQueue.run(isSlow, signal, async (probes, inner) => {
      const startAt = timers.now;
      const isLate = startAt - dueAt > spec.intervalMs;
      if (isLate) this.#warn(id, startAt - dueAt);
      const fetch: Platform["fetch"] = (request) => platform.fetch(request);
      const { status, output, bypass } = await probe(spec, { platform: { fetch, ...probes }, timers }, inner);
      const longMs = status === "critical" ? Math.min(SLOW_MS, spec.timeoutMs) : spec.timeoutMs;
      // A timer may fire a little before the clock says so.
      const isLong = timers.now - startAt >= 0.9 * longMs;
      return { status, output: isLate ? output + LATE_NOTE : output, bypass, isSlow: isLong };
    });
  }

  #warn(check: string, waitedMs: number): void {
    const { timers, logger } = this.#options;
    if (timers.now < this.#warnAt) return;
    this.#warnAt = timers.now + WARNINGS_MS;
    logger.warn("Checks wait for connections and run late: shorten their timeouts, or lengthen their intervals", {
      check,
      waited: formatDuration(Math.round(waitedMs) * nsPerMs),
    });
  }
}
