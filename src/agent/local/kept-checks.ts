// Stores the state of checks while the agent sleeps: one row for each check, and one for the runs that an alarm left
// unfinished. Times are stored on the wall clock, because the monotonic one restarts.
import { KEPT_TIMES, type KeptCheck } from "../../check/kept-check.ts";
import type { Waking } from "../../check/round-clock.ts";
import { StoredTimes } from "../../host/stored-times.ts";
import { wakingOf } from "../../host/waking.ts";
import type { Platform, StoredTable, TableStorage } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { LocalCheck } from "./local-state.ts";
import { UnfinishedRuns } from "./unfinished-runs.ts";

type Means = Pick<Platform, "now" | "wall" | "tables" | "alarmWasAt">;

/** The stored checks of one agent. */
export class KeptChecks {
  readonly waking: Waking;
  readonly unfinished: UnfinishedRuns;
  readonly #platform: Means;
  readonly #table: StoredTable;

  private constructor(platform: Means, tables: TableStorage) {
    this.#platform = platform;
    this.#table = tables.table("check-state");
    this.waking = wakingOf(platform);
    const runs = tables.table("check-unfinished");
    this.unfinished = new UnfinishedRuns({
      read: () => runs.get(""),
      write: (bytes) => (bytes === null ? runs.delete("") : runs.set("", bytes, 0)),
    });
  }

  /** Returns null on platforms without tables, where agents never sleep. */
  static of(platform: Means): KeptChecks | null {
    const { tables } = platform;
    return tables === undefined ? null : new KeptChecks(platform, tables);
  }

  /** Returns the states of these checks, and deletes those of any others. */
  load(checks: ReadonlyMap<string, LocalCheck>): Map<string, KeptCheck> {
    const states = new Map<string, KeptCheck>();
    const gone: string[] = [];
    for (const [id, bytes] of this.#table.rows(null, null)) {
      const kept = shifted(JSON.parse(text(bytes)) as KeptCheck, -this.waking.offsetMs);
      // If both fields hold the same text, share one string, since parsing has made two copies.
      const pushed = kept.pushed === kept.output ? kept.output : kept.pushed;
      if (checks.get(id)?.spec?.kind === kept.kind) states.set(id, { ...kept, pushed });
      else gone.push(id);
    }
    for (const id of gone) this.delete(id);
    // Earlier versions store only two times. If those exist, such a version ran last, and the rows above are older.
    const due = this.#takeTimes("check-due");
    const critical = this.#takeTimes("check-critical");
    for (const id of new Set([...due.keys(), ...critical.keys()])) {
      const { check, spec } = checks.get(id) ?? {};
      if (check === undefined || !spec) continue;
      const isTtl = spec.kind === "ttl";
      const kept: KeptCheck = {
        kind: spec.kind,
        status: check.Status,
        output: check.Output,
        pushed: isTtl ? check.Output : "",
        isSlow: false,
        expiresAt: isTtl ? (due.get(id) ?? null) : null,
        criticalSince: critical.get(id) ?? null,
        deferredUntil: null,
        outputPaidAt: null,
        ranAt: null,
      };
      states.set(id, kept);
      this.set(id, kept);
    }
    return states;
  }

  set(id: string, kept: KeptCheck): void {
    this.#table.set(id, utf8(JSON.stringify(shifted(kept, this.waking.offsetMs))), 0);
  }

  delete(id: string): void {
    this.#table.delete(id);
  }

  #takeTimes(kind: string): Map<string, number> {
    const times = StoredTimes.of(this.#platform, kind);
    const entries = new Map(times?.entries());
    if (entries.size > 0) times?.clear();
    return entries;
  }
}

function shifted(kept: KeptCheck, byMs: number): KeptCheck {
  const moved = { ...kept };
  for (const field of KEPT_TIMES) {
    const at = kept[field] ?? null;
    moved[field] = at === null ? null : at + byMs;
  }
  return moved;
}
