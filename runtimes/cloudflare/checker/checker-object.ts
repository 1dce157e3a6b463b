// A Durable Object that runs about 200 of a datacenter's checks from one region. Its alarm starts each round
// (src/check/checker-rounds.ts). Changed results are sent to the datacenter object until it acknowledges them. The
// checker can sleep between rounds, because its tasks and their state are stored in SQLite.
import { probe, type ProbeMeans } from "../../../src/agent/local/check-probe.ts";
import type { CheckerAnswer, CheckerTask } from "../../../src/check/checker-orders.ts";
import {
  type KeptResult,
  CheckRounds,
  type RoundsEffect,
  type RoundsInput,
} from "../../../src/check/checker-rounds.ts";
import { MachineHost } from "../../../src/host/machine-host.ts";
import { Timers } from "../../../src/host/timers.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { fnv1a64 } from "../../../src/util/fnv.ts";
import { type CheckerPlace, checkerName, type PlacedOrder, sendReports } from "./checker-protocol.ts";
import { startedByAlarm } from "../failed-start.ts";
import type { ObjectState, SqlStorage } from "../object-state.ts";
import { probes } from "./probes.ts";
import { createCheckerTables, readMeta, writeMeta } from "../storage/schema.ts";
import { datacentersOf, type Environment } from "../worker-variables.ts";

/** An object may have six connections open. One is reserved for reports. */
const RUNS_MAX = 5;
/** Checks start up to this long after a multiple of their interval. Each checker has its own offset. */
const PHASE_MS = 1000n;
/** Time limit for one alarm. Cloudflare kills the handler after 15 minutes. */
const ALARM_MS_MAX = 5 * 60_000;
/** Delay before failed reports are resent. */
const RETRY_MS = 5000;
const PLACE = "place";
/** Meta key for the scheduled start of the next round. All earlier rounds have run. */
const NEXT = "next";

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
    return Response.json(await this.#started(place)?.take(order));
  }

  /** Runs the round that is due. */
  async alarm(): Promise<void> {
    const work = await startedByAlarm(this.#state, () => this.#started(null));
    await work?.ring();
  }

  /** The first order permanently sets the checker's datacenter, region and shard. Returns null until it arrives. */
  #started(asked: CheckerPlace | null): Work | null {
    if (this.#work !== null) return this.#work;
    const { sql } = this.#state.storage;
    createCheckerTables(sql);
    const before = readMeta(sql, PLACE);
    if (before === undefined && asked !== null) writeMeta(sql, PLACE, JSON.stringify(asked));
    const place = before === undefined ? asked : (JSON.parse(before as string) as CheckerPlace);
    if (place !== null) this.#work = Work.start(this.#state, this.#environment, place);
    return this.#work;
  }
}

/** The in-memory state of one instance of the object. */
class Work {
  readonly #state: ObjectState;
  readonly #environment: Environment;
  readonly #sql: SqlStorage;
  readonly #place: CheckerPlace;
  readonly #rounds: CheckRounds;
  readonly #timers: Timers;
  readonly #host: MachineHost<RoundsInput, RoundsEffect>;
  readonly #running = new Map<string, AbortController>();
  readonly #means: ProbeMeans;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** True while the alarm handler runs. Timers fire only then. */
  #isRinging = false;
  /** This alarm has reached Cloudflare's subrequest limit. The remaining checks wait for the next alarm. */
  #isSpent = false;
  #postponed: (RoundsEffect & { type: "run" })[] = [];
  /** How many checks this alarm has run. */
  #ran = 0;
  #reporting: Promise<boolean> | null = null;
  /** Called when a check has ended or a report was sent. */
  #progress: () => void = () => {};

  private constructor(state: ObjectState, environment: Environment, place: CheckerPlace) {
    this.#state = state;
    this.#environment = environment;
    this.#sql = state.storage.sql;
    this.#place = place;
    this.#rounds = new CheckRounds({
      runsMax: RUNS_MAX,
      phaseMs: Number(fnv1a64(utf8(checkerName(place))) % PHASE_MS),
    });
    const now = (): number => Date.now();
    this.#timers = new Timers({ now, wakeAt: (at) => this.#wakeAt(at) });
    const send = (request: Request): Promise<Response> => fetch(request);
    const spent = (): void => void (this.#isSpent = true);
    this.#means = { platform: { fetch: send, ...probes(send, spent) }, timers: this.#timers };
    this.#host = new MachineHost({
      machine: this.#rounds,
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

  static start(state: ObjectState, environment: Environment, place: CheckerPlace): Work {
    const { sql } = state.storage;
    const work = new Work(state, environment, place);
    const nextAt = (readMeta(sql, NEXT) as number | undefined) ?? Date.now();
    for (const [id, revision, spec, kept] of sql.exec("SELECT id, revision, spec, kept FROM task").raw()) {
      const task = { id, revision, spec: JSON.parse(spec as string) as unknown } as CheckerTask;
      const result = kept === null ? null : (JSON.parse(kept as string) as KeptResult);
      work.#host.dispatch({ type: "set", task, kept: result, nextAt });
    }
    return work;
  }

  /** Applies an order. The tasks in the reply have been persisted. */
  async take({ set, remove }: Omit<PlacedOrder, "place">): Promise<CheckerAnswer> {
    for (const { id, revision } of remove) {
      const has = this.#rounds.revisionOf(id);
      if (has !== null && has <= revision) this.#remove(id);
    }
    for (const task of set) {
      const { id, revision, spec } = task;
      if ((this.#rounds.revisionOf(id) ?? 0) >= revision) continue;
      const row = [id, revision, JSON.stringify(spec)];
      this.#sql.exec("INSERT OR REPLACE INTO task (id, revision, spec, kept, told) VALUES (?, ?, ?, NULL, 1)", ...row);
      this.#host.dispatch({ type: "set", task });
    }
    if (!this.#isRinging) await this.#setAlarm(null);
    return { tasks: [...this.#rounds.ages(Date.now())] };
  }

  /** Runs the checks that are due and reports changes. */
  async ring(): Promise<void> {
    // A datacenter removed from DATACENTERS must stop incurring costs. Its next order restarts the rounds.
    if (this.#isRinging || !datacentersOf(this.#environment).includes(this.#place.datacenter)) return;
    this.#isRinging = true;
    this.#isSpent = false;
    this.#ran = 0;
    let isTold = true;
    try {
      const endAt = Date.now() + ALARM_MS_MAX;
      for (const run of this.#postponed.splice(0)) this.#run(run);
      this.#timers.wake();
      void this.#report();
      while ((this.#isWorking || this.#reporting !== null) && Date.now() < endAt)
        await new Promise<void>((resolve) => {
          this.#progress = resolve;
        });
      isTold = await this.#report();
    } finally {
      this.#isRinging = false;
      clearTimeout(this.#timer);
      // Unfinished and postponed checks continue in the next alarm.
      if (this.#rounds.isBusy) await this.#setAlarm(Date.now());
      else await this.#setAlarm(isTold ? null : Date.now() + RETRY_MS);
    }
  }

  /** Sets the alarm for the next round, or for `at` if that is earlier. Clears it if there is no work. */
  async #setAlarm(at: number | null): Promise<void> {
    const { deadline } = this.#rounds;
    const due = at === null || (deadline !== null && deadline < at) ? deadline : at;
    const { storage } = this.#state;
    if (due === null) {
      await storage.deleteAlarm();
      return;
    }
    const set = await storage.getAlarm();
    if (set !== null && set <= due) return;
    writeMeta(this.#sql, NEXT, Math.ceil(due));
    await storage.setAlarm(Math.max(Math.ceil(due), Date.now() + 1));
  }

  #wakeAt(at: number | null): void {
    clearTimeout(this.#timer);
    if (at !== null && this.#isRinging)
      this.#timer = setTimeout(() => this.#timers.wake(), Math.max(0, at - Date.now()));
  }

  /** Whether checks are running or can still start in this alarm. */
  get #isWorking(): boolean {
    return this.#isSpent ? this.#running.size > 0 : this.#rounds.isBusy;
  }

  #run(effect: RoundsEffect & { type: "run" }): void {
    if (this.#isSpent) return void this.#postponed.push(effect);
    const { id, run, spec } = effect;
    const controller = new AbortController();
    this.#running.set(id, controller);
    void probe(spec, this.#means, controller.signal).then(({ status, output, bypass }) => {
      if (!controller.signal.aborted) {
        this.#running.delete(id);
        // If no check could run at all, another alarm would not help. The check's output reports the limit.
        if (this.#isSpent && status === "critical" && this.#ran > 0) this.#postponed.push(effect);
        else {
          this.#ran += 1;
          this.#host.dispatch({ type: "result", id, run, status, output, bypass });
        }
      }
      this.#progress();
    });
  }

  #perform(effect: RoundsEffect): void {
    const { id } = effect;
    switch (effect.type) {
      case "run":
        this.#run(effect);
        break;
      case "cancel":
        this.#running.get(id)?.abort();
        this.#running.delete(id);
        this.#postponed = this.#postponed.filter((run) => run.id !== id);
        break;
      default: {
        const kept = JSON.stringify(effect.kept);
        const told = effect.isNews ? ", told = 0" : "";
        this.#sql.exec(`UPDATE task SET kept = ?${told} WHERE id = ?`, kept, id);
        if (effect.isNews) void this.#report();
      }
    }
  }

  #remove(id: string): void {
    this.#host.dispatch({ type: "remove", id });
    this.#sql.exec("DELETE FROM task WHERE id = ?", id);
  }

  /** Sends unreported results until none are left. Returns false if sending failed. */
  #report(): Promise<boolean> {
    this.#reporting ??= this.#sendReports().finally(() => {
      this.#reporting = null;
      this.#progress();
    });
    return this.#reporting;
  }

  async #sendReports(): Promise<boolean> {
    for (;;) {
      // Batch the results that arrive in one turn of the event loop.
      await Promise.resolve();
      const rows = [...this.#sql.exec("SELECT id, revision, kept FROM task WHERE told = 0").raw()];
      if (rows.length === 0) return true;
      const reports = rows.map(([id, revision, kept]) => {
        const { status, output } = JSON.parse(kept as string) as KeptResult;
        return { id: id as string, revision: revision as number, status, output };
      });
      try {
        const { gone } = await sendReports(this.#environment.DATACENTER, this.#place, reports);
        for (const { id, revision, status } of reports) {
          if (this.#rounds.revisionOf(id) !== revision) continue;
          if (gone.includes(id)) this.#remove(id);
          // The status may have changed again during the call.
          else if (this.#rounds.resultOf(id)?.status === status)
            this.#sql.exec("UPDATE task SET told = 1 WHERE id = ?", id);
        }
      } catch (error) {
        console.log(`${checkerName(this.#place)}: failed to send reports, will retry`, error);
        return false;
      }
    }
  }
}
