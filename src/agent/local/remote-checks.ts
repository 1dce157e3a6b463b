// Delegates checks to remote checkers (`checkers` in platform.ts), so that the agent can hibernate. Tracks which
// checker runs each check and each region's last report, and derives the verdict. One stored row per check survives
// hibernation, so only unacknowledged orders are resent.
// Checkers report only changes. The agent polls them for liveness every ten minutes, and immediately if regions
// disagree. A checker that does not reply, or has not run a check recently, is left out of the verdict.
import {
  type CheckerAnswer,
  type CheckerOrder,
  type CheckerReceipt,
  type CheckerReport,
  CHECKER_TASKS_MAX,
} from "../../check/checker-orders.ts";
import { type CheckSpec, isSameSpec } from "../../check/spec.ts";
import { needsEarlyRecheck, type RegionReport, verdict } from "../../check/region-verdict.ts";
import { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Checkers, Platform, StoredTable } from "../../platform.ts";
import type { CheckStatus } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { Logger } from "../telemetry/logger.ts";

/** Dependencies of `RemoteChecks`. */
export interface RemoteChecksOptions {
  checkers: Checkers;
  platform: Pick<Platform, "now" | "wall" | "tables">;
  timers: Timers;
  logger: Logger;
  /** Receives a check's latest verdict. */
  told(id: string, status: CheckStatus, output: string): void;
}

/** The state of a check in one region. */
interface InRegion {
  /** The revision that the region's checker has. */
  sent: number;
  status: CheckStatus | null;
  output: string;
  isSilent: boolean;
}

interface Row {
  shard: number;
  revision: number;
  /** Null if the check was removed. The row stays until all checkers acknowledge the removal. */
  spec: CheckSpec | null;
  regions: Record<string, InRegion>;
}

const TABLE = "remote-checks";
/** Liveness poll intervals: the normal one, and the one used while regions disagree. */
const POLL_MS = 10 * 60_000;
const UNEASY_MS = 60_000;
const RETRY_MIN_MS = 2000;
const RETRY_MAX_MS = 60_000;
const CALL_TIMEOUT_MS = 15_000;
/** A checker counts as silent after this many consecutive failed calls. */
const FAILURES_MAX = 2;
/** A result is stale after this many intervals without a probe. The minimum is a minute, since alarms can be late. */
const SILENT_INTERVALS = 3;
const SILENT_MIN_MS = 60_000;
const POLL = "look";

/** The checks that one agent delegates to remote checkers. */
export class RemoteChecks {
  readonly #options: RemoteChecksOptions;
  readonly #table: StoredTable;
  readonly #times: StoredTimes;
  readonly #rows = new Map<string, Row>();
  /**
   * How many checks each shard has. A shard is a group of up to `CHECKER_TASKS_MAX` checks, with one checker in each
   * region.
   */
  readonly #loads: number[] = [];
  /** Checks on which the regions disagree. */
  readonly #uneasy = new Set<string>();
  /** Consecutive failed calls, by region and shard. The first is stored in `#times`, under the same name. */
  readonly #failures = new Map<string, number>();
  #failedRounds = 0;
  #timer: Timer | null = null;
  #isWorking = false;
  #isStopped = false;

  /** Loads the rows stored before hibernation. */
  constructor(options: RemoteChecksOptions) {
    this.#options = options;
    const { platform } = options;
    const { tables } = platform;
    if (tables === undefined) throw new TypeError("checkers need tables that survive hibernation");
    this.#table = tables.table(TABLE);
    this.#times = StoredTimes.of(platform, "remote-checks-times") as StoredTimes;
    for (const [id, bytes] of this.#table.rows(null, null)) this.#take(id, JSON.parse(text(bytes)) as Row);
    for (const [name] of this.#times.entries()) if (name !== POLL) this.#failures.set(name, 1);
  }

  /** Reports whether a check is run remotely. */
  runs(spec: CheckSpec | null): spec is CheckSpec {
    return this.#regions.length > 0 && (spec?.kind === "http" || spec?.kind === "tcp");
  }

  /** Removes checks that are no longer wanted from the checkers, and re-emits the verdicts of the rest. */
  start(isWanted: (id: string) => boolean): void {
    for (const [id, row] of this.#rows) {
      if (row.spec !== null && (this.#regions.length === 0 || !isWanted(id))) this.remove(id);
      else if (row.spec !== null) this.#judge(id, row);
    }
    if (this.#rows.size === 0) return;
    this.#schedule(this.#hasOrders() || this.#failures.size > 0 ? 0 : null);
  }

  /**
   * Adds or updates a check. Does nothing if all regions are already assigned this spec.
   * @param isAnew makes a new revision even so, which the checkers run at once.
   */
  set(id: string, spec: CheckSpec, isAnew = false): void {
    const before = this.#rows.get(id);
    const isSame = !isAnew && before !== undefined && before.spec !== null && isSameSpec(before.spec, spec);
    if (isSame && this.#isComplete(before)) return;
    const regions: Record<string, InRegion> = { ...before?.regions };
    for (const region of this.#regions) {
      const known = regions[region];
      if (known === undefined || !isSame)
        regions[region] = { sent: known?.sent ?? 0, status: null, output: "", isSilent: false };
    }
    const revision = isSame ? before.revision : Math.max(this.#options.platform.wall(), (before?.revision ?? 0) + 1);
    this.#write(id, { shard: before?.shard ?? this.#freeShard(), revision, spec, regions });
    this.#schedule(0);
  }

  /** Schedules a check's removal from the checkers. */
  remove(id: string): void {
    const row = this.#rows.get(id);
    if (row === undefined || row.spec === null) return;
    this.#write(id, { ...row, spec: null });
    this.#schedule(0);
  }

  /** Accepts status changes from a checker. They are stored before the receipt is returned. */
  report(region: string, reports: readonly CheckerReport[]): CheckerReceipt {
    const gone: string[] = [];
    for (const { id, revision, status, output } of reports) {
      const row = this.#rows.get(id);
      if (row === undefined || row.spec === null || !this.#regions.includes(region)) gone.push(id);
      // Ignore reports for other revisions of the check.
      else if (row.revision === revision)
        this.#updateRegion(id, row, region, { sent: revision, status, output, isSilent: false });
    }
    // The regions disagree, so poll now to confirm that their last reports are still current.
    if (reports.some(({ id }) => this.#uneasy.has(id))) this.#schedule(0, true);
    return { gone };
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  get #regions(): readonly string[] {
    return this.#options.checkers.regions;
  }

  /** Reports whether the row covers every configured region. */
  #isComplete({ regions }: Row): boolean {
    return this.#regions.every((region) => regions[region] !== undefined);
  }

  #freeShard(): number {
    let shard = 0;
    while ((this.#loads[shard] ?? 0) >= CHECKER_TASKS_MAX) shard += 1;
    return shard;
  }

  #take(id: string, row: Row): void {
    const isNew = !this.#rows.has(id);
    this.#rows.set(id, row);
    if (isNew) this.#loads[row.shard] = (this.#loads[row.shard] ?? 0) + 1;
    if (row.spec !== null && needsEarlyRecheck(this.#reports(row))) this.#uneasy.add(id);
    else this.#uneasy.delete(id);
  }

  #write(id: string, row: Row): void {
    this.#table.set(id, utf8(JSON.stringify(row)), 0);
    this.#take(id, row);
  }

  #forget(id: string, { shard }: Row): void {
    this.#table.delete(id);
    this.#rows.delete(id);
    this.#uneasy.delete(id);
    this.#loads[shard] = (this.#loads[shard] ?? 1) - 1;
  }

  #reports({ regions }: Row): RegionReport[] {
    return this.#regions.map((region) => {
      const { status = null, output = "", isSilent = false } = regions[region] ?? {};
      return { region, status, output, isSilent };
    });
  }

  #updateRegion(id: string, row: Row, region: string, state: InRegion): void {
    const next = { ...row, regions: { ...row.regions, [region]: state } };
    this.#write(id, next);
    this.#judge(id, next);
  }

  #judge(id: string, row: Row): void {
    const outcome = verdict(this.#reports(row));
    if (outcome !== null) this.#options.told(id, outcome.status, outcome.output);
  }

  /** Returns what a region's checker must still be told about a check (its order), or null if it is up to date. */
  #lacks(row: Row, region: string): "set" | "remove" | null {
    const there = row.regions[region];
    if (there === undefined) return null;
    if (row.spec === null || !this.#regions.includes(region)) return "remove";
    return there.sent === row.revision ? null : "set";
  }

  #hasOrders(): boolean {
    for (const row of this.#rows.values())
      for (const region in row.regions) if (this.#lacks(row, region) !== null) return true;
    return false;
  }

  /**
   * Schedules `#work` after `delayMs`, or at the next poll if that is sooner or `delayMs` is null. The poll time
   * survives hibernation.
   */
  #schedule(delayMs: number | null, isPoll = false): void {
    if (this.#isStopped) return;
    const { timers, platform } = this.#options;
    const now = platform.now();
    let pollAt = this.#times.get(POLL);
    const latest = now + (this.#uneasy.size > 0 ? UNEASY_MS : POLL_MS);
    if (isPoll || pollAt === null || pollAt > latest) this.#times.set(POLL, (pollAt = isPoll ? now : latest));
    const at = Math.min(pollAt, delayMs === null ? pollAt : now + delayMs);
    if (this.#timer?.pending === true && this.#timer.at <= at) return;
    timers.cancel(this.#timer);
    this.#timer = timers.at(at, () => void this.#work(), true);
  }

  /** Sends pending orders, and polls all checkers if a poll is due. Never runs concurrently with itself. */
  async #work(): Promise<void> {
    if (this.#isWorking || this.#isStopped) return;
    this.#isWorking = true;
    const now = this.#options.platform.now();
    const isPoll = (this.#times.get(POLL) ?? now) <= now;
    if (isPoll) this.#times.delete(POLL);
    let isDone = true;
    for (const [shard, regions] of this.#places()) {
      const outcomes = await Promise.all(regions.map((region) => this.#visit(region, shard, isPoll)));
      if (outcomes.includes(false)) isDone = false;
    }
    this.#isWorking = false;
    this.#failedRounds = isDone ? 0 : this.#failedRounds + 1;
    if (this.#rows.size === 0) this.#times.delete(POLL);
    else if (!isDone) this.#schedule(backoffMs(this.#failedRounds, RETRY_MIN_MS, RETRY_MAX_MS), false);
    else this.#schedule(this.#hasOrders() ? 0 : null);
  }

  /** Returns the regions of each shard, including regions that are no longer configured. */
  #places(): Map<number, string[]> {
    const places = new Map<number, Set<string>>();
    for (const { shard, regions } of this.#rows.values()) {
      const there = places.getOrInsertComputed(shard, () => new Set());
      for (const region in regions) there.add(region);
    }
    return new Map(Array.from(places, ([shard, regions]) => [shard, [...regions]]));
  }

  /** Sends one checker its pending orders. Returns false if the call must be retried. */
  async #visit(region: string, shard: number, isPoll: boolean): Promise<boolean> {
    const order: CheckerOrder = { set: [], remove: [] };
    for (const [id, row] of this.#rows) {
      if (row.shard !== shard) continue;
      const lacks = this.#lacks(row, region);
      const { revision, spec } = row;
      if (lacks === "remove") order.remove.push({ id, revision });
      else if (lacks === "set" && spec !== null) order.set.push({ id, revision, spec });
    }
    const place = `${region} ${shard}`;
    const isSuspect = this.#failures.has(place);
    if (order.set.length + order.remove.length === 0 && !isPoll && !isSuspect) return true;
    try {
      const answer = await this.#call(region, shard, order);
      if (this.#failures.delete(place)) this.#times.delete(place);
      this.#answered(region, shard, order, answer);
      return true;
    } catch (error) {
      const failures = (this.#failures.get(place) ?? 0) + 1;
      this.#failures.set(place, failures);
      if (failures === 1) this.#times.set(place, this.#options.platform.now());
      const fields = { region, shard, error };
      if (failures === FAILURES_MAX) this.#options.logger.warn("checker is not responding, will retry", fields);
      if (failures >= FAILURES_MAX) this.#markSilent(region, shard);
      return false;
    }
  }

  #call(region: string, shard: number, order: CheckerOrder): Promise<CheckerAnswer> {
    const { timers, checkers } = this.#options;
    return timers.within(
      CALL_TIMEOUT_MS,
      checkers.call(region, shard, order),
      () => new Error("checker call timed out"),
    );
  }

  #answered(region: string, shard: number, order: CheckerOrder, { tasks }: CheckerAnswer): void {
    for (const { id, revision } of order.remove) {
      const row = this.#rows.get(id);
      // The check may have been re-registered during the call.
      if (row === undefined || row.revision !== revision || this.#lacks(row, region) !== "remove") continue;
      const { [region]: _removed, ...regions } = row.regions;
      if (row.spec === null && Object.keys(regions).length === 0) this.#forget(id, row);
      else this.#write(id, { ...row, regions });
    }
    const has = new Map(tasks.map((task) => [task.id, task]));
    for (const [id, row] of this.#rows) {
      const there = row.regions[region];
      if (row.shard !== shard || row.spec === null || there === undefined || !this.#regions.includes(region)) continue;
      const task = has.get(id);
      const sent = task?.revision ?? 0;
      const agoMs = task?.agoMs ?? null;
      const isSilent = agoMs === null ? there.isSilent && there.status !== null : agoMs > silentAfterMs(row.spec);
      if (there.sent !== sent || there.isSilent !== isSilent)
        this.#updateRegion(id, row, region, { ...there, sent, isSilent });
    }
  }

  /** Marks the results of an unresponsive checker as silent. */
  #markSilent(region: string, shard: number): void {
    for (const [id, row] of this.#rows) {
      const there = row.regions[region];
      if (row.shard !== shard || row.spec === null || there === undefined || there.status === null) continue;
      if (!there.isSilent) this.#updateRegion(id, row, region, { ...there, isSilent: true });
    }
  }
}

function silentAfterMs({ intervalMs, timeoutMs }: CheckSpec): number {
  return Math.max(SILENT_MIN_MS, SILENT_INTERVALS * intervalMs + timeoutMs);
}
