// Counts and logs refused calls. Logging is rate-limited, so that invalid traffic cannot fill the disk.

/** The interval of the rate limit. */
const INTERVAL_MS = 5000;
/** The maximum number of lines per interval. Each address gets at most one. */
const LINES_MAX = 4;

/** Records refused calls, both incoming and outgoing. */
export class RefusalLog {
  /** The total number of refused calls. */
  count = 0;
  readonly #now: () => number;
  readonly #warn: (message: string, fields: Record<string, unknown>) => void;
  readonly #logged = new Set<string>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  /** Refusals suppressed since the last log line. */
  #more = 0;

  constructor(now: () => number, warn: (message: string, fields: Record<string, unknown>) => void) {
    this.#now = now;
    this.#warn = warn;
  }

  /** Records a refused call from or to this address. */
  note(address: string, why: string): void {
    this.count += 1;
    const nowMs = this.#now();
    if (nowMs - this.#sinceMs >= INTERVAL_MS) {
      this.#sinceMs = nowMs;
      this.#logged.clear();
    }
    if (this.#logged.size >= LINES_MAX || this.#logged.has(address)) {
      this.#more += 1;
      return;
    }
    this.#logged.add(address);
    this.#warn("refused a call between agents", {
      address,
      reason: why,
      ...(this.#more > 0 ? { more: this.#more } : {}),
    });
    this.#more = 0;
  }
}
