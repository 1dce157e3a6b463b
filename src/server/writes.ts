// Turns commands into entries of the log: it runs the endpoint's `prepare`, checks the result and proposes it.
import type { Rights } from "../acl/rights.ts";
import { encodeForLog } from "../codec/value-encoder.ts";
import type { AclView } from "../endpoint/acl/server-view.ts";
import type { PrepareContext } from "../endpoint/endpoint.ts";
import type { ForPrimary } from "../endpoint/federation.ts";
import { soon } from "../host/inline-or-in-turns.ts";
import { turnsOf } from "../host/long-work-turns.ts";
import type { ConfigurationChange } from "../raft/types.ts";
import { notLeader, READ_ONLY } from "../rpc/errors.ts";
import type { CommandRequest } from "../rpc/request.ts";
import type { CatalogDeregister } from "../state/commands/catalog.ts";
import { checkCommand } from "../state/commands/form.ts";
import type { Author, CommandResult } from "../state/command.ts";
import { FENCED } from "../state/commands/source-of-truth-fence.ts";
import { OperationalError } from "../types/error.ts";
import { andThen } from "../util/and-then.ts";
import { uuid } from "../util/bytes.ts";
import type { Sample } from "../util/metric-instruments.ts";
import { type AccessHold, changesAccess } from "./acl/access-hold.ts";
import type { AppliedStore, OwnWrite } from "./applied-store.ts";
import { CommitWatchdog, type WatchdogHost } from "./consensus/commit-watchdog.ts";
import type { Consensus } from "./consensus/consensus.ts";
import { PendingWrite } from "./consensus/pending-write.ts";
import { refused } from "./consensus/proposal-errors.ts";
import type { ServerFederation } from "./federation/primary-and-replicators.ts";
import type { RaftMembers } from "./group/operator-raft.ts";
import type { KeyRefusals } from "./leader/key-refusals.ts";
import type { LeaderDuties } from "./leader/leader-duties.ts";
import type { MemoryGuard } from "./memory-guard.ts";
import type { Reads } from "./reads/reads.ts";
import { emptyNode } from "./remove-node-in-steps.ts";
import type { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";
import type { LoggedCommand } from "./snapshots/restore-through-log.ts";
import type { SnapshotTaker } from "./snapshots/snapshot-taker.ts";

/** The server that writes. */
export interface WritesHost
  extends WatchdogHost, Pick<ServerOptions, "platform" | "timers" | "nodeName" | "datacenter" | "sessionTtlMinMs"> {
  readonly store: AppliedStore;
  readonly group: RaftMembers;
  readonly federation: ServerFederation;
  readonly acl: AclView;
  readonly accessHold: AccessHold;
  readonly duties: LeaderDuties;
  readonly reads: Pick<Reads, "confirmed">;
  readonly keyRefusals: KeyRefusals;
  readonly memory: MemoryGuard | null;
  readonly snapshots: Pick<SnapshotTaker, "paced">;
  readonly instruments: ServerInstruments;
  consensus(): Consensus;
}

const NOTHING = new Uint8Array(0);

const isNodeRemoval = (command: LoggedCommand): command is LoggedCommand & CatalogDeregister =>
  command.type === "catalog.deregister" && command.serviceId === "" && command.checkId === "";

/** The writes of one server. Nothing here checks permissions: requests arrive through `request-dispatch.ts`. */
export class Writes {
  /** Refuses every write. */
  isReadOnly = false;
  readonly #host: WritesHost;
  readonly #watchdog: CommitWatchdog;
  readonly #context: PrepareContext;
  /** The wide commands whose results are within their limits. */
  readonly #checked = new WeakSet<object>();

  constructor(host: WritesHost) {
    this.#host = host;
    this.#watchdog = new CommitWatchdog(host);
    this.#context = prepareContext(host);
  }

  /** False while every write of a client would be refused. */
  get isOpen(): boolean {
    return !this.isReadOnly && !this.#watchdog.isStalled;
  }

  /**
   * Like `run`, for a token. A large result is checked in turns before the command, and built in turns after it.
   * @param again repeats the request, because the leader or the rights may have changed during the check.
   */
  runFor<A, R>(request: CommandRequest<A, R>, rights: Rights, again: () => R | Promise<R>): R | Promise<R> {
    const { endpoint, args, token, write } = request;
    const { wide, name } = endpoint;
    if (wide?.applies(args) !== true) return this.run(request, rights.accessorId);
    const { state } = this.#host.store;
    const turns = turnsOf(this.#host.timers);
    // The duplicate of an applied write must not be reported as refused.
    const isPassed = this.#checked.has(request) || (write !== null && state.resultOf(write) !== undefined);
    const check = isPassed ? null : wide.check(state, args, rights);
    if (check === null)
      return andThen(this.run(request, rights.accessorId), (result) =>
        soon(turns, wide.complete(result, rights), { token, name }),
      );
    this.#checked.add(request);
    return turns.runIn(turns.reads, check, check, { token, name }).then(again);
  }

  /** Runs a command on the leader. */
  run<A, R>(
    request: Pick<CommandRequest<A, R>, "endpoint" | "args" | "write" | "token" | "source">,
    accessor = "",
  ): R | Promise<R> {
    const { endpoint, args, token, write, source } = request;
    const { platform, instruments, federation, store, nodeName } = this.#host;
    const sample = instruments.commands.get(endpoint.name) ?? null;
    const startedMs = platform.now();
    if (endpoint.isForPrimary === true) federation.admit(args as ForPrimary);
    const by: Author | undefined =
      store.recorder?.isOn === true
        ? [accessor, source?.remoteAddress ?? "", source?.agentName ?? nodeName]
        : undefined;
    const prepared = endpoint.prepare(this.#context, args, { token, write, by, accessor });
    if ("answer" in prepared) {
      sample?.add(platform.now() - startedMs);
      return prepared.answer;
    }
    if (prepared.command.type === "coordinate.update" && this.#host.duties.coordinates.takes(prepared.command, source))
      return prepared.reply({ ok: true, value: true });
    const command = write === null ? prepared.command : { ...prepared.command, once: write };
    const propose = (): R | Promise<R> =>
      andThen(this.proposeForClient(command, by, startedMs, sample), prepared.reply);
    return prepared.around?.(propose) ?? propose();
  }

  /** Runs a command on any server. @throws OperationalError `not-leader` unless its endpoint allows that. */
  answer<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const { endpoint, args } = request;
    // Some commands act without a log entry, such as renewing a session. Only a confirmed leader may run those.
    if (endpoint.allowsStale !== true) throw notLeader();
    const prepared = endpoint.prepare(this.#context, args, request);
    if ("answer" in prepared) return prepared.answer;
    throw notLeader();
  }

  /** Like `propose`, but it fails if the log has stalled. The leader's own writes go on waiting. */
  proposeForClient(
    command: LoggedCommand,
    by?: Author,
    startedMs?: number,
    sample?: Sample | null,
  ): CommandResult | Promise<CommandResult> {
    this.#watchdog.admit();
    return this.#watchdog.watch(this.propose(command, by, startedMs, sample));
  }

  /** @param sample records the time from `startedMs` until the command is applied. */
  propose(
    command: LoggedCommand,
    by?: Author,
    startedMs: number = this.#host.platform.now(),
    sample: Sample | null = null,
  ): CommandResult | Promise<CommandResult> {
    const { store, memory, timers } = this.#host;
    if (memory !== null && isNodeRemoval(command) && store.state.held!.isOverfull)
      return emptyNode(store.state, command.node, timers, (step) => this.#propose(step, by, startedMs, null)).then(() =>
        this.#propose(command, by, startedMs, sample),
      );
    if (!changesAccess(command.type)) return this.#propose(command, by, startedMs, sample);
    return this.#host.accessHold.admit(() => this.#propose(command, by, startedMs, sample));
  }

  #propose(
    command: LoggedCommand,
    by: Author | undefined,
    startedMs: number,
    sample: Sample | null,
  ): CommandResult | Promise<CommandResult> {
    const { store, instruments, consensus } = this.#host;
    const { state } = store;
    if (this.isReadOnly) throw new OperationalError("permission-denied", READ_ONLY);
    // Parts of the command may have come from another agent or datacenter.
    if (command.type !== "server.restore") checkCommand(command, state.formatVersion);
    else if (state.isFrozen && (command.data.length > 0 || command.isLast)) throw refused(FENCED);
    if (command.type !== "server.restore") this.#host.memory?.admit(command);
    const logged = this.#stamped(command, by);
    const data = encodeForLog(logged);
    const pending: OwnWrite = new PendingWrite(data, logged, startedMs, sample);
    instruments.proposals.add(1);
    consensus().propose(pending);
    return this.#host.snapshots.paced(data.length, pending.outcome());
  }

  #stamped(command: LoggedCommand, by: Author | undefined): LoggedCommand {
    const atMs = this.#host.platform.wall();
    return Object.assign({}, command, by === undefined ? { atMs } : { atMs, by });
  }

  /** Proposes a change to the servers of the group. */
  changeGroup(change: ConfigurationChange): CommandResult | Promise<CommandResult> {
    const pending = new PendingWrite<LoggedCommand, CommandResult>(NOTHING, null, this.#host.platform.now(), null);
    this.#host.consensus().change(change, pending);
    return pending.outcome();
  }
}

function prepareContext(host: WritesHost): PrepareContext {
  const { store, platform, duties, reads, datacenter, group, federation, sessionTtlMinMs } = host;
  return {
    get state() {
      return store.state;
    },
    get wallMs() {
      return platform.wall();
    },
    newId: () => uuid(platform.random(16)),
    lockDelayed: (key) => duties.isLockDelayed(key),
    renewSession: (session) => duties.sessions.renew(session),
    confirmed: (answer) => reads.confirmed(() => answer),
    renewHeartbeat: (node, checkId) => duties.renewHeartbeat(node, checkId),
    keyRefused: () => host.keyRefusals.add(),
    datacenter,
    group,
    federation,
    acl: host.acl,
    sessionTtlMinMs,
  };
}
