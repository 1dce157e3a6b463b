// A server: connects the log, the store, reads, writes and the leader's duties. The agent reaches them all through this
// class. See DESIGN.md.
import type { Timers } from "../host/timers.ts";
import { findServer } from "../raft/configuration.ts";
import type { Raft } from "../raft/raft.ts";
import type { Configuration, SnapshotPoint } from "../raft/types.ts";
import type { Answer, SharedRead } from "../rpc/answer.ts";
import type { Authority } from "../rpc/authority.ts";
import { noLeader } from "../rpc/errors.ts";
import type { Gate } from "../rpc/gate.ts";
import type { Peer, PeerDoor } from "../rpc/peer-door.ts";
import type { CommandRequest, QueryRequest } from "../rpc/request.ts";
import type { CommandValue } from "../state/command.ts";
import { JOURNAL_TOPICS } from "../state/journal.ts";
import { isFrozen } from "../state/migration.ts";
import type { StateStore } from "../state/store.ts";
import type { RowChange } from "../state/table-descriptor.ts";
import { Watches } from "../state/watch.ts";
import type { Migration } from "../types/migration.ts";
import { assert } from "../util/assert.ts";
import { Random, seedOf } from "../util/random.ts";
import { AclDuties } from "./acl/acl-duties.ts";
import { AclRequests } from "./acl/acl-requests.ts";
import { AppliedStore, type OwnWrite } from "./applied-store.ts";
import { Consensus } from "./consensus/consensus.ts";
import { operatorLog } from "./consensus/operator-log.ts";
import { valueOf } from "./consensus/proposal-errors.ts";
import { RaftMetrics } from "./consensus/raft-metrics.ts";
import { RaftTransport } from "./consensus/raft-transport.ts";
import { Federation } from "./federation/federation.ts";
import { careSettings, healthThresholds } from "./group/autopilot-settings.ts";
import { RaftMembers } from "./group/raft-members.ts";
import type { Journal } from "./journal/journal.ts";
import { ServerHistory } from "./journal/server-history.ts";
import { LeaderDuties } from "./leader/leader-duties.ts";
import { ServerLeadership } from "./leadership.ts";
import { checkFence } from "./migration-fence.ts";
import { Blocking, type BlockingHost } from "./reads/blocking.ts";
import { QueryMetrics } from "./reads/query-metrics.ts";
import { ReadCache } from "./reads/read-cache.ts";
import { Reads } from "./reads/reads.ts";
import { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";
import { type LoggedCommand, RestoreWriter } from "./snapshots/restore-through-log.ts";
import { encodeSnapshot } from "./snapshots/snapshot-store.ts";
import { SnapshotTaker } from "./snapshots/snapshot-taker.ts";
import { Writes } from "./writes.ts";

const SHARED_ANSWERS_MAX = 16_384;

/** One server of a datacenter. */
export class Server implements Authority, BlockingHost {
  readonly timers: Timers;
  readonly random: Random;
  readonly gate: Gate;
  readonly watches: Watches = new Watches();
  readonly cache: ReadCache = new ReadCache(this.watches, SHARED_ANSWERS_MAX);
  readonly group: RaftMembers;
  readonly federation: Federation;
  readonly aclDuties: AclDuties;
  readonly journal: Journal;
  readonly reads: Reads;
  readonly writes: Writes;
  readonly restores: RestoreWriter = new RestoreWriter(this, () => this.#store.stored);
  /** Told of each applied entry, and when another store replaces the current one. */
  logObserver: { applied(logIndex: number): void; replaced(): void } | null = null;
  readonly #options: ServerOptions;
  readonly #instruments: ServerInstruments;
  readonly #raftMetrics: RaftMetrics;
  readonly #queryMetrics: QueryMetrics;
  readonly #store: AppliedStore;
  readonly #leadership: ServerLeadership;
  readonly #blocking: Blocking = new Blocking(this);
  readonly #acl: AclRequests;
  readonly #duties: LeaderDuties;
  readonly #transport: RaftTransport;
  readonly #snapshots: SnapshotTaker;
  readonly #history: ServerHistory;
  #consensus: Consensus | null = null;
  #isStopping = false;

  constructor(options: ServerOptions) {
    const { platform, timers, client } = options;
    const { electionTimeoutMs } = options.timings;
    const consensus = (): Consensus => this.#running;
    this.#options = options;
    this.timers = timers;
    this.gate = options.gate;
    this.random = new Random(seedOf(platform.random(4)));
    const now = (): number => platform.now();
    this.#instruments = new ServerInstruments(options.meter, now);
    this.#raftMetrics = new RaftMetrics(options.meter, now, () => this.#consensus?.raft ?? null);
    this.#queryMetrics = new QueryMetrics(options.meter, now);
    this.#history = new ServerHistory(options, this);
    this.journal = this.#history.journal;
    this.#store = this.#makeStore();
    this.#leadership = this.#makeLeadership();
    this.group = this.#makeGroup();
    this.federation = new Federation({ ...options, server: this, random: this.random });
    this.#acl = new AclRequests({ ...options, server: this });
    this.aclDuties = new AclDuties({ ...options, server: this });
    this.#transport = this.#makeTransport();
    const blocking = this.#blocking;
    this.reads = new Reads({ server: this, timers, client, blocking, electionTimeoutMs, platform, consensus });
    this.#snapshots = this.#makeSnapshotTaker();
    this.#duties = this.#makeDuties();
    this.writes = new Writes({
      ...options,
      store: this.#store,
      group: this.group,
      federation: this.federation,
      acl: this.#acl,
      duties: this.#duties,
      instruments: this.#instruments,
      consensus,
    });
  }

  // -------------------------------------------------------------------------------------------------------- status

  get state(): StateStore {
    return this.#store.state;
  }

  /** The getters of the Raft machine. */
  get raft(): Omit<Raft, "step"> {
    return this.#running.raft;
  }

  get appliedIndex(): number {
    return this.#store.appliedIndex;
  }

  get leading(): boolean {
    return this.#leadership.isLeading;
  }

  get leader(): string | null {
    return this.#leadership.leader;
  }

  /** Null if this server leads, or if the leader or its address is unknown. */
  get leaderPeer(): Peer | null {
    const id = this.leader;
    if (id === null || id === this.#options.id) return null;
    const address = this.#addressOf(id);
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

  /** True if nothing is stored here and no group has made contact. */
  get isVirgin(): boolean {
    return this.#consensus?.isVirgin ?? true;
  }

  /** How many blocking queries are waiting. */
  get blocked(): number {
    return this.#blocking.waiting;
  }

  get sessionTimers(): number {
    return this.#duties.sessions.active;
  }

  /** The time until a session expires. Null if it has no TTL, or this server does not lead. */
  sessionLeftMs(id: string): number | null {
    return this.#duties.sessions.leftMs(id);
  }

  /** Calls `listener` whenever the leader may have changed. Returns a function that cancels this. */
  onChange(listener: () => void): () => void {
    return this.#leadership.changes.onChange(listener);
  }

  untilChange(timeoutMs: number): Promise<void> {
    return this.#leadership.changes.untilChange(timeoutMs);
  }

  // ------------------------------------------------------------------------------------------------------ requests

  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { settingUp } = this.aclDuties;
    if (settingUp !== null) return this.reads.after(settingUp, request, (rest) => this.query(rest));
    const ofPrimary = request.endpoint.acl === undefined ? null : this.#acl.query(request);
    if (ofPrimary !== null) return ofPrimary;
    this.#instruments.requests.add(1);
    this.#instruments.queries.add(1);
    if (request.read.at !== undefined || request.endpoint.search !== undefined)
      return this.#history.reads.query(request);
    const loading = this.gate.load(this.gate.effective(request, this.state));
    return loading === null ? this.#query(request) : this.reads.after(loading, request, (rest) => this.#query(rest));
  }

  #query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    return this.#queryMetrics.measure(request, this.reads);
  }

  reused(shared: SharedRead<unknown>): void {
    this.#instruments.requests.add(1);
    this.#instruments.queries.add(1);
    shared.countUse?.(0);
  }

  command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const { settingUp } = this.aclDuties;
    if (settingUp !== null) return settingUp.then(() => this.command(request));
    const ofPrimary = request.endpoint.acl === undefined ? null : this.#acl.command(request);
    if (ofPrimary !== null) return ofPrimary;
    return this.gate.load(request)?.then(() => this.#command(request)) ?? this.#command(request);
  }

  #command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const { gate, writes } = this;
    const { endpoint } = request;
    if (request.read.consistency === "stale") {
      checkFence(this.state, endpoint, false);
      return gate.run(request, this.state, () => writes.answer(request));
    }
    this.#instruments.requests.add(1);
    const run = (): R | Promise<R> => {
      checkFence(this.state, endpoint, endpoint.allowsStale !== true);
      return gate.run(request, this.state, (rights) => writes.runFor(request, rights, () => this.command(request)));
    };
    return this.sure ? run() : this.reads.confirmed(run);
  }

  /** Proposes one of the server's own commands. @throws OperationalError if it is refused or lost. */
  async write(command: LoggedCommand, reason?: string): Promise<CommandValue> {
    return valueOf(await this.writes.propose(command, reason));
  }

  /** The store as a snapshot file. `chunks` yields the same bytes each time. */
  backup(): { point: SnapshotPoint; chunks(): AsyncGenerator<Uint8Array> } {
    const point = this.#running.pointAt(this.appliedIndex);
    return { point, chunks: encodeSnapshot.bind(null, this.timers, point, this.state.snapshot()) };
  }

  /** Serves the calls of other servers. */
  serve(door: PeerDoor): void {
    this.#transport.serve(door);
    this.group.recovery.serve(door);
    this.group.stateCheck.serve(door);
    this.reads.serve(door);
    this.#history.serve(door);
  }

  // ------------------------------------------------------------------------------------------------ start and stop

  /** Loads the log and the snapshot, and joins the group. @throws OperationalError if the stored data is damaged. */
  async start(): Promise<void> {
    const { id, platform, timers, timings, trailingEntries, bootstrap } = this.#options;
    const transport = this.#transport;
    await this.group.recovery.load();
    const reports = operatorLog(this.#options, this.group, (other) => this.#addressOf(other));
    const startedMs = platform.now();
    const { loaded, snapshot } = await this.#store.load(reports.snapshotDamaged);
    this.#raftMetrics.lastRestoreMs = platform.now() - startedMs;
    this.#consensus = new Consensus(
      {
        platform,
        timers,
        metrics: this.#raftMetrics,
        apply: (entry, proposal) => this.#store.apply(entry, proposal as OwnWrite | null),
        roleChanged: (role, term, leader) => this.#leadership.roleChanged(role, term, transport.ledBy(leader)),
        configurationChanged: () => this.#groupChanged(),
        send: (to, message) => transport.send(to, message),
        sendSnapshot: (to, term) => transport.sendSnapshot(to, term),
        install: (point) => this.#install(point),
        snapshotRefused: (index) => transport.refused(index),
        ...reports,
        spaceWanted: () => this.journal.giveWay(),
        failed: (error) => this.#fail(error),
      },
      { id, seed: seedOf(platform.random(4)), loaded, snapshot, timings, limits: { trailingEntries } },
    );
    this.#consensus.start(bootstrap);
    this.group.changed();
    this.#snapshots.start();
    this.group.recovery.start();
  }

  /** Starts a single server without stored data that answers from `store`, and has none of a leader's duties. */
  async startReadOnly(store: StateStore): Promise<void> {
    this.writes.isReadOnly = true;
    // During a migration, reads would go to the live Consul.
    if (store.migration !== null) store.restored(store.lastIndex, { ...store.lasting(), migration: null });
    await this.start();
    this.#store.install(store, this.#running.pointAt(this.appliedIndex));
  }

  /** Gives a new group its first configuration, which must be the same on all its servers. Ignored if there is data. */
  bootstrap(configuration: Configuration): void {
    this.#running.bootstrap(configuration);
  }

  /** Ends all work in progress. The log stays as it is. */
  stop(): void {
    this.#isStopping = true;
    this.#end();
  }

  #fail(error: unknown): void {
    this.#end();
    this.#options.failed(error);
  }

  #end(): void {
    this.#snapshots.stop();
    this.#history.stop();
    this.group.stop();
    this.reads.stop();
    this.#blocking.release();
    this.#leadership.end();
    this.#transport.stop();
    this.#consensus?.stop();
  }

  // -------------------------------------------------------------------------------------------------------- wiring

  get #running(): Consensus {
    if (this.#consensus === null) throw noLeader();
    return this.#consensus;
  }

  #groupChanged(): void {
    this.#transport.changed();
    // The cached answers may rely on this server being alone.
    this.cache.clear();
    this.group.changed();
  }

  #migrationChanged({ before, after }: RowChange<Migration>): void {
    // Answers now come from elsewhere, or have other indexes.
    this.cache.clear();
    this.#blocking.replaced();
    if (!this.leading || isFrozen(before) === isFrozen(after)) return;
    this.#duties.restart();
    this.aclDuties.stop();
    this.aclDuties.start();
  }

  #addressOf(id: string): string | null {
    if (this.group.recovery.isDropped(id)) return null;
    const configured = findServer(this.#running.raft.configuration, id)?.address;
    return this.#options.address(id) ?? configured ?? this.#transport.callerAddress(id);
  }

  #install(point: SnapshotPoint): void {
    const store = this.#transport.take(point.index);
    if (point.index <= this.appliedIndex) return;
    assert(store !== null, `the snapshot of ${point.index} was not received`);
    this.#store.install(store, point);
    this.#options.log("info", "installed snapshot", { index: point.index });
  }

  #makeStore(): AppliedStore {
    return new AppliedStore({
      platform: this.#options.platform,
      instruments: this.#instruments,
      journal: this.journal,
      pointAt: (logIndex) => this.#running.pointAt(logIndex),
      changed: (changes, topics, index) => {
        if (changes[0]?.table === "migration") this.#migrationChanged(changes[0]);
        this.#duties.changed(changes);
        this.aclDuties.changed(changes);
        this.federation.changed(changes);
        this.watches.notify(topics, index);
        if (this.journal.mark.lastIndex === index) this.watches.notify(JOURNAL_TOPICS, index);
      },
      applied: (logIndex) => {
        this.group.stateCheck.note(logIndex, this.state.hash());
        this.logObserver?.applied(logIndex);
        this.reads.applied(logIndex);
      },
      commandDone: (bytes) => {
        this.#snapshots.applied(bytes);
        this.aclDuties.applied();
      },
      otherDone: () => this.#leadership.establish(),
      replaced: (logIndex) => {
        this.cache.clear();
        this.gate.storeReplaced();
        this.logObserver?.replaced();
        this.#blocking.replaced();
        this.watches.notifyAll();
        this.reads.applied(logIndex);
      },
      restored: () => {
        this.#duties.restart();
        if (this.leading) this.aclDuties.start();
        // The log now holds a whole store, so compact it.
        void this.#snapshots.take();
      },
    });
  }

  #makeLeadership(): ServerLeadership {
    return new ServerLeadership({
      ...this.#options,
      server: this,
      instruments: this.#instruments,
      gained: () => {
        this.reads.catchUp.check();
        if (this.writes.isReadOnly) return;
        this.#duties.start();
        this.aclDuties.start();
        this.group.led();
        this.federation.led();
      },
      lost: () => {
        this.group.stateCheck.stop();
        this.federation.stop();
        this.#duties.stop();
        this.aclDuties.stop();
        // Cached answers can be out of date as soon as another server leads.
        this.cache.clear();
        if (!this.#isStopping) this.#blocking.abandon();
      },
      leaderChanged: (isKnown) => this.reads.leaderChanged(isKnown),
    });
  }

  #makeGroup(): RaftMembers {
    const options = this.#options;
    return new RaftMembers({
      ...options,
      address: options.ownAddress,
      server: this,
      consensus: () => this.#running,
      addressOf: (id) => this.#addressOf(id),
      thresholds: () => healthThresholds(this.state, options.healthThresholds, options.timings.heartbeatMs),
      care: () => careSettings(this.state, options.care),
      change: async (change) => this.writes.changeGroup(change),
      failed: (error) => this.#fail(error),
    });
  }

  #makeTransport(): RaftTransport {
    const { platform, timers, client, timings, log } = this.#options;
    return new RaftTransport({
      platform,
      timers,
      client,
      log,
      metrics: this.#raftMetrics,
      electionTimeoutMs: timings.electionTimeoutMs,
      consensus: () => this.#consensus,
      address: (id) => this.#addressOf(id),
      committed: (logIndex) => this.#store.leaderCommitted(logIndex),
      guard: (from) => this.group.recovery.guard(from),
    });
  }

  #makeSnapshotTaker(): SnapshotTaker {
    const options = this.#options;
    return new SnapshotTaker({
      platform: options.platform,
      timers: options.timers,
      options,
      instruments: this.#instruments,
      grown: () => this.appliedIndex - this.raft.snapshotIndex,
      point: () => this.#running.pointAt(this.appliedIndex),
      state: () => this.state,
      isStored: this.#store.isStored,
      isRestoring: () => this.#store.isRestoring,
      journal: this.journal,
      taken: (point) => this.#transport.snapshotTaken(point),
    });
  }

  #makeDuties(): LeaderDuties {
    const { platform, timers } = this.#options;
    return new LeaderDuties({
      platform,
      timers,
      now: () => platform.now(),
      state: () => this.state,
      expireSession: async (id) =>
        this.writes.propose(
          { type: "session.destroy", id },
          "session expired",
          platform.now(),
          this.#instruments.sessionExpiry,
        ),
      reapTombstones: (index, limit) => this.write({ type: "tombstone.reap", index, limit }),
    });
  }
}
