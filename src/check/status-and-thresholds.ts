// Check statuses: aggregation, maintenance mode, and thresholds such as `success_before_passing` that prevent flapping
// (https://developer.hashicorp.com/consul/docs/register/health-check/vm).
import { isMaintenanceId } from "../types/maintenance.ts";
import type { CheckStatus } from "../types/records.ts";
import type { CheckTiming } from "./spec.ts";

/** The combined status of a node's or instance's checks. `maintenance` outranks critical. */
export type AggregateStatus = CheckStatus | "maintenance";

/** The reasons shown in a maintenance check's Notes when the operator gave none. */
export const nodeMaintenanceReason =
  "Maintenance mode is enabled for this node, but no reason was provided. This is a default message.";
export const serviceMaintenanceReason =
  "Maintenance mode is enabled for this service, but no reason was provided. This is a default message.";

/** True for the three states a check can be in. */
export function isCheckStatus(text: string): text is CheckStatus {
  return text === "passing" || text === "warning" || text === "critical";
}

/** Returns the worst status, in the order maintenance, critical, warning, passing. An empty list is passing. */
export function aggregateStatus(checks: Iterable<{ CheckID: string; Status: string }>): AggregateStatus {
  let worst: CheckStatus = "passing";
  for (const { CheckID, Status } of checks) {
    if (isMaintenanceId(CheckID)) return "maintenance";
    if (Status === "critical") worst = "critical";
    else if (Status === "warning" && worst === "passing") worst = "warning";
  }
  return worst;
}

/** Counts of consecutive results, capped at the thresholds. */
export interface ResultCounts {
  successes: number;
  failures: number;
}

/**
 * Counts consecutive results. Passing and warning are successes, and critical is a failure. Both counters start at
 * their thresholds, so that the first result takes effect immediately.
 */
export class ResultCounter {
  readonly #timing: CheckTiming;
  #successes: number;
  #failures: number;

  /**
   * @param timing must come from `boundedSpec`, which fills in `failuresBeforeWarning`.
   * @param counts saved counts to resume from.
   */
  constructor(timing: CheckTiming, counts?: Partial<ResultCounts>) {
    this.#timing = timing;
    this.#successes = counts?.successes ?? timing.successBeforePassing;
    this.#failures = counts?.failures ?? timing.failuresBeforeCritical;
  }

  /** The counts, capped at the thresholds so that they stop changing while the results are steady. */
  get counts(): ResultCounts {
    const { successBeforePassing, failuresBeforeCritical } = this.#timing;
    return {
      successes: Math.min(this.#successes, successBeforePassing),
      failures: Math.min(this.#failures, failuresBeforeCritical),
    };
  }

  /** Counts a result. Returns the new status, or null to keep the current one. */
  count(result: CheckStatus): CheckStatus | null {
    const { successBeforePassing, failuresBeforeWarning, failuresBeforeCritical } = this.#timing;
    if (result !== "critical") {
      this.#successes += 1;
      this.#failures = 0;
      return this.#successes >= successBeforePassing ? result : null;
    }
    this.#failures += 1;
    this.#successes = 0;
    if (this.#failures >= failuresBeforeCritical) return "critical";
    return this.#failures >= failuresBeforeWarning ? "warning" : null;
  }
}
