// Remembers since when each failing check has had its status. This is not replicated. A store on storage keeps it there
// too, because its server loses its memory whenever it sleeps.
import { isMaintenanceId } from "../types/maintenance.ts";
import type { HealthCheck } from "../types/records.ts";
import type { Change } from "./change.ts";
import { keyOf } from "./row-key.ts";
import type { StateStorage } from "./storage/stored-tables.ts";

const TABLE = "status-times";

/**
 * `sinceMs` is when the check got its status. `troubleMs` is when its instance or node got that status, which is
 * earlier if another check began the trouble. It is left out if it is `sinceMs`, and null if it is not known.
 */
type Times = [sinceMs: number, troubleMs?: number | null];
/** A stored row. Its times count only while the check has that index: a restore or an earlier version may change it. */
type Row = [modifyIndex: number, ...Times];

/**
 * The earlier checks that were found for one write. A write can add 16,000 failing checks to one node, and a search for
 * each of them would read all the others again.
 */
type Searches = Map<string, HealthCheck | undefined>;

const rowKeyOf = ({ Node, CheckID }: HealthCheck): string => keyOf(Node, CheckID);

/** The status times of one store. */
export class StatusTimes {
  /** Keyed by the store's rows, so a time is kept as long as its check. */
  readonly #times = new WeakMap<HealthCheck, Times>();
  readonly #storage: StateStorage | null;
  readonly #checksOf: (node: string, serviceId: string) => readonly HealthCheck[];

  constructor(storage: StateStorage | null, checksOf: (node: string, serviceId: string) => readonly HealthCheck[]) {
    this.#storage = storage;
    this.#checksOf = checksOf;
  }

  /** Undefined if this server did not see the status change. */
  get(check: HealthCheck): number | undefined {
    return this.#timesOf(check)?.[0];
  }

  /** Since when the check's instance or node has had that status, even if another check began it and has recovered. */
  troubleMs(check: HealthCheck): number | undefined {
    const [sinceMs, troubleMs = sinceMs] = this.#timesOf(check) ?? [];
    return troubleMs ?? undefined;
  }

  #timesOf(check: HealthCheck): Times | undefined {
    if (this.#storage === null || this.#times.has(check)) return this.#times.get(check);
    const bytes = this.#storage.tables.table(TABLE).get(rowKeyOf(check));
    if (bytes === undefined) return undefined;
    const [index, ...times] = this.#storage.decode(bytes) as Row;
    return index === check.ModifyIndex ? times : undefined;
  }

  note(changes: readonly Change[], atMs: number): void {
    const storage = this.#storage;
    let searches: Searches | undefined;
    for (const change of changes) {
      if (change.table !== "checks") continue;
      const { before, after } = change;
      // Those who hear of this change ask for the old row's time, which the storage is about to lose.
      const old = before === null || before.Status === "passing" ? undefined : this.#timesOf(before);
      if (old !== undefined) this.#times.set(before!, old);
      if (after === null || after.Status === "passing") {
        if (before !== null && before.Status !== "passing") storage?.tables.table(TABLE).delete(rowKeyOf(before));
        continue;
      }
      const times = before?.Status === after.Status ? old : this.#firstTimes(after, atMs, (searches ??= new Map()));
      if (times === undefined) continue;
      this.#times.set(after, times);
      storage?.tables.table(TABLE).set(rowKeyOf(after), storage.encode([after.ModifyIndex, ...times] satisfies Row), 0);
    }
  }

  /** A check that begins to fail joins the trouble of its instance, or else of its node. Maintenance is no trouble. */
  #firstTimes(check: HealthCheck, atMs: number, searches: Searches): Times {
    if (isMaintenanceId(check.CheckID)) return [atMs];
    const earlier = this.#earlier(check, check.ServiceID, searches) ?? this.#earlier(check, "", searches);
    return earlier === undefined ? [atMs] : [atMs, this.troubleMs(earlier) ?? null];
  }

  /** A check of that instance, or of the node if `serviceId` is "", that had this status before `check` got it. */
  #earlier({ Node, Status, ModifyIndex }: HealthCheck, serviceId: string, searches: Searches): HealthCheck | undefined {
    const isEarlier = (other: HealthCheck): boolean =>
      other.Status === Status && other.ModifyIndex < ModifyIndex && !isMaintenanceId(other.CheckID);
    const key = JSON.stringify([Node, serviceId, Status, ModifyIndex]);
    if (!searches.has(key)) searches.set(key, this.#checksOf(Node, serviceId).find(isEarlier));
    return searches.get(key);
  }
}
