// The leader's background work in a migration. It refreshes the store's copy of Consul's data, and reports "stray"
// writes, which clients sent to Consul after the switch. It also releases writes that are still held because a `switch`
// or `back` has failed or lost its leader.
//
// Each round takes a "survey": Consul's snapshot, with what it shows about the migration.
import { ChangeSignal } from "../../../rpc/servers/change-signal.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { AclCopy } from "./acl-copy.ts";
import { CALL_TIMEOUT_MS, indexOf } from "./consul-api.ts";
import type { ConsulMembers } from "./register-members.ts";
import { release, writeCopy } from "./operator-steps.ts";
import {
  checkSettings,
  ignoreFlag,
  planCopy,
  reasonsOf,
  refusal,
  some,
  type ConsulSurvey,
  takeSurvey,
} from "./preflight.ts";
import type { Task } from "./leader-task.ts";
import { SerialWork, within } from "./waiting.ts";

/** The shortest pause between two snapshots. */
const REST_MIN_MS = 250;
const RETRY_MS = 5000;
const WATCH_MS = 60_000;

/** The part of a survey that the status shows. */
export type Findings = Pick<ConsulSurvey, "unmoved" | "leftOut" | "strayWrites">;

/** Lives for one term of a leader. */
export class MigrationLeader {
  readonly task: Task;
  readonly acls: AclCopy;
  /** Null unless the phase is `front` or `lead`. */
  members: ConsulMembers | null = null;
  findings: Findings = { unmoved: [], leftOut: [], strayWrites: [] };
  surveyedAtMs: number = -Infinity;
  /** Why the last round failed, or "". */
  error = "";
  readonly #wake: ChangeSignal;
  readonly #serial = new SerialWork();
  /** Callers that wait for the next round. */
  #waiting: (() => void)[] = [];

  constructor(task: Task) {
    this.task = task;
    this.acls = new AclCopy(task);
    this.#wake = new ChangeSignal(task.agent.timers);
    task.signal.addEventListener("abort", () => this.#wake.tell());
    void this.#run();
  }

  /** Runs work after all earlier work has ended. Whoever writes the record or a snapshot's rows goes through here. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#serial.take(work);
  }

  /** Releases the writes that are held in this task's phase, unless the running step does so first. */
  async releaseAfterStep(task: Task): Promise<void> {
    while (!task.signal.aborted) {
      await this.alone(() => release(task)).catch(() => {});
      await task.sleep(REST_MIN_MS);
    }
  }

  /** Asks for a round. Resolves when one that started after this call has ended. */
  refresh(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#wake.tell();
    });
  }

  /** Brings the copy's ACLs up to date. If Consul's API does not serve for that, a whole round does it. */
  refreshAcls(): Promise<void> {
    return this.acls.update().catch((error: unknown) => {
      this.task.agent.log.debug("failed to read Consul's ACLs, so its snapshot is read", { error });
      return this.refresh();
    });
  }

  /** Calls `changed` whenever the index of a blocking query changes, until the task ends. */
  async watch(task: Task, path: string, restMs: number, changed: () => Promise<void>): Promise<void> {
    for (let index = 0; !task.signal.aborted;) {
      const call = { method: "GET", target: `${path}?index=${index}&wait=${WATCH_MS}ms` };
      const next = await task.consul.send(call, WATCH_MS + CALL_TIMEOUT_MS).then(indexOf, () => 0);
      const startedMs = task.agent.timers.now;
      if (next > 0 && next !== index) await within(task.agent.timers, RETRY_MS, changed());
      // Resting as long as the work took limits the load on Consul.
      await task.sleep(next === 0 ? RETRY_MS : index === 0 ? 0 : Math.max(restMs, task.agent.timers.now - startedMs));
      index = next || index;
    }
  }

  /** Reads Consul's snapshot, and notes what it shows. */
  async survey(task: Task): Promise<ConsulSurvey> {
    const survey = await takeSurvey(task, this.acls.version, this.members?.settled() ?? (() => new Set()));
    const { unmoved, leftOut, strayWrites } = survey;
    const reported = new Set(this.findings.strayWrites);
    const news = strayWrites.filter((write) => !reported.has(write));
    if (news.length > 0)
      task.agent.log.warn("a client still writes to the old Consul: point it to Proconsul", { writes: some(news) });
    this.findings = { unmoved, leftOut, strayWrites };
    this.surveyedAtMs = task.agent.timers.now;
    return survey;
  }

  async #run(): Promise<void> {
    const { task } = this;
    const { timers, config, log } = task.agent;
    const intervalMs = config.migration?.copyIntervalMs ?? WATCH_MS;
    for (let failures = 0; !task.signal.aborted;) {
      let startedMs = 0;
      let served = [] as (() => void)[];
      try {
        await this.alone(() => {
          startedMs = timers.now;
          served = this.#waiting.splice(0);
          return this.#round();
        });
        this.error = "";
        failures = 0;
      } catch (error) {
        if (!task.signal.aborted && this.error !== reasonOf(error)) log.warn("failed to follow Consul", { error });
        this.error = reasonOf(error);
        failures += 1;
      }
      for (const resolve of served) resolve();
      // Resting as long as the round took limits the load on Consul.
      await task.sleep(Math.max(REST_MIN_MS, this.error === "" ? timers.now - startedMs : 0));
      if (this.#waiting.length === 0 && !task.signal.aborted)
        await this.#wake.untilChange(this.error === "" ? intervalMs : backoffMs(failures, REST_MIN_MS, intervalMs));
    }
  }

  async #round(): Promise<void> {
    const { task } = this;
    await release(task);
    const { Phase } = task.record;
    if (Phase === "none" || Phase === "done") return;
    await checkSettings(task);
    const survey = await this.survey(task);
    if (Phase === "lead") return;
    const plan = await planCopy(task, survey);
    if (plan.obstacles.length === 0) return writeCopy(task, this.acls, survey, plan);
    // A token that was revoked must stop working even while the copy waits for the operator.
    if (survey.index >= task.record.ConsulIndex)
      await this.acls.write(
        task,
        plan.writes.filter(([table]) => table.startsWith("acl")),
        survey.index,
        survey.aclVersion,
      );
    throw refusal(
      `The copy has stopped: ${reasonsOf(plan.obstacles)}. If that is intended, run "proconsul migrate copy ${ignoreFlag(plan.obstacles)}"`,
    );
  }
}
