// Remembers since when each failing check has had its status. This is neither replicated nor stored.
import type { HealthCheck } from "../types/records.ts";
import type { Change } from "./change.ts";

/** The status times of one store. */
export class StatusTimes {
  /** Keyed by the store's rows, so a time is kept as long as its check. */
  readonly #times = new WeakMap<HealthCheck, number>();

  /** Undefined if this server did not see the status change. */
  get(check: HealthCheck): number | undefined {
    return this.#times.get(check);
  }

  note(changes: readonly Change[], atMs: number): void {
    for (const change of changes) {
      if (change.table !== "checks") continue;
      const { before, after } = change;
      if (after === null || after.Status === "passing") continue;
      const sinceMs = before?.Status === after.Status ? this.#times.get(before) : atMs;
      if (sinceMs !== undefined) this.#times.set(after, sinceMs);
    }
  }
}
