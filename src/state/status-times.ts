// Remembers since when each failing check has had its status. This is not replicated. A store on storage keeps it there
// too, because its server loses its memory whenever it sleeps.
import type { HealthCheck } from "../types/records.ts";
import type { Change } from "./change.ts";
import { keyOf } from "./row-key.ts";
import type { StateStorage } from "./storage/stored-tables.ts";

const TABLE = "status-times";

/** The index tells a time from one that a restore or an earlier version has outdated. */
type Row = [modifyIndex: number, sinceMs: number];

const rowKeyOf = ({ Node, CheckID }: HealthCheck): string => keyOf(Node, CheckID);

/** The status times of one store. */
export class StatusTimes {
  /** Keyed by the store's rows, so a time is kept as long as its check. */
  readonly #times = new WeakMap<HealthCheck, number>();
  readonly #storage: StateStorage | null;

  constructor(storage: StateStorage | null) {
    this.#storage = storage;
  }

  /** Undefined if this server did not see the status change. */
  get(check: HealthCheck): number | undefined {
    if (this.#storage === null || this.#times.has(check)) return this.#times.get(check);
    const bytes = this.#storage.tables.table(TABLE).get(rowKeyOf(check));
    const [index, sinceMs] = bytes === undefined ? [] : (this.#storage.decode(bytes) as Row);
    return index === check.ModifyIndex ? sinceMs : undefined;
  }

  note(changes: readonly Change[], atMs: number): void {
    const storage = this.#storage;
    for (const change of changes) {
      if (change.table !== "checks") continue;
      const { before, after } = change;
      // Those who hear of this change ask for the old row's time, which the storage is about to lose.
      const beforeMs = before === null || before.Status === "passing" ? undefined : this.get(before);
      if (beforeMs !== undefined) this.#times.set(before!, beforeMs);
      if (after === null || after.Status === "passing") {
        if (before !== null && before.Status !== "passing") storage?.tables.table(TABLE).delete(rowKeyOf(before));
        continue;
      }
      const sinceMs = before?.Status === after.Status ? beforeMs : atMs;
      if (sinceMs === undefined) continue;
      this.#times.set(after, sinceMs);
      storage?.tables.table(TABLE).set(rowKeyOf(after), storage.encode([after.ModifyIndex, sinceMs] satisfies Row), 0);
    }
  }
}
