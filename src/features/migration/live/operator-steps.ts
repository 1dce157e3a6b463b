// The steps of `proconsul migrate`: copy, front, switch, back and finish. They run on the leader, one at a time. Most
// begin with a "survey" of Consul's snapshot. A safety check that fails is an "obstacle", which the operator may
// override. DESIGN.md explains why the order within each step is safe.
import { inTime, unlessAborted } from "../../../host/unless-aborted.ts";
import { callAction } from "../../../rpc/forward/forward-request.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { MigrationCheck, MigrationPhase, MigrationStep } from "../../../types/migration.ts";
import { leftOutLines } from "../../../util/print-left-out.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { migrationRestoring } from "../actions.ts";
import { writeConsulSnapshotFile } from "../consul-snapshot.ts";
import { differenceText, INTENTIONS, type SettingDifference, usesMesh } from "../consul/compare-settings.ts";
import type { StepArgs } from "../agent-migration.ts";
import type { AclCopy } from "./acl-copy.ts";
import { copyAutopilot } from "./autopilot.ts";
import type { Relay } from "./relay-to-consul.ts";
import {
  difference,
  exported,
  liveAgents,
  lockedKeys,
  nodeNames,
  on,
  recordsOf,
  type RowsByTable,
  rowsOf,
  SERVER_SERVICE,
} from "./compare-rows.ts";
import {
  checkSettings,
  type CopyPlan,
  ignoreFlag,
  knownIndex,
  type Obstacle,
  planCopy,
  reasonsOf,
  refusal,
  some,
  type ConsulSurvey,
} from "./preflight.ts";
import { NO_MIGRATION, type Task } from "./leader-task.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out of what Consul should have" }>;

/** What a step needs from its server. */
export interface StepHost {
  readonly relay: Relay;
  readonly acls: AclCopy;
  isRestoring: boolean;
  survey(task: Task): Promise<ConsulSurvey>;
}

const ALLOWED_IN: Record<MigrationStep, readonly MigrationPhase[]> = {
  copy: ["none", "done", "copy", "front"],
  front: ["copy"],
  switch: ["front"],
  back: ["lead"],
  finish: ["copy", "front", "lead"],
};
const GOALS: Partial<Record<MigrationStep, MigrationPhase>> = {
  front: "front",
  switch: "lead",
  back: "front",
  finish: "done",
};
/** Records that Consul creates by itself. Proconsul creates its own, or needs none. */
const GENERATED = /^(?:Connect CA|virtual IP|bound-api-gateway)/;
const READ_BACK_RETRY_MS = 200;

/**
 * `switch` and `back` hold all writes while they move the data. This releases the writes if such a step has failed or
 * lost its leader. The source of truth stays where it was.
 */
export async function release(task: Task): Promise<void> {
  const { Phase } = task.record;
  if (Phase === "switching") await task.set({ Phase: "front" });
  if (Phase === "returning") await task.set({ Phase: "lead" });
}

/** Brings the copy up to date. */
export async function writeCopy(task: Task, acls: AclCopy, survey: ConsulSurvey, { writes }: CopyPlan): Promise<void> {
  const { index, aclVersion, rows } = survey;
  await acls.write(task, writes, index, aclVersion);
  await copyAutopilot(task, rows);
  const { ReturnIndex } = task.record;
  // A Consul that was rebuilt has lower indexes.
  await task.set({
    ConsulIndex: index,
    CopiedAtMs: task.agent.platform.wall(),
    ReturnIndex: index < ReturnIndex ? 0 : ReturnIndex,
  });
}

/** One run of a step. */
export class OperatorStep {
  obstacles: Obstacle[] = [];
  heldMs = 0;
  #settings: SettingDifference[] = [];
  /** How long the step's first snapshot took to arrive and to be read. */
  #surveyMs = 0;
  readonly #host: StepHost;
  readonly #task: Task;
  readonly #args: StepArgs;

  constructor(host: StepHost, task: Task, args: StepArgs) {
    this.#host = host;
    this.#task = task;
    this.#args = args;
  }

  /** Does nothing if the step's goal is already reached. */
  async run(): Promise<void> {
    const { step } = this.#args;
    const task = this.#task;
    await task.agent.server.reads.confirmed(() => release(task));
    const { Phase } = task.record;
    if (Phase === GOALS[step]) return;
    if (!ALLOWED_IN[step].includes(Phase)) throw refusal(`"${step}" needs the phase ${ALLOWED_IN[step].join(" or ")}`);
    if (step === "finish") return this.#finish();
    this.#settings = await checkSettings(task);
    const startedMs = task.agent.timers.now;
    const survey = await this.#host.survey(task);
    this.#surveyMs = task.agent.timers.now - startedMs;
    if (step === "copy") return Phase === "none" || Phase === "done" ? this.#start(survey) : this.#refresh(survey);
    return step === "front" ? this.#front(survey) : step === "switch" ? this.#switch(survey) : this.#back(survey);
  }

  /** False for a dry run. @throws OperationalError if there are obstacles that the operator has not overridden. */
  #mayProceed(obstacles: Obstacle[]): boolean {
    this.obstacles = obstacles;
    const { dryRun, force, ignore } = this.#args;
    if (dryRun) return false;
    const left = obstacles.filter(([check]) => !force && !ignore.includes(check));
    if (left.length === 0) return true;
    throw refusal(`${reasonsOf(left)}. Use ${ignoreFlag(obstacles)} to proceed anyway`);
  }

  async #start(survey: ConsulSurvey): Promise<void> {
    const task = this.#task;
    const { kv, sessions, queries, config, services, aclTokens } = await rowsOf(task.agent.server.state, task.pause);
    // A new datacenter has the anonymous token and one management token.
    const own = [kv, sessions, queries, config, services.filter(({ ID }) => ID !== SERVER_SERVICE), aclTokens.slice(2)];
    const hasData = own.some(({ length }) => length > 0);
    if (
      !this.#mayProceed(
        hasData ? [["own-data", "this datacenter has data of its own, which the copy would delete"]] : [],
      )
    )
      return;
    await task.set({ ...NO_MIGRATION, Phase: "copy" });
    await writeCopy(task, this.#host.acls, survey, await planCopy(task, survey));
  }

  async #refresh(survey: ConsulSurvey): Promise<void> {
    const plan = await planCopy(this.#task, survey);
    if (this.#mayProceed(plan.obstacles)) await writeCopy(this.#task, this.#host.acls, survey, plan);
  }

  async #front(survey: ConsulSurvey): Promise<void> {
    const task = this.#task;
    const plan = await planCopy(task, survey);
    if (!this.#mayProceed([...plan.obstacles, ...this.#nameClashes(survey), ...this.#meshSettings(survey)])) return;
    await writeCopy(task, this.#host.acls, survey, plan);
    await task.set({ Phase: "front" });
  }

  /** With other settings, intentions would stop working or would allow more. */
  #meshSettings({ state }: ConsulSurvey): Obstacle[] {
    if (!usesMesh(state.rows)) return [];
    const reasons = this.#settings.filter(({ Name }) => Name === INTENTIONS).map(differenceText);
    if (!this.#task.agent.config.connect.enabled)
      reasons.push("Consul has intentions or mesh services, but connect.enabled is false here");
    return reasons.map((reason) => ["settings", reason]);
  }

  #nameClashes({ rows }: ConsulSurvey): Obstacle[] {
    const agents = liveAgents(rows);
    const both = this.#task.agent.lan.pool.members.filter(
      ({ name, status }) => status === "alive" && agents.has(fold(name)),
    );
    return listed(
      "node-names",
      "Consul and Proconsul agents have the same node name",
      both.map(({ name }) => name),
    );
  }

  async #switch(first: ConsulSurvey): Promise<void> {
    const { agent, consul } = this.#task;
    const others = (await consul.get<string[]>("/v1/catalog/datacenters")).filter((name) => name !== agent.datacenter);
    const catchUp = async (task: Task, survey: ConsulSurvey): Promise<boolean> => {
      const plan = await planCopy(task, survey);
      const mayProceed = this.#mayProceed([
        ...plan.obstacles,
        ...this.#meshSettings(survey),
        ...listed(
          "machines",
          "these machines still run a Consul agent",
          survey.unmoved.map(({ Node }) => Node),
        ),
        ...listed(
          "records",
          "these records cannot be copied",
          leftOutLines(survey.state.leftOut.filter(({ What }) => !GENERATED.test(What))),
        ),
        ...listed("datacenters", "these datacenters would keep using the old servers", others),
      ]);
      if (mayProceed) await writeCopy(task, this.#host.acls, survey, plan);
      return mayProceed;
    };
    // Most of the difference is written before the hold.
    if (!(await catchUp(this.#task, first))) return;
    await this.#holding(async (task) => {
      await this.#host.relay.drain();
      await task.set({ Phase: "switching" });
      const last = await this.#host.survey(task);
      await catchUp(task, last);
      await task.set({ Phase: "lead", Locks: lockedKeys(last.rows) });
    });
  }

  async #back(base: ConsulSurvey): Promise<void> {
    const { server, platform } = this.#task.agent;
    const obstacles = [
      ...strayObstacles(base.erasedByBack),
      ...this.#nameClashes(base),
      ...(await this.#earlierRestore()),
    ];
    const prepare = async ({ pause }: Task): Promise<Return | null> => {
      this.#checkToken();
      const index = Math.max(server.state.lastIndex, base.index) + 1;
      const rows = exported(await rowsOf(server.state, pause), base.rows);
      const view = { index, records: () => recordsOf(rows) };
      const { file, leftOut } = await writeConsulSnapshotFile(view, {
        wallMs: platform.wall(),
        base: base.state,
        pause,
      });
      const lost = listed("records", "this Consul cannot hold some records", leftOutLines(leftOut));
      return this.#mayProceed([...obstacles, ...lost]) ? { index, rows, file, isComplete: lost.length === 0 } : null;
    };
    if ((await prepare(this.#task)) === null) return;
    await this.#holding(async (task) => {
      await task.set({ Phase: "returning", ConsulIndex: knownIndex(task.record, base.index) });
      const { state } = server;
      const sent = (await prepare(task)) as Return;
      await this.#restore(task, sent);
      await this.#readBack(task, sent);
      if (server.state !== state) throw refusal("a snapshot was restored meanwhile");
      await task.set({ Phase: "front", ConsulIndex: sent.index, CopiedAtMs: platform.wall(), Restorer: "", Locks: [] });
    });
  }

  /** The restore replaces Consul's tokens with the store's. */
  #checkToken(): void {
    const { server, config } = this.#task.agent;
    if (config.acl.enabled && server.state.aclTokenBySecret(config.migration?.token ?? "").value === null)
      throw refusal("migration.consul_token was deleted here: create a management token with that secret");
  }

  /**
   * A server may still be sending the snapshot of an earlier `back`. Consul cannot refuse that one, and it would undo
   * all writes since this step. So this asks that server whether it has stopped.
   */
  async #earlierRestore(): Promise<Obstacle[]> {
    const { agent, record } = this.#task;
    if (record.Restorer === "") return [];
    const peer = agent.server.raft.configuration.servers.find(({ id }) => id === record.Restorer);
    let isRestoring: boolean | null = null;
    if (record.Restorer === agent.config.nodeId) ({ isRestoring } = this.#host);
    else if (peer !== undefined) {
      const target = { client: agent.network.client, peer, leaderOnly: false, holdMs: 0 };
      isRestoring = await callAction(target, newRequest(migrationRestoring, null, askedBy(""))).catch(
        // A refused connection means that the process has ended.
        (error: unknown) => (error instanceof OperationalError && error.isRefused ? false : null),
      );
    }
    const name = agent.server.group.nameOf(record.Restorer) || record.Restorer;
    if (isRestoring === true)
      throw refusal(`server ${name} is still sending an earlier snapshot to Consul: wait for it`);
    return isRestoring === false
      ? []
      : [
          [
            "earlier-restore",
            `server ${name} may still send an earlier snapshot to Consul: make sure that it is stopped`,
          ],
        ];
  }

  async #restore(task: Task, { index, rows, file }: Return): Promise<void> {
    task.signal.throwIfAborted();
    this.#host.isRestoring = true;
    try {
      const Locks = [...new Set([...task.record.Locks, ...lockedKeys(rows)])];
      await task.set({ Restorer: task.agent.config.nodeId, ReturnIndex: index, Locks });
      await task.consul.restore(file);
    } finally {
      this.#host.isRestoring = false;
    }
  }

  async #readBack(task: Task, sent: Return): Promise<void> {
    // Consul's leader is briefly unavailable after a restore.
    const found = await this.#host.survey(task).catch(async () => {
      await task.sleep(READ_BACK_RETRY_MS);
      return this.#host.survey(task);
    });
    if (found.index < sent.index) throw refusal("Consul did not restore the snapshot");
    const wrong = await notRestored(sent, found.rows, task.pause);
    if (wrong.length > 0) throw refusal(`Consul's state differs after the restore: ${some(wrong)}`);
  }

  async #finish(): Promise<void> {
    const task = this.#task;
    const obstacles: Obstacle[] =
      task.record.Phase === "lead"
        ? await this.#host.survey(task).then(
            ({ strayWrites }) => strayObstacles(strayWrites),
            (error: unknown): Obstacle[] => [["stray-writes", reasonOf(error)]],
          )
        : [["last-copy", "Consul is still the source of truth, so all writes since the last copy would be lost"]];
    if (this.#mayProceed(obstacles)) await task.set({ Phase: "done", Locks: [] });
  }

  /** Runs the part of a step that holds writes. They are released in time, whatever happens. */
  async #holding(work: (task: Task) => Promise<void>): Promise<void> {
    const task = this.#task;
    const { timers } = task.agent;
    const startedMs = timers.now;
    task.signal.throwIfAborted();
    try {
      await inTime(timers, this.#args.holdMs, task.signal, (signal) => unlessAborted(work(task.until(signal)), signal));
    } catch (error) {
      // If this fails, `releaseAfterStep` tries again. It also fails if the step's last entry came first.
      await release(task).catch(() => {});
      if (task.record.Phase === GOALS[this.#args.step]) return;
      if (timers.now - startedMs < this.#args.holdMs) throw error;
      // The way back moves a snapshot twice.
      const isSlow = 2 * this.#surveyMs > this.#args.holdMs;
      const cause = isSlow ? `. One snapshot from Consul takes ${Math.round(this.#surveyMs / 1000)} s` : "";
      throw refusal(`writes were held for longer than -timeout allows${cause}`);
    } finally {
      this.#host.relay.resume();
      this.heldMs = Math.round(timers.now - startedMs);
    }
  }
}

/** A snapshot for Consul. */
interface Return {
  readonly index: number;
  readonly rows: RowsByTable;
  readonly file: Uint8Array;
  readonly isComplete: boolean;
}

/** Keys must be equal, and other rows present. What Consul has done since the restore does not count. */
async function notRestored(
  { index, rows, isComplete }: Return,
  found: RowsByTable,
  pause: Task["pause"],
): Promise<string[]> {
  const changed = new Set([
    ...found.kv.flatMap(({ Key, ModifyIndex }) => (ModifyIndex > index ? [Key] : [])),
    ...found.tombstones.flatMap((deleted) => (deleted.index > index ? [deleted.key] : [])),
  ]);
  // Consul's leader removes the nodes of agents that have left, with everything on them.
  const nodes = nodeNames(found.nodes);
  const expected = {
    ...rows,
    nodes: [],
    checks: [],
    kv: rows.kv.filter(({ ExpiresAtMs }) => ExpiresAtMs === undefined),
    services: on(rows.services, nodes),
    sessions: on(rows.sessions, nodes),
  };
  const changes = await difference(expected, found, pause);
  const present = new Set(changes.flatMap(([table, key, row]) => (row === null ? [] : [`${table} ${key}`])));
  return changes
    .filter(([table, key]) => (table === "kv" ? !changed.has(key) : isComplete && !present.has(`${table} ${key}`)))
    .map(([table, key]) => `${table} ${key}`);
}

const listed = (check: MigrationCheck, what: string, names: readonly string[]): Obstacle[] =>
  names.length === 0 ? [] : [[check, `${what}: ${some(names)}`]];

const strayObstacles = (strayWrites: readonly string[]): Obstacle[] =>
  listed("stray-writes", "these writes went to Consul after the switch and would be lost", strayWrites);
