// A server: the log, the store that it feeds, and the parts that follow them. See DESIGN.md.
import type { Timers } from "../host/timers.ts";
import { findServer } from "../raft/configuration.ts";
import type { Raft } from "../raft/raft.ts";
import type { Configuration, SnapshotPoint } from "../raft/types.ts";
import type { LocalServer } from "../rpc/route/route-dependencies.ts";
import { noLeader } from "../rpc/errors.ts";
import type { Gate } from "../rpc/acl-gate.ts";
import type { Peer } from "../rpc/wire/peer-calls.ts";
import type { CommandValue } from "../state/command.ts";
import type { StateStore } from "../state/store.ts";
import { StoreWaiters } from "../state/topic-waiters.ts";
import type { OperationalError } from "../types/error.ts";
import { Random, seedOf } from "../util/random.ts";
import { AccessHold } from "./acl/access-hold.ts";
import { AclDuties } from "./acl/initialize-and-reap-tokens.ts";
import { AclRequests } from "./acl/acl-requests.ts";
import { mayRevoke } from "./acl/pending-revocations.ts";
import type { Allocate } from "../util/byte-pool.ts";
import { AppliedStore } from "./applied-store.ts";
import type { Consensus } from "./consensus/consensus.ts";
import { valueOf } from "./consensus/proposal-errors.ts";
import type { DiskWrites } from "./consensus/disk-writes.ts";
import { RaftMetrics } from "./consensus/raft-metrics.ts";
import { RaftTransport } from "./consensus/raft-transport.ts";
import { ServerFederation } from "./federation/primary-and-replicators.ts";
import { RaftMembers } from "./group/operator-raft.ts";
import { KeyRefusals } from "./leader/key-refusals.ts";
import { LeaderDuties } from "./leader/leader-duties.ts";
import { ServerLeadership } from "./leadership.ts";
import { MemoryGuard } from "./memory-guard.ts";
import { openLog } from "./open-log.ts";
import type { ServerPart } from "./server-part.ts";
import { QueryInvalidation } from "./reads/invalidate-and-wake.ts";
import { ReadCache } from "./reads/read-cache.ts";
import { Reads } from "./reads/reads.ts";
import { ServerRequests } from "./request-dispatch.ts";
import { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";
import { type LoggedCommand, RestoreWriter } from "./snapshots/restore-through-log.ts";
import { encodeSnapshot } from "./snapshots/snapshot-store.ts";
import { SnapshotTaker } from "./snapshots/snapshot-taker.ts";
import { Writes } from "./writes.ts";

const SHARED_ANSWERS_MAX = 16_384;

/** One server of a datacenter. */
export class Server implements LocalServer {
  readonly timers: Timers;
  readonly random: Random;
  readonly gate: Gate;
  readonly instruments: ServerInstruments;
  readonly watches: StoreWaiters = new StoreWaiters();
  readonly cache: ReadCache;
  readonly store: AppliedStore;
  readonly group: RaftMembers;
  readonly federation: ServerFederation;
  readonly acl: AclRequests;
  readonly aclDuties: AclDuties;
  readonly accessHold: AccessHold = new AccessHold();
  readonly duties: LeaderDuties;
  readonly keyRefusals: KeyRefusals;
  readonly requests: ServerRequests;
  readonly reads: Reads;
  readonly writes: Writes;
  /** Null unless the platform has tables and a memory budget. */
  readonly memory: MemoryGuard | null;
  readonly restores: RestoreWriter = new RestoreWriter(this, () => this.store.stored);
  /** Everything that follows the log, the store or the leadership. */
  readonly parts: readonly ServerPart[];
  readonly #options: ServerOptions;
  readonly #raftMetrics: RaftMetrics;
  readonly #leadership: ServerLeadership;
  readonly #answers: QueryInvalidation;
  readonly #transport: RaftTransport;
  readonly #snapshots: SnapshotTaker;
  #consensus: Consensus | null = null;

  constructor(options: ServerOptions) {
    const { platform, timers, meter } = options;
    const { electionTimeoutMs } = options.timings;
    const now = (): number => platform.now();
    const consensus = (): Consensus => this.#running;
    const addressOf = (id: string): string | null => this.addressOf(id);
    const parts: ServerPart[] = (this.parts = []);
    this.#options = options;
    this.timers = timers;
    this.gate = options.gate;
    this.cache = new ReadCache(this.watches, SHARED_ANSWERS_MAX, platform);
    this.#answers = new QueryInvalidation(this);
    this.random = new Random(seedOf(platform.random(4)));
    const instruments = (this.instruments = new ServerInstruments(meter, now));
    const metrics = (this.#raftMetrics = new RaftMetrics(meter, now, () => this.#consensus?.raft ?? null));
    this.requests = new ServerRequests(this, options);
    // Each part declares which of these it needs. None may use `server` in its constructor.
    const host = { ...options, server: this, parts, instruments, consensus, addressOf, electionTimeoutMs };
    this.#leadership = new ServerLeadership(host);
    const store = (this.store = new AppliedStore({ ...host, otherDone: () => this.#leadership.establish() }));
    const group = (this.group = new RaftMembers({ ...host, failed: (error) => this.#fail(error) }));
    const federation = (this.federation = new ServerFederation({ ...host, random: this.random }));
    const acl = (this.acl = new AclRequests(host));
    const duties = (this.duties = new LeaderDuties(host));
    this.aclDuties = new AclDuties(host);
    const snapshots = new SnapshotTaker({ ...host, store, taken: (point) => this.#transport.snapshotTaken(point) });
    this.#snapshots = snapshots;
    this.#transport = new RaftTransport({
      ...host,
      metrics,
      consensus: () => this.#consensus,
      address: addressOf,
      committed: (logIndex) => store.leaderCommitted(logIndex),
      guard: (from) => group.recovery.guard(from),
      snapshots,
    });
    this.reads = new Reads({ ...host, blocking: this.#answers.blocking });
    const memory = (this.memory = MemoryGuard.of(host));
    if (memory !== null) this.add(memory);
    const keyRefusals = (this.keyRefusals = new KeyRefusals(host));
    const { accessHold, reads } = this;
    this.writes = new Writes({
      ...host,
      memory,
      store,
      group,
      federation,
      acl,
      duties,
      reads,
      accessHold,
      keyRefusals,
      snapshots,
    });
    for (const part of [this.#transport, duties, this.aclDuties, group, federation, snapshots]) this.add(part);
    // Readers come last, so that they wake to a server whose other parts know of the change.
    for (const part of [this.#answers, this.reads]) this.add(part);
  }

  /** Adds a part, before the server starts. */
  add(part: ServerPart): void {
    (this.parts as ServerPart[]).push(part);
    part.serve?.(this.#options.dispatcher);
  }

  get state(): StateStore {
    return this.store.state;
  }

  /** The getters of the Raft machine. */
  get raft(): Omit<Raft, "step"> {
    return this.#running.raft;
  }

  /** How long the log's writes have taken lately. */
  get disk(): DiskWrites {
    return this.#raftMetrics.disk;
  }

  get appliedIndex(): number {
    return this.store.appliedIndex;
  }

  /** True if an entry that is not applied yet may take rights away. It reads all such entries. */
  mayRevoke(): boolean {
    return mayRevoke(this.raft, this.appliedIndex);
  }

  get leading(): boolean {
    return this.#leadership.isLeading;
  }

  get leader(): string | null {
    return this.#leadership.leader;
  }

  /** Set while another cluster lists this server as its own. It then refuses all requests but stale reads. */
  get fence(): OperationalError | null {
    return this.#leadership.fence;
  }

  set fence(why: OperationalError | null) {
    this.#leadership.setFence(why);
  }

  /** Null if this server leads, or if the leader or its address is unknown. */
  get leaderPeer(): Peer | null {
    const id = this.leader;
    if (id === null || id === this.#options.id) return null;
    const address = this.addressOf(id);
    return address === null ? null : { id, address };
  }

  get readable(): boolean {
    return this.leading && this.#running.raft.canReadLocally(this.#options.platform.now());
  }

  get alone(): boolean {
    return this.#consensus !== null && this.#running.raft.configuration.servers.length === 1;
  }

  /** True if a request that runs here now is linearizable. */
  get sure(): boolean {
    return this.leading && (this.alone || this.readable);
  }

  /** False if nothing is stored here and no group has made contact. */
  get hasRaftState(): boolean {
    return this.#consensus?.hasRaftState ?? false;
  }

  /** True once the stored data is loaded. */
  get isOpen(): boolean {
    return this.#consensus !== null;
  }

  /** How many blocking queries are waiting. */
  get blocked(): number {
    return this.#answers.blocking.waiting;
  }

  /** Answers the blocking queries now. */
  releaseQueries(): void {
    this.#answers.blocking.release();
  }

  /** Null if the server is unknown, or was dropped by a quorum recovery. */
  addressOf(id: string): string | null {
    if (this.group.recovery.isDropped(id)) return null;
    const configured = findServer(this.#running.raft.configuration, id)?.address;
    return this.#options.address(id) ?? configured ?? this.#transport.callerAddress(id);
  }

  /** Calls `listener` whenever the leader may have changed. Returns a function that cancels this. */
  onChange(listener: () => void): () => void {
    return this.#leadership.changes.onChange(listener);
  }

  untilChange(timeoutMs: number): Promise<void> {
    return this.#leadership.changes.untilChange(timeoutMs);
  }

  /** Proposes one of the server's own commands. @throws OperationalError if it is refused or lost. */
  async write(command: LoggedCommand, reason?: string): Promise<CommandValue> {
    return valueOf(await this.writes.propose(command, reason));
  }

  /** The store as a snapshot file. `chunks` yields the same bytes each time. */
  snapshot(): { point: SnapshotPoint; chunks(room?: Allocate): AsyncGenerator<Uint8Array> } {
    const point = this.#running.pointAt(this.appliedIndex);
    return { point, chunks: encodeSnapshot.bind(null, this.timers, point, this.state.snapshot()) };
  }

  /** Loads the log and the snapshot, and joins the group. @throws OperationalError if the stored data is damaged. */
  async start(): Promise<void> {
    await this.group.recovery.load();
    this.#consensus = await openLog({
      ...this.#options,
      server: this,
      metrics: this.#raftMetrics,
      transport: this.#transport,
      snapshots: this.#snapshots,
      leadership: this.#leadership,
      failed: (error) => this.#fail(error),
    });
    this.#consensus.start(this.hasRaftState ? null : this.#options.bootstrap(), this.store.isResumable);
    for (const part of this.parts) part.started?.();
  }

  /** Starts a single server without stored data that answers from `store`, and has none of a leader's duties. */
  async startReadOnly(store: StateStore): Promise<void> {
    this.writes.isReadOnly = true;
    store.liftFence();
    await this.start();
    this.store.install(store, this.#running.pointAt(this.appliedIndex));
  }

  /** Gives a new group its first configuration, which must be the same on all its servers. Ignored if there is data. */
  bootstrap(configuration: Configuration): void {
    this.#running.bootstrap(configuration);
  }

  /** Ends all work in progress. The log stays as it is. */
  stop(): void {
    for (const part of this.parts) part.stop?.();
    this.#leadership.stop();
    this.#consensus?.stop();
  }

  #fail(error: unknown): void {
    this.stop();
    this.#options.failed(error);
  }

  get #running(): Consensus {
    if (this.#consensus === null) throw noLeader();
    return this.#consensus;
  }
}
