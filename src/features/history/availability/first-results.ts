// Finds the time in which a check was waiting for its first result, so that it does not count as downtime. An agent
// registers a check as critical with no output, and resets it to that after a restart. A failure can look the same, if
// it has no output or the agent discards outputs. So such a period counts as a wait only if it began with a
// registration or a reset, and was no longer than a first result can take.
import type { HealthCheck } from "../../../types/records.ts";
import { durationMs } from "../../../util/duration.ts";

/**
 * The longest wait of a check without an interval. The catalog does not have a check's TTL, and an alias has no
 * interval.
 */
const WAIT_DEFAULT_MS = 300_000;
/** The longest default timeout, which is that of a script. */
const TIMEOUT_DEFAULT_MS = 30_000;
/** The time that a result may take to reach the catalog. */
const SYNC_MS = 5000;
/** These can fail without any output. */
const SILENT_TYPES = ["ttl", "script", "docker"];

/** A period in which a check was critical without output. `isWait` is final only when the scan has ended. */
export interface Blank {
  readonly untilMs: number;
  isWait: boolean;
}

/** A check without a type was written to the catalog directly, so its status is a result. */
const isBlank = (check: HealthCheck | null): boolean =>
  check?.Status === "critical" && check.Output === "" && Boolean(check.Type);

const isReset = (before: HealthCheck, { Type }: HealthCheck): boolean =>
  before.Status !== "critical" && before.Output !== "" && !SILENT_TYPES.includes(Type);

function msOf(duration: string): number {
  try {
    return durationMs(duration);
  } catch {
    return 0;
  }
}

function waitMsMax({ Interval, Timeout }: HealthCheck): number {
  const intervalMs = msOf(Interval);
  return intervalMs > 0 ? intervalMs + (msOf(Timeout) || TIMEOUT_DEFAULT_MS) + SYNC_MS : WAIT_DEFAULT_MS;
}

/** Follows checks backwards through the journal. Keys are those of the store's rows. */
export class FirstResults {
  readonly #open = new Map<string, Blank>();

  /** Takes back a change at `atMs`, and returns the period that `before` belongs to. The present has no `after`. */
  takeBack(key: string, before: HealthCheck | null, after: HealthCheck | null, atMs: number): Blank | undefined {
    let blank = this.#open.get(key);
    if (isBlank(before)) {
      if (blank === undefined) this.#open.set(key, (blank = { untilMs: atMs, isWait: false }));
      return blank;
    }
    if (blank !== undefined && after !== null)
      blank.isWait = (before === null || isReset(before, after)) && blank.untilMs - atMs <= waitMsMax(after);
    this.#open.delete(key);
    return undefined;
  }

  /** The check's earlier changes were dropped, so nobody knows how its period began. */
  lose(key: string): void {
    this.#open.delete(key);
  }
}
