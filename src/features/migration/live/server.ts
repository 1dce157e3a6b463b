// Connects the parts of a migration on a server, and starts and stops them as the leader and the phase change.
import type { Agent } from "../../../agent/agent.ts";
import { isServer } from "../../../agent/pool/member-tags.ts";
import { malformedCall, notLeader } from "../../../rpc/errors.ts";
import { isFrozen } from "../../../state/commands/source-of-truth-fence.ts";
import { MIGRATION_TOPIC } from "../../../state/tables/migration.ts";
import { OperationalError } from "../../../types/error.ts";
import {
  type Migration,
  MIGRATION_STEPS,
  type MigrationOutcome,
  type MigrationStatus,
} from "../../../types/migration.ts";
import {
  type ConsulCall,
  type ConsulReply,
  HOLD_MAX_MS,
  type MigrationServer,
  type StepArgs,
} from "../agent-migration.ts";
import { ACL_KINDS, type AclCopy } from "./acl-copy.ts";
import { ConsulLink, type ConsulTransport } from "./consul-api.ts";
import { handOverIfCutOff } from "./hand-over.ts";
import { MigrationLeader } from "./leader-background.ts";
import { ConsulMembers } from "./register-members.ts";
import { Relay } from "./relay-to-consul.ts";
import { OperatorStep, type StepHost } from "./operator-steps.ts";
import type { ConsulSurvey } from "./preflight.ts";
import { recordOf, Task } from "./leader-task.ts";
import { within } from "./waiting.ts";

/** How long a request waits for the copy to catch up. */
const REFRESH_MS = 5000;
/** The status reads a new snapshot if the last one is older than this. */
const STATUS_AGE_MS = 2000;
/** After failed writes, the least time between two checks of whether this server still reaches Consul. */
const PROBE_REST_MS = 5000;
/** The least pause between two blocking queries for one of Consul's lists of ACL records. */
const ACL_REST_MS = 100;
/** The same for the queries that watch for "stray" writes, which clients still send to Consul after the switch. */
const STRAY_REST_MS = 30_000;
const STRAY_WRITES_SHOWN = 1000;
/** The blocking queries that notice stray writes. A missing key reports the index of Consul's last write to any key. */
const STRAY_WATCHES = ["/v1/kv/proconsul/migration/missing", "/v1/catalog/nodes"];

/** The migration on one server. */
export class ServerMigration implements MigrationServer, StepHost {
  readonly relay: Relay;
  isRestoring = false;
  readonly #agent: Agent;
  readonly #link: ConsulLink;
  #record: Migration;
  #leader: MigrationLeader | null = null;
  #term = new AbortController();
  #epoch = new AbortController();
  #isStopped = false;
  #runningSteps = 0;
  #probedAtMs = -Infinity;

  constructor(agent: Agent, transport: ConsulTransport | null) {
    const { server } = agent;
    this.#agent = agent;
    this.#link = new ConsulLink(agent, transport);
    this.relay = new Relay(agent, this.#link);
    this.#record = recordOf(agent);
    server.onChange(() => this.#leaderChanged());
    // Deferred, because the server is in the middle of applying an entry.
    server.watches.onTouch([MIGRATION_TOPIC], () => void Promise.resolve().then(() => this.#recordChanged()));
    this.#leaderChanged();
  }

  stop(): void {
    this.#isStopped = true;
    this.#leaderChanged();
    this.#link.stop();
  }

  read(call: ConsulCall, token: string): Promise<ConsulReply | null> {
    return this.relay.read(call, token);
  }

  async write(call: ConsulCall, token: string): Promise<ConsulReply | null> {
    try {
      return await this.#write(call, token);
    } catch (error) {
      const { timers, log } = this.#agent;
      if (this.#record.Phase === "front" && timers.now - this.#probedAtMs > PROBE_REST_MS) {
        this.#probedAtMs = timers.now;
        handOverIfCutOff(this.#agent, this.#link).catch((cause: unknown) =>
          log.warn("failed to transfer leadership", { error: cause }),
        );
      }
      throw error;
    }
  }

  async #write(call: ConsulCall, token: string): Promise<ConsulReply | null> {
    const node = call?.node;
    if (
      typeof node === "string" &&
      this.#record.Phase === "front" &&
      (await this.#leader?.members?.untilReady(node)) !== true
    )
      return null;
    if (call?.method === "GET") return this.relay.read(call, token);
    const reply = await this.relay.write(call, token);
    // The agents' own routes check tokens against the copy, and a client may use a new token there at once.
    if (reply?.status === 200 && /^\/v1\/acl\/(?:token|policy|role|log|auth-method)/.test(call.target))
      await within(this.#agent.timers, REFRESH_MS, this.#leader?.refreshAcls() ?? Promise.resolve());
    return reply;
  }

  async status(refreshes = true): Promise<MigrationStatus> {
    const { server, timers } = this.#agent;
    const isOld = this.#isActive && timers.now - this.#leading.surveyedAtMs > STATUS_AGE_MS;
    // A refresh would wait for the end of a step.
    if (refreshes && isOld && this.#runningSteps === 0) await this.#refresh();
    return server.reads.confirmed(() => this.#status(this.#leading));
  }

  async step(args: StepArgs): Promise<MigrationOutcome> {
    if (!MIGRATION_STEPS.includes(args?.step) || !(args.holdMs > 0 && args.holdMs <= HOLD_MAX_MS))
      throw malformedCall();
    if (!Array.isArray(args.ignore)) throw malformedCall();
    const leader = this.#leading;
    const step = new OperatorStep(this, leader.task, args);
    this.#runningSteps++;
    try {
      await leader.alone(() => step.run());
    } catch (error) {
      throw stepError(error, leader.task);
    } finally {
      this.#runningSteps--;
    }
    if (!args.dryRun) leader.error = "";
    const keys = this.#agent.server.state.kvList("").value;
    const Locks = keys.filter(({ Session }) => Session !== undefined).length;
    const Checks = step.obstacles.map(([check]) => check);
    const Obstacles = step.obstacles.map(([, reason]) => reason);
    return { ...this.#status(leader), Obstacles, Checks, Keys: keys.length, Locks, HeldMs: step.heldMs };
  }

  survey(task: Task): Promise<ConsulSurvey> {
    return this.#leading.survey(task);
  }

  get acls(): AclCopy {
    return this.#leading.acls;
  }

  get #leading(): MigrationLeader {
    if (this.#leader === null) throw notLeader();
    return this.#leader;
  }

  get #isActive(): boolean {
    return this.#record.Phase !== "none" && this.#record.Phase !== "done";
  }

  async #refresh(): Promise<void> {
    if (this.#leader !== null) await within(this.#agent.timers, REFRESH_MS, this.#leader.refresh());
  }

  #status({ findings, error, members }: MigrationLeader): MigrationStatus {
    const { platform, lan } = this.#agent;
    const { Phase, Epoch, ConsulIndex, CopiedAtMs } = recordOf(this.#agent);
    const Transfer = this.#link.transfer;
    return {
      Phase,
      Epoch,
      ConsulIndex,
      CopyAgeMs: CopiedAtMs === 0 ? null : Math.max(0, Math.round(platform.wall() - CopiedAtMs)),
      Errors: [...new Set([error, members?.error ?? "", ...(members?.removals() ?? [])])].filter(
        (reason) => reason !== "",
      ),
      Moved: lan.pool.members.filter(({ status, tags }) => status === "alive" && !isServer(tags)).length,
      Unmoved: findings.unmoved,
      StrayWrites: findings.strayWrites.slice(0, STRAY_WRITES_SHOWN),
      LeftOut: findings.leftOut,
      ...(Transfer && { Transfer }),
    };
  }

  #leaderChanged(): void {
    const leads = this.#agent.server.leading && !this.#isStopped;
    if (leads === (this.#leader !== null)) return;
    this.#term.abort();
    this.#term = new AbortController();
    this.#leader = leads ? new MigrationLeader(new Task(this.#agent, this.#link, this.#term.signal)) : null;
    this.relay.phaseChanged();
    this.#startEpoch();
  }

  #recordChanged(): void {
    const { log, serverRole, local } = this.#agent;
    const before = this.#record;
    const record = (this.#record = recordOf(this.#agent));
    if (record.Epoch === before.Epoch || this.#isStopped) return;
    log.info("the migration from Consul has entered a new phase", { phase: record.Phase, epoch: record.Epoch });
    if (this.#leader !== null && !isFrozen(record)) serverRole.unfrozen();
    this.#startEpoch();
    this.relay.phaseChanged();
    local.serverUp();
  }

  #startEpoch(): void {
    this.#epoch.abort();
    this.#epoch = new AbortController();
    const leader = this.#leader;
    if (leader === null) return;
    const task = leader.task.until(this.#epoch.signal);
    const { Phase } = task.record;
    if (Phase === "switching" || Phase === "returning") void leader.releaseAfterStep(task);
    leader.members = Phase === "front" || Phase === "lead" ? new ConsulMembers(task) : null;
    if (Phase === "lead")
      for (const path of STRAY_WATCHES) void leader.watch(task, path, STRAY_REST_MS, () => leader.refresh());
    if ((Phase === "copy" || Phase === "front") && this.#agent.gate.isOn)
      for (const { list } of ACL_KINDS)
        void leader.watch(task, `/v1/acl/${list}`, ACL_REST_MS, () => leader.refreshAcls());
  }
}

/** The error of a failed step. It never has a code for which the request would be retried, and the step repeated. */
function stepError(error: unknown, { signal, record }: Task): unknown {
  if (signal.aborted)
    return new OperationalError(
      "outcome-unknown",
      'the leader changed: run the step again, or see "proconsul migrate status"',
    );
  if (!(error instanceof OperationalError)) return error;
  return new OperationalError(
    error.code === "conflict" ? "conflict" : "refused",
    `${error.message}. The phase is ${record.Phase}.`,
  );
}
