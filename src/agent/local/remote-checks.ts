// Checks that others run in this agent's stead, so that it may sleep (platform.ts, `checkers`): which checker has which check, what
// each region said last, and the verdict. A row a check in the platform's tables outlives every sleep: what is not
// acknowledged is sent again, and nothing is sent that is. Checkers report changes alone; that they are still there is asked, every ten
// minutes, and at once where regions disagree: who does not answer, or has not run a check for long, does not count.
import {
  type CheckerAnswer,
  type CheckerOrder,
  type CheckerReceipt,
  type CheckerReport,
  CHECKER_TASKS_MAX,
} from "../../check/checker-orders.ts";
import { type CheckSpec, isSameSpec } from "../../check/spec.ts";
import { isUneasy, type RegionReport, verdict } from "../../check/verdict.ts";
import { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Checkers, Platform, StoredTable } from "../../platform.ts";
import type { CheckStatus } from "../../types/records.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { Logger } from "../telemetry/logs.ts";

/** What it works with. */
export interface RemoteChecksOptions {
  checkers: Checkers;
  platform: Pick<Platform, "now" | "wall" | "tables">;
  timers: Timers;
  logger: Logger;
  /** A check shows this from now on. */
  told(id: string, status: CheckStatus, output: string): void;
}

/** What is known of a check in one region. */
interface InRegion {
  /** The revision that its checker has. */
  sent: number;
  status: CheckStatus | null;
  output: string;
  isSilent: boolean;
}

interface Row {
  shard: number;
  revision: number;
  /** Null once nobody wants it any more, until all checkers know. */
  spec: CheckSpec | null;
  regions: Record<string, InRegion>;
}

const TABLE = "remote-checks";
/** How often checkers are asked whether they are there, when all is well and when it is not. */
const LOOK_MS = 10 * 60_000;
const UNEASY_MS = 60_000;
const RETRY_MIN_MS = 2000;
const RETRY_MAX_MS = 60_000;
const CALL_TIMEOUT_MS = 15_000;
/** How many calls in a row one place may fail before it counts as silent. */
const FAILURES_MAX = 2;
/** A check that has not run for so many intervals says nothing any more; nor one that has not for a minute, where alarms may be late. */
const SILENT_INTERVALS = 3;
const SILENT_MIN_MS = 60_000;
const LOOK = "look";

/** The checks of one agent that others run. */
export class RemoteChecks {
  readonly #options: RemoteChecksOptions;
  readonly #table: StoredTable;
  readonly #times: StoredTimes;
  readonly #rows = new Map<string, Row>();
  /** How many checks each shard has. */
  readonly #loads: number[] = [];
  /** Checks on which the regions are not of one mind. */
  readonly #uneasy = new Set<string>();
  /** Calls in a row that failed, by place. */
  readonly #failures = new Map<string, number>();
  #retryMs = RETRY_MIN_MS;
  #timer: Timer | null = null;
  #isWorking = false;
  #isStopped = false;

  /** Finds what was there before a sleep. */
  constructor(options: RemoteChecksOptions) {
    this.#options = options;
    const { platform } = options;
    if (platform.tables === undefined) throw new TypeError("checkers need tables that outlive a sleep");
    this.#table = platform.tables.table(TABLE);
    this.#times = StoredTimes.of(platform, "remote-checks-times") as StoredTimes;
    for (const [id, bytes] of this.#table.rows(null, null)) this.#take(id, JSON.parse(text(bytes)) as Row);
  }

  /** Whether a check is run by others. */
  runs(spec: CheckSpec | null): spec is CheckSpec {
    return this.#regions.length > 0 && (spec?.kind === "http" || spec?.kind === "tcp");
  }

  /** What is not among the checks that there are is taken from the checkers; what regions have said is told again. */
  start(isWanted: (id: string) => boolean): void {
    for (const [id, row] of this.#rows) {
      if (row.spec !== null && (this.#regions.length === 0 || !isWanted(id))) this.remove(id);
      else if (row.spec !== null) this.#judge(id, row);
    }
    if (this.#rows.size === 0) return;
    this.#schedule(this.#hasOrders() ? 0 : null);
  }

  /** A check to run from now on. One that is run as it is asked for is left alone. */
  set(id: string, spec: CheckSpec): void {
    const before = this.#rows.get(id);
    const isSame = before !== undefined && before.spec !== null && isSameSpec(before.spec, spec);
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

  /** Nobody wants a check any more. */
  remove(id: string): void {
    const row = this.#rows.get(id);
    if (row === undefined || row.spec === null) return;
    this.#write(id, { ...row, spec: null });
    this.#schedule(0);
  }

  /** A checker says what is new. What this returns is written down. */
  report(region: string, reports: readonly CheckerReport[]): CheckerReceipt {
    const gone: string[] = [];
    for (const { id, revision, status, output } of reports) {
      const row = this.#rows.get(id);
      if (row === undefined || row.spec === null || !this.#regions.includes(region)) gone.push(id);
      // What is said of an earlier definition says nothing of this one.
      else if (row.revision === revision)
        this.#said(id, row, region, { sent: revision, status, output, isSilent: false });
    }
    // Whether the others still say what they said last is worth a question.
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

  /** All regions of today have a part in it, and no others. */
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
    if (row.spec !== null && isUneasy(this.#reports(row))) this.#uneasy.add(id);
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

  #said(id: string, row: Row, region: string, said: InRegion): void {
    const next = { ...row, regions: { ...row.regions, [region]: said } };
    this.#write(id, next);
    this.#judge(id, next);
  }

  #judge(id: string, row: Row): void {
    const outcome = verdict(this.#reports(row));
    if (outcome !== null) this.#options.told(id, outcome.status, outcome.output);
  }

  /** Whether a place has to be told something of a check: to run it, to end it, or nothing. */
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

  /** Works in so many milliseconds; null: when it was meant to, before a sleep, or when it is time to look again. */
  #schedule(delayMs: number | null, isLook = false): void {
    if (this.#isStopped) return;
    const { timers, platform } = this.#options;
    const now = platform.now();
    let lookAt = this.#times.get(LOOK);
    const latest = now + (this.#uneasy.size > 0 ? UNEASY_MS : LOOK_MS);
    if (isLook || lookAt === null || lookAt > latest) this.#times.set(LOOK, (lookAt = isLook ? now : latest));
    const at = Math.min(lookAt, delayMs === null ? lookAt : now + delayMs);
    if (this.#timer?.pending === true && this.#timer.at <= at) return;
    timers.cancel(this.#timer);
    this.#timer = timers.at(at, () => void this.#work(), true);
  }

  /** Sends what is to be sent, and asks everybody if it is time to; one after the other, however often it is called. */
  async #work(): Promise<void> {
    if (this.#isWorking || this.#isStopped) return;
    this.#isWorking = true;
    const now = this.#options.platform.now();
    const isLook = (this.#times.get(LOOK) ?? now) <= now;
    if (isLook) this.#times.delete(LOOK);
    let isDone = true;
    for (const [shard, regions] of this.#places()) {
      const outcomes = await Promise.all(regions.map((region) => this.#visit(region, shard, isLook)));
      if (outcomes.includes(false)) isDone = false;
    }
    this.#isWorking = false;
    if (isDone) this.#retryMs = RETRY_MIN_MS;
    else this.#retryMs = Math.min(RETRY_MAX_MS, this.#retryMs * 2);
    if (this.#rows.size === 0) this.#times.delete(LOOK);
    else if (!isDone) this.#schedule(this.#retryMs, false);
    else this.#schedule(this.#hasOrders() ? 0 : null);
  }

  /** The regions of each shard: also those that are no longer wanted. */
  #places(): Map<number, string[]> {
    const places = new Map<number, Set<string>>();
    for (const { shard, regions } of this.#rows.values()) {
      const there = places.get(shard) ?? new Set();
      for (const region in regions) there.add(region);
      places.set(shard, there);
    }
    return new Map(Array.from(places, ([shard, regions]) => [shard, [...regions]]));
  }

  /** Tells one checker what it is to know. False when it has to be tried again soon. */
  async #visit(region: string, shard: number, isLook: boolean): Promise<boolean> {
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
    if (order.set.length + order.remove.length === 0 && !isLook && !isSuspect) return true;
    try {
      const answer = await this.#call(region, shard, order);
      this.#failures.delete(place);
      this.#answered(region, shard, order, answer);
      return true;
    } catch (error) {
      const failures = (this.#failures.get(place) ?? 0) + 1;
      this.#failures.set(place, failures);
      const fields = { region, shard, error };
      if (failures === FAILURES_MAX) this.#options.logger.warn("a checker does not answer, will try again", fields);
      if (failures >= FAILURES_MAX) this.#hearNothing(region, shard);
      return false;
    }
  }

  #call(region: string, shard: number, order: CheckerOrder): Promise<CheckerAnswer> {
    const { timers, checkers } = this.#options;
    return new Promise((resolve, reject) => {
      const timer = timers.after(CALL_TIMEOUT_MS, () => reject(new Error("no answer in time")));
      checkers
        .call(region, shard, order)
        .then(resolve, reject)
        .finally(() => timers.cancel(timer));
    });
  }

  #answered(region: string, shard: number, order: CheckerOrder, { tasks }: CheckerAnswer): void {
    for (const { id, revision } of order.remove) {
      const row = this.#rows.get(id);
      // It may have been registered anew meanwhile.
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
      if (there.sent !== sent || there.isSilent !== isSilent) this.#said(id, row, region, { ...there, sent, isSilent });
    }
  }

  /** A place that does not answer says nothing any more of what it was told to run. */
  #hearNothing(region: string, shard: number): void {
    for (const [id, row] of this.#rows) {
      const there = row.regions[region];
      if (row.shard !== shard || row.spec === null || there === undefined || there.status === null) continue;
      if (!there.isSilent) this.#said(id, row, region, { ...there, isSilent: true });
    }
  }
}

function silentAfterMs({ intervalMs, timeoutMs }: CheckSpec): number {
  return Math.max(SILENT_MIN_MS, SILENT_INTERVALS * intervalMs + timeoutMs);
}
