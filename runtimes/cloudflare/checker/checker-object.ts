// A Durable Object that runs about 200 of a datacenter's checks from one region, so that the datacenter can sleep. Its
// alarm starts each round of the scheduler (src/check/scheduler.ts). A change of status is sent to the datacenter
// object until that confirms it. The checker sleeps between rounds too, because its tasks are stored (task-table.ts).
import { QueuedProbes } from "../../../src/agent/local/queued-probes.ts";
import { UnfinishedRuns } from "../../../src/agent/local/unfinished-runs.ts";
import type { CheckerAnswer } from "../../../src/check/checker-orders.ts";
import type { CheckEffect, CheckInput, CheckScheduler } from "../../../src/check/scheduler.ts";
import { MachineHost } from "../../../src/host/machine-host.ts";
import { Timers } from "../../../src/host/timers.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { fnv1a64 } from "../../../src/util/fnv.ts";
import { type CheckerPlace, checkerName, type PlacedOrder, sendReports } from "./checker-protocol.ts";
import { checkerScheduler, TaskTable } from "./task-table.ts";
import { startedByAlarm } from "../failed-start.ts";
import type { AlarmInfo, ObjectState, SqlStorage } from "../object-state.ts";
import { OutgoingCalls } from "../outgoing-calls.ts";
import { bytesOf, createCheckerTables, readMeta, writeMeta } from "../storage/schema.ts";
import { datacentersOf, type Environment } from "../worker-variables.ts";

/** Checks start up to this long after a multiple of their interval. Each checker has its own offset. */
const PHASE_MS = 1000n;
/** Time limit for one alarm. Cloudflare kills the handler after 15 minutes. */
const ALARM_MS_MAX = 5 * 60_000;
/** Delay before failed reports are resent. */
const RETRY_MS = 5000;
const PLACE = "place";
const UNFINISHED = "unfinished";
/** An alarm that comes at most this much too early waits for its time. */
const EARLY_MS = 1000;

/** The class to bind as `CHECKER`. */
export class CheckerObject {
  readonly #state: ObjectState;
  readonly #environment: Environment;
  #work: Work | null = null;

  constructor(state: ObjectState, environment: Environment) {
    this.#state = state;
    this.#environment = environment;
  }

  /** Handles an order (tasks to set or remove) from the datacenter object, which is the only caller. */
  async fetch(request: Request): Promise<Response> {
    const { place, ...order } = (await request.json()) as PlacedOrder;
    const alarmAt = await this.#state.storage.getAlarm();
    return Response.json(await this.#started(place, alarmAt)?.take(order));
  }

  /** Runs the round that is due. */
  async alarm(info?: AlarmInfo): Promise<void> {
    const alarmAt = (await this.#state.storage.getAlarm()) ?? info?.scheduledTime ?? null;
    const work = await startedByAlarm(this.#state, () => this.#started(null, alarmAt));
    await work?.ring(alarmAt);
  }

  /** The first order permanently sets the checker's datacenter, region and shard. Returns null until it arrives. */
  #started(asked: CheckerPlace | null, alarmAt: number | null): Work | null {
    if (this.#work !== null) return this.#work;
    const { sql } = this.#state.storage;
    createCheckerTables(sql);
    const before = readMeta(sql, PLACE);
    if (before === undefined && asked !== null) writeMeta(sql, PLACE, JSON.stringify(asked));
    const place = before === undefined ? asked : (JSON.parse(before as string) as CheckerPlace);
    if (place !== null) this.#work = Work.start(this.#state, this.#environment, place, alarmAt);
    return this.#work;
  }
}

/** The in-memory state of one instance of the object. */
class Work {
  readonly #state: ObjectState;
  readonly #environment: Environment;
  readonly #sql: SqlStorage;
  readonly #place: CheckerPlace;
  readonly #tasks: TaskTable;
  readonly #scheduler: CheckScheduler;
  readonly #timers: Timers;
  readonly #host: MachineHost<CheckInput, CheckEffect>;
  readonly #running = new Map<string, AbortController>();
  readonly #calls: OutgoingCalls;
  readonly #probes: QueuedProbes;
  readonly #unfinished: UnfinishedRuns;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** True while the alarm handler runs. Timers fire only then. */
  #isRinging = false;
  #reporting: Promise<boolean> | null = null;

  private constructor(state: ObjectState, environment: Environment, place: CheckerPlace, alarmAt: number | null) {
    this.#state = state;
    this.#environment = environment;
    this.#sql = state.storage.sql;
    this.#place = place;
    this.#tasks = new TaskTable(this.#sql);
    this.#scheduler = checkerScheduler({ offsetMs: -Number(fnv1a64(utf8(checkerName(place))) % PHASE_MS), alarmAt });
    const now = (): number => Date.now();
    this.#timers = new Timers({ now, wakeAt: (at) => this.#wakeAt(at) });
    const calls = (this.#calls = new OutgoingCalls(this.#sql, () => {}));
    this.#probes = new QueuedProbes({
      platform: { fetch: (request) => calls.fetch(request), checkQueue: calls.checks },
      timers: this.#timers,
      logger: { warn: (message, fields) => console.log(`[WARN] ${checkerName(place)}: ${message}`, fields) },
    });
    this.#unfinished = new UnfinishedRuns({
      read: () => {
        const stored = readMeta(this.#sql, UNFINISHED);
        return stored === undefined ? undefined : bytesOf(stored);
      },
      write: (bytes) =>
        bytes === null
          ? this.#sql.exec("DELETE FROM meta WHERE k = ?", UNFINISHED)
          : writeMeta(this.#sql, UNFINISHED, bytes),
    });
    calls.checks.onInterrupted(() => this.#unfinished.keep([...this.#running.keys()]));
    this.#host = new MachineHost({
      machine: this.#scheduler,
      platform: { now },
      timers: this.#timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed: (error) => {
        console.log("a checker has stopped: this is a bug", error);
        state.abort("a checker has stopped: the log says why");
      },
    });
  }

  /** @param alarmAt the time for which the alarm is set. All earlier rounds have started. */
  static start(state: ObjectState, environment: Environment, place: CheckerPlace, alarmAt: number | null): Work {
    const work = new Work(state, environment, place, alarmAt);
    const unfinished = [...work.#unfinished.ids];
    for (const id of unfinished) if (work.#tasks.revisionOf(id) === null) work.#unfinished.ended(id);
    work.#dispatch(work.#tasks.restore(unfinished));
    return work;
  }

  /** Applies an order. The tasks in the reply have been persisted. */
  async take({ set, remove }: Omit<PlacedOrder, "place">): Promise<CheckerAnswer> {
    for (const { id, revision } of remove) this.#dispatch(this.#tasks.remove(id, revision));
    for (const task of set) this.#dispatch(this.#tasks.set(task));
    if (!this.#isRinging) await this.#setAlarm(null);
    return { tasks: this.#tasks.ages(Date.now(), this.#scheduler) };
  }

  /** Runs the checks that are due and reports changes. */
  async ring(alarmAt: number | null): Promise<void> {
    // A datacenter removed from DATACENTERS must stop incurring costs. Its next order restarts the rounds.
    if (this.#isRinging || !datacentersOf(this.#environment).includes(this.#place.datacenter)) return;
    this.#isRinging = true;
    let isTold = true;
    try {
      const earlyMs = (alarmAt ?? 0) - Date.now();
      if (earlyMs > 0 && earlyMs <= EARLY_MS) await new Promise((resolve) => setTimeout(resolve, earlyMs + 1));
      this.#calls.renew();
      this.#timers.wake();
      void this.#report();
      await this.#calls.untilQuiet(ALARM_MS_MAX);
      isTold = await this.#report();
    } finally {
      this.#isRinging = false;
      clearTimeout(this.#timer);
      this.#calls.checks.interrupt();
      // Unfinished checks continue in the next alarm.
      if (this.#calls.busy) await this.#setAlarm(Date.now() + (this.#calls.alarmInMs ?? 0));
      else await this.#setAlarm(isTold ? null : Date.now() + RETRY_MS);
    }
  }

  /** Sets the alarm for the next round, or for `at` if that is earlier. Clears it if there is no work. */
  async #setAlarm(at: number | null): Promise<void> {
    const { deadline } = this.#scheduler;
    const due = at === null || (deadline !== null && deadline < at) ? deadline : at;
    const { storage } = this.#state;
    if (due === null) {
      await storage.deleteAlarm();
      return;
    }
    const set = await storage.getAlarm();
    // Setting an alarm is billed as a written row, and one whose time has come cannot ring any sooner.
    if (set !== null && set <= Math.max(due, Date.now())) return;
    await storage.setAlarm(Math.max(Math.ceil(due), Date.now() + 1));
  }

  #wakeAt(at: number | null): void {
    clearTimeout(this.#timer);
    if (at !== null && this.#isRinging)
      this.#timer = setTimeout(() => this.#timers.wake(), Math.max(0, at - Date.now()));
  }

  #dispatch(inputs: readonly CheckInput[]): void {
    for (const input of inputs) this.#host.dispatch(input);
  }

  #run({ id, run, spec, isSlow }: CheckEffect & { type: "run" }): void {
    const controller = new AbortController();
    this.#running.set(id, controller);
    void this.#probes.run(id, spec, isSlow === true, controller.signal).then((outcome) => {
      if (outcome === null || controller.signal.aborted) return;
      this.#running.delete(id);
      this.#tasks.ran(id, Date.now(), outcome.output);
      this.#host.dispatch({ type: "result", id, run, ...outcome });
      this.#unfinished.ended(id);
    });
  }

  /** A `status` effect needs nothing here, because the `keep` that follows it has the status too. */
  #perform(effect: CheckEffect): void {
    if (effect.type === "run") this.#run(effect);
    else if (effect.type === "cancel") this.#cancel(effect.id);
    else if (effect.type === "keep" && this.#tasks.keep(effect.id, effect.kept)) void this.#report();
  }

  #cancel(id: string): void {
    this.#running.get(id)?.abort();
    this.#running.delete(id);
    this.#unfinished.ended(id);
  }

  /** Sends unreported results until none are left. Returns false if sending failed. */
  #report(): Promise<boolean> {
    this.#reporting ??= this.#sendReports().finally(() => (this.#reporting = null));
    return this.#reporting;
  }

  async #sendReports(): Promise<boolean> {
    for (;;) {
      // Batch the results that arrive in one turn of the event loop.
      await Promise.resolve();
      const reports = this.#tasks.unreported();
      if (reports.length === 0) return true;
      try {
        const { gone } = await sendReports(this.#environment.DATACENTER, this.#place, reports);
        for (const report of reports) {
          if (gone.includes(report.id)) this.#dispatch(this.#tasks.remove(report.id, report.revision));
          else this.#tasks.reported(report);
        }
      } catch (error) {
        console.log(`${checkerName(this.#place)}: failed to send reports, will retry`, error);
        return false;
      }
    }
  }
}
