// A checker's tasks: the checks that the datacenter has given it, with their last results, stored in the table `task`.
//
// The checker runs them with the agent's own scheduler. But an agent shows every output, and a checker reports only
// changes of status, since each written row is billed. So the scheduler here drops all outputs, and asks to keep a
// check only when its status, its counts or its slowness change. This file adds the output that explains the status.
import type { CheckerAnswer, CheckerReport, CheckerTask } from "../../../src/check/checker-orders.ts";
import type { KeptCheck } from "../../../src/check/kept-check.ts";
import type { Waking } from "../../../src/check/round-clock.ts";
import { type CheckInput, CheckScheduler } from "../../../src/check/scheduler.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import { Random } from "../../../src/util/random.ts";
import type { SqlStorage } from "../object-state.ts";

/** The column `kept`, as JSON. Every release reads and writes this form. */
type StoredResult = Pick<KeptCheck, "successes" | "failures" | "status" | "output"> & {
  readonly isSlow?: boolean;
  /** When the run that this is from ended. */
  readonly ranAt?: number;
};

interface Task {
  readonly revision: number;
  readonly spec: CheckSpec;
  /** Null before the first result of this revision. */
  result: StoredResult | null;
  /** Null until a run has ended since the checker woke. */
  lastRun: { readonly endedAt: number; readonly output: string } | null;
}

/** Creates the scheduler of a checker. One that runs in rounds draws no random numbers. */
export const checkerScheduler = (waking: Waking): CheckScheduler =>
  new CheckScheduler({ random: new Random(0), updateIntervalMs: 0, waking, discardsOutput: true });

/** The tasks of one checker. The methods that change them return the inputs that tell the scheduler. */
export class TaskTable {
  readonly #sql: SqlStorage;
  readonly #tasks = new Map<string, Task>();

  /** Reads the stored tasks. */
  constructor(sql: SqlStorage) {
    this.#sql = sql;
    for (const [id, revision, spec, kept] of sql.exec("SELECT id, revision, spec, kept FROM task").raw())
      this.#tasks.set(id as string, {
        revision: revision as number,
        spec: JSON.parse(spec as string) as CheckSpec,
        result: kept === null ? null : (JSON.parse(kept as string) as StoredResult),
        lastRun: null,
      });
  }

  /** Returns a check's revision, or null if the check is unknown. */
  revisionOf(id: string): number | null {
    return this.#tasks.get(id)?.revision ?? null;
  }

  /**
   * Gives the stored tasks to a new scheduler. A check that has a result waits for its round.
   * @param unfinished the checks whose runs the sleep has cut off. They run at once, and before any other.
   */
  restore(unfinished: readonly string[]): CheckInput[] {
    const due = new Set(unfinished);
    return [...new Set([...due, ...this.#tasks.keys()])].flatMap((id) => {
      const task = this.#tasks.get(id);
      return task === undefined ? [] : addition(id, task, due.has(id));
    });
  }

  /** Stores a task, unless this revision or a later one is there. It starts afresh, even if its spec is the same. */
  set({ id, revision, spec }: CheckerTask): CheckInput[] {
    if ((this.revisionOf(id) ?? 0) >= revision) return [];
    const row = [id, revision, JSON.stringify(spec)];
    this.#sql.exec("INSERT OR REPLACE INTO task (id, revision, spec, kept, told) VALUES (?, ?, ?, NULL, 1)", ...row);
    const task = { revision, spec, result: null, lastRun: null };
    this.#tasks.set(id, task);
    return [{ type: "remove", id }, addition(id, task, true)];
  }

  /** Deletes a task, unless it has a later revision than this. */
  remove(id: string, revision: number): CheckInput[] {
    if ((this.revisionOf(id) ?? Infinity) > revision) return [];
    this.#sql.exec("DELETE FROM task WHERE id = ?", id);
    this.#tasks.delete(id);
    return [{ type: "remove", id }];
  }

  /** Notes the end of a run. Call it just before the scheduler gets the result. */
  ran(id: string, endedAt: number, output: string): void {
    const task = this.#tasks.get(id);
    if (task !== undefined) task.lastRun = { endedAt, output };
  }

  /** Carries out the scheduler's `keep`. Returns true if there is news to report: a first result, or a new status. */
  keep(id: string, { successes, failures, status, isSlow }: KeptCheck): boolean {
    const task = this.#tasks.get(id);
    // The scheduler also asks to keep a check that was just added, whose row is there already.
    if (!task?.lastRun) return false;
    const { result: before, lastRun } = task;
    const isNews = before?.status !== status;
    const output = isNews ? lastRun.output : before.output;
    task.result = { successes, failures, status, output, isSlow, ranAt: lastRun.endedAt };
    this.#sql.exec(
      `UPDATE task SET kept = ?${isNews ? ", told = 0" : ""} WHERE id = ?`,
      JSON.stringify(task.result),
      id,
    );
    return isNews;
  }

  /** The news that the datacenter has not confirmed. */
  unreported(): CheckerReport[] {
    return [...this.#sql.exec("SELECT id, revision, kept FROM task WHERE told = 0").raw()].map(
      ([id, revision, kept]) => {
        const { status, output } = JSON.parse(kept as string) as StoredResult;
        return { id: id as string, revision: revision as number, status, output };
      },
    );
  }

  /** Records that the datacenter has a report, unless the task or its status has changed while that was on its way. */
  reported({ id, revision, status }: CheckerReport): void {
    const task = this.#tasks.get(id);
    if (task?.revision === revision && task.result?.status === status)
      this.#sql.exec("UPDATE task SET told = 1 WHERE id = ?", id);
  }

  /** Every task, and how long ago it ran. Steady results are not stored, so after a sleep that is its last round. */
  ages(now: number, scheduler: CheckScheduler): CheckerAnswer["tasks"] {
    return Array.from(this.#tasks, ([id, { revision, spec, result, lastRun }]) => {
      const at = lastRun?.endedAt ?? (result === null ? null : scheduler.previousRound(now, spec.intervalMs));
      return { id, revision, agoMs: at === null ? null : Math.max(0, now - at) };
    });
  }
}

/** The check has no service here, because deregistering one is up to the datacenter. */
function addition(id: string, { spec, result }: Task, isDue: boolean): CheckInput {
  const kept = result === null ? undefined : keptCheckOf(spec, result);
  return { type: "add", id, serviceId: "", spec, status: result?.status ?? "critical", output: "", kept, isDue };
}

const keptCheckOf = ({ kind }: CheckSpec, { isSlow = false, ranAt = 0, ...result }: StoredResult): KeptCheck => ({
  ...result,
  kind,
  isSlow,
  ranAt,
  // Without a time, the scheduler would take the next failure for the first, and ask to keep it.
  criticalSince: result.status === "critical" ? ranAt : null,
  output: "",
  pushed: "",
  expiresAt: null,
  deferredUntil: null,
  outputPaidAt: null,
  reasonPaidAt: null,
});
