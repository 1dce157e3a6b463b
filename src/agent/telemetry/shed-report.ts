// Tells operators about what an overloaded agent has dropped: a metric, a log line, and facts for `doctor`.
import type { Timers } from "../../host/timers.ts";
import type { ShedReason } from "../../rpc/admission/caller.ts";
import type { Counter, Meter } from "../../util/metric-instruments.ts";
import type { Logger } from "./logger.ts";

const LOG_INTERVAL_MS = 10_000;
/** An overload is forgotten once nothing has been shed for this long. */
const REMEMBERED_MS = 15 * 60_000;

type Counts = Record<ShedReason, number>;

/** The shed work of one agent. */
export class ShedReport {
  readonly #timers: Timers;
  readonly #log: Logger;
  readonly #counters: Record<ShedReason, Counter>;
  #counts: Counts | null = null;
  #lastAtMs = -Infinity;
  #loggedAtMs = -Infinity;

  constructor(timers: Timers, meter: Meter, log: Logger) {
    this.#timers = timers;
    this.#log = log;
    const of = (reason: ShedReason): Counter =>
      meter.counter("overload.shed", "Counts requests that an overloaded agent dropped or refused", [
        ["reason", reason],
      ]);
    this.#counters = { dns: of("dns"), abandoned: of("abandoned"), memory: of("memory") };
  }

  /** The totals of the last overload, and the time since its end. Null if there was none lately. */
  get recent(): (Counts & { agoMs: number }) | null {
    const agoMs = Math.round(this.#timers.now - this.#lastAtMs);
    return this.#counts !== null && agoMs < REMEMBERED_MS ? { ...this.#counts, agoMs } : null;
  }

  add(reason: ShedReason, count = 1): void {
    const { now } = this.#timers;
    if (this.#counts === null || now - this.#lastAtMs >= REMEMBERED_MS)
      this.#counts = { dns: 0, abandoned: 0, memory: 0 };
    this.#lastAtMs = now;
    this.#counts[reason] += count;
    this.#counters[reason].add(count);
    if (now - this.#loggedAtMs < LOG_INTERVAL_MS) return;
    this.#loggedAtMs = now;
    this.#log.warn("requests arrive faster than they are answered, so some are shed", { ...this.#counts });
  }
}
