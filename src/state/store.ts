// The replicated store. It applies commands and answers reads; most reads are inherited from the classes in reads/. It
// is pure and synchronous, so two stores that applied the same commands have the same `hash()`. See DESIGN.md.

import type { CaRecord } from "../types/ca.ts";
import type { FullKeys } from "../types/full-keys.ts";
import type { Migration } from "../types/migration.ts";
import type {
  AutopilotConfig,
  ConfigEntry,
  KVEntry,
  NodeCoordinate,
  PreparedQuery,
  Session,
} from "../types/records.ts";
import { assert } from "../util/assert.ts";
import { readableFormat, RECORDS_FORMAT } from "../version.ts";
import { alertsRestored } from "./commands/alert.ts";
import { AppliedWrites } from "./applied-writes.ts";
import { applyCommand } from "./apply.ts";
import { convertToFormat4 } from "./before-format-4.ts";
import { type Change, topicsOfAll } from "./change.ts";
import { type Command, type CommandResult, type CommandValues, indexAfterJump, type WriteId } from "./command.ts";
import { growthOf, type Written } from "./commands/growth.ts";
import { usedStarts } from "./commands/forgotten-starts.ts";
import { hasSpareKeys, type IdempotencyKey, keptKeys, keysRestored, repeatedBy } from "./commands/idempotency.ts";
import { putInitialTokens } from "./commands/initial-token.ts";
import { addLockDelays, delaysOfStrictLocks } from "./commands/lock-delay.ts";
import type { HeldRows } from "./storage/held-rows.ts";
import { federationRestored } from "./commands/federation.ts";
import { isFrozen } from "./commands/source-of-truth-fence.ts";
import { KeySummary } from "./storage/key-summary.ts";
import { configKey, fold } from "./row-key.ts";
import type { OrderedMapSnapshot } from "./storage/ordered-map.ts";
import type { StoreRead, ResolvedQuery, Usage } from "./reads/results.ts";
import { AclReads } from "./reads/acl.ts";
import { TABLE_BY_NAME, type TableName } from "./schema.ts";
import { SnapshotLoader, type SnapshotRecord, type StateSnapshot, takeSnapshot } from "./snapshot.ts";
import { StatusTimes } from "./status-times.ts";
import type { Lasting, StateMark } from "./store-metadata.ts";
import type { StateStorage } from "./storage/stored-tables.ts";
import type { Tables } from "./tables.ts";
import type { QueuedMessage } from "./tables/alert-messages.ts";
import type { StoredAlert } from "./tables/alerts.ts";
import { AUTOPILOT_TOPIC } from "./tables/autopilot.ts";
import { CA_TOPIC } from "./tables/ca.ts";
import { CHECKS_TOPIC } from "./tables/checks.ts";
import { CONFIG_TOPIC, configEntryTopic, configKindTopic, configTermTopic } from "./tables/config.ts";
import { coordinateTopic } from "./tables/coordinates.ts";
import type { KeptWrite } from "./tables/idempotency-keys.ts";
import type { DelayedKeys } from "./tables/lock-delays.ts";
import { NODES_TOPIC } from "./tables/nodes.ts";
import { isTemplate, QUERIES_TOPIC, queryNameTopic, queryTopic, templateTopics } from "./tables/queries.ts";
import { INSTANCES_TOPIC } from "./tables/services.ts";
import { nodeSessionsTopic, SESSIONS_TOPIC, sessionTopic } from "./tables/sessions.ts";
import type { Timeline } from "./tables/timeline.ts";
import { VIRTUAL_IP_RANGE_TOPIC } from "./tables/virtual-ip-range.ts";
import { type VirtualIp, virtualIpTopic } from "./tables/virtual-ips.ts";
import { timelineRestored } from "./commands/backup-timeline.ts";
import { COORDINATES_TOPIC, KV_TOPIC, kvPrefixTopic, wholeOf } from "./topic.ts";
import { Transaction } from "./commands/in-progress.ts";
import { runTxn, type StoreTxnOperation, type StoreTxnOutcome } from "./commands/txn.ts";
import { inMeshTopics, isInMesh } from "./commands/virtual-ip.ts";

/** The outcome of applying a command. */
export interface Applied<V = CommandValues[Command["type"]]> {
  result: CommandResult<V>;
  /** The changes, in order. Empty if the command changed nothing. */
  changes: readonly Change[];
  /** The distinct topics that the changes touch, for `Watches.notify`. A large deleted tree has only its prefix. */
  topics: readonly string[];
}

/** The store of one datacenter. */
export class StateStore extends AclReads {
  /** Not replicated. The server fills it, because it needs a clock. */
  readonly statusTimes: StatusTimes;
  readonly #writes = new AppliedWrites();
  #empty: StateStore | null = null;

  /**
   * @param storage holds the rows. Without it, they are held in memory.
   * @param mark the result of `mark()` at the last write to that storage.
   */
  constructor(storage: StateStorage | null = null, mark?: StateMark) {
    super(storage);
    this.statusTimes = new StatusTimes(storage, (node, id) => this.tables.checks.ofInstance(node, id));
    if (mark === undefined) return;
    this.tables.floor.raise(mark.floor);
    this.tables.hash.load(mark.hash);
    this.tables.formatVersion = readableFormat(mark.level ?? 1, "the stored state");
    this.#writes.load(mark.writes ?? []);
    this.tables.held?.load(mark.held);
    this.appliedIndex = mark.index;
    if (mark.deadlines !== undefined) this.tables.kv.deadlines.load(mark.deadlines);
    if (storage !== null) this.tables.kv.summary = new KeySummary(mark.keys ?? mark.index);
  }

  /** A store without rows. It answers those who may see none. */
  get empty(): StateStore {
    return (this.#empty ??= new StateStore());
  }

  /** The metadata that must be written to storage with every change. */
  mark(): StateMark {
    const { floor, hash, formatVersion, kv } = this.tables;
    const writes = this.#writes.marked();
    const held = this.held?.mark;
    const optional = {
      ...(formatVersion > 1 && { level: formatVersion }),
      ...(kv.summary !== null && { keys: kv.summary.save() }),
    };
    return {
      index: this.appliedIndex,
      floor: floor.index,
      hash: hash.toString(),
      writes,
      ...optional,
      ...(held && { held }),
      ...(kv.deadlines.count > 0 && { deadlines: kv.deadlines.save() }),
    };
  }

  /** The memory that the tables take once they are loaded. Null unless they are on storage. */
  get held(): HeldRows | null {
    return this.tables.held;
  }

  /** How many bytes these rows would add to that. */
  growthOf(written: readonly Written[]): number {
    return growthOf(this.tables, written);
  }

  /** Drops the rows that were loaded from storage once they take too much memory. Do not call it during a command. */
  unloadIfOverfull(): void {
    this.tables.unloadIfOverfull();
  }

  /**
   * Applies the command of log entry `index`. Indexes must increase and start above 1: entry 1 is the log's
   * configuration, and index 1 means "never written". A migration can leave `lastIndex` above `index`.
   * Never throws for a command that passed `checkCommand`. A refused command changes nothing. The store keeps the
   * objects in the command, so do not modify them afterwards.
   * A duplicate write (`once`) changes nothing. It returns its original result or is refused as `outcome-unknown`.
   */
  apply<C extends Command>(index: number, command: C): Applied<CommandValues[C["type"]]> {
    type Result = CommandResult<CommandValues[C["type"]]>;
    this.skip(indexAfterJump(index, command));
    const { once, idempotency } = command;
    // The result of a write with a key is kept only under that key.
    const before = once === undefined ? undefined : this.#writes.resultOf(once);
    if (before !== undefined && (idempotency === undefined || this.repeatedBy(idempotency) === undefined))
      return { result: before as Result, changes: [], topics: [] };
    const tx = new Transaction(this.tables, this.appliedIndex, command.atMs);
    const result = applyCommand(tx, this.topics, command);
    if (once !== undefined) this.#writes.add(once, result);
    return { result: result as Result, changes: tx.changes, topics: this.#settle(tx) };
  }

  /** The result of a forwarded write, if it was already applied. */
  resultOf(write: WriteId): CommandResult | undefined {
    return this.#writes.resultOf(write);
  }

  /** The earlier write that an idempotency key repeats. */
  repeatedBy(key: IdempotencyKey): KeptWrite | undefined {
    return repeatedBy(this.tables, key);
  }

  /** Whether the table of idempotency keys has room for this owner's write of many steps. */
  hasSpareKeys(owner: string): boolean {
    return hasSpareKeys(this.tables, owner);
  }

  /** What that table holds. */
  get keptKeys(): FullKeys {
    return keptKeys(this.tables);
  }

  /** When the next kept result is due, or Infinity. On storage, it reads no row while there is none. */
  get firstResultDeadlineMs(): number {
    if (this.held !== null && !this.held.mark?.bytes["idempotencyKeys"]) return Infinity;
    const keys = this.tables.idempotencyKeys;
    return keys.total.keys === 0 ? Infinity : keys.firstDeadlineMs(this.wall());
  }

  /** The group's format version: see `FORMAT_VERSIONS` in version.ts. */
  get formatVersion(): number {
    return this.tables.formatVersion;
  }
  /** Null if no migration from Consul was ever started. */
  get migration(): Migration | null {
    return this.tables.migration.record;
  }

  /** True while the store takes only the servers' own writes. */
  get isFrozen(): boolean {
    return isFrozen(this.migration);
  }

  /** True while it does not answer reads either. */
  get isClosed(): boolean {
    const phase = this.migration?.Phase;
    return phase === "front" || phase === "switching";
  }

  /** Makes a store that belongs to no cluster answer for itself. */
  liftFence(): void {
    if (this.migration !== null) this.restored(this.lastIndex, { ...this.lasting(), migration: null });
  }
  /** This datacenter's identity in backup archives. */
  get timeline(): Timeline | null {
    return this.tables.timeline.record;
  }
  /** The index of the last entry that was applied or skipped. Initially 0. */
  get lastIndex(): number {
    return this.appliedIndex;
  }

  /** Advances `lastIndex` past an entry without a command, such as a no-op or a configuration. */
  skip(index: number): void {
    assert(Number.isSafeInteger(index) && index > this.appliedIndex, `index ${index} is above ${this.appliedIndex}`);
    this.appliedIndex = index;
  }

  /** The state that must survive a restore. Pass it to `restored` on the new store. */
  lasting(): Lasting {
    return {
      federation: this.tables.federation.record,
      migration: this.migration,
      timeline: this.timeline,
      alerts: this.alerts(),
      alertMessages: this.alertMessages(),
      writes: this.#writes.records(),
      formatVersion: this.formatVersion,
      usedStarts: usedStarts(this.tables),
      lockDelays: [...this.lockDelays(), ...delaysOfStrictLocks(this.tables)],
      deletedInitialTokens: this.tables.initialTokens.all().filter(({ IsDeleted }) => IsDeleted),
    };
  }

  /** Records that entry `index` replaced the previous store with this one, whose own index may be higher. */
  restored(index: number, lasting: Lasting): void {
    const { federation, migration, timeline, writes, formatVersion } = lasting;
    this.tables.formatVersion = formatVersion;
    if (index > this.appliedIndex) this.skip(index);
    this.#writes.load(writes);
    const tx = new Transaction(this.tables, this.appliedIndex);
    federationRestored(tx, federation);
    if (migration !== this.migration)
      tx.write({ table: "migration", key: "", before: this.migration, after: migration });
    timelineRestored(tx, timeline);
    alertsRestored(tx, lasting.alerts, lasting.alertMessages);
    keysRestored(tx, lasting.usedStarts ?? []);
    addLockDelays(tx, lasting.lockDelays ?? []);
    putInitialTokens(tx, lasting.deletedInitialTokens ?? []);
    if (formatVersion >= RECORDS_FORMAT) convertToFormat4(tx);
    this.#settle(tx);
  }

  /** Finalises the changes by updating tombstones and topic indexes. Returns the touched topics. */
  #settle(tx: Transaction): string[] {
    const { changes, index, trees } = tx;
    if (changes.length === 0) return [];
    const singles: Change[] = [];
    for (let at = 0, next = 0; at < changes.length;) {
      const tree = trees[next];
      if (tree?.at === at) {
        this.tables.kv.buryTree(tree.keys, index);
        if (!tree.isOneTopic) singles.push(...changes.slice(at, at + tree.keys.length));
        at += tree.keys.length;
        next++;
        continue;
      }
      const change = changes[at++]!;
      if (change.table === "kv") this.tables.kv.settle(change.key, change.before, change.after, index);
      if (trees.length > 0) singles.push(change);
    }
    const topics = topicsOfAll(trees.length > 0 ? singles : changes);
    for (const topic of topics)
      if (!topic.startsWith(KV_TOPIC) && wholeOf(topic) === topic) this.topics.touch(topic, index);
    for (const { prefix, isOneTopic } of trees) if (isOneTopic) topics.push(kvPrefixTopic(prefix));
    return topics;
  }

  /** Runs a read-only transaction outside the log. See `runTxn`. */
  txnRead(operations: readonly StoreTxnOperation[], atOnce?: number): StoreTxnOutcome {
    const tx = new Transaction(this.tables, this.appliedIndex, this.wall());
    const outcome = runTxn(tx, operations, atOnce);
    const writes = tx.changes.length > 0;
    if (writes) tx.rollback();
    assert(!writes, "a read-only transaction does not write");
    return outcome;
  }

  // Sessions.

  /** All sessions, by ID. */
  sessions(): StoreRead<readonly Session[]> {
    return this.read(this.tables.sessions.all(), SESSIONS_TOPIC);
  }
  session(id: string): StoreRead<Session | null> {
    return this.read(this.tables.session(id) ?? null, sessionTopic(id));
  }
  /** The sessions of a node, sorted by ID. */
  nodeSessions(node: string): StoreRead<readonly Session[]> {
    return this.read(this.tables.sessions.onNode(node), nodeSessionsTopic(node));
  }
  /** The running lock delays. On storage, it reads no row while there is none. */
  lockDelays(): DelayedKeys[] {
    return this.held !== null && !this.held.mark?.bytes["lockDelays"] ? [] : this.tables.lockDelays.all();
  }

  // Prepared queries.

  /** All queries, by ID. */
  queries(): StoreRead<readonly PreparedQuery[]> {
    return this.read(this.tables.queries.all(), QUERIES_TOPIC);
  }
  /** Finds a query by ID, then by exact name. */
  query(idOrName: string): StoreRead<PreparedQuery | null> {
    const { queries } = this.tables;
    const byId = queries.get(idOrName);
    if (byId !== undefined) return this.read(byId, queryTopic(idOrName));
    const named = queries.named(idOrName) ?? null;
    return this.read(named, queryTopic(idOrName), named === null ? queryNameTopic(idOrName) : queryTopic(named.ID));
  }
  /** Finds a query by ID, then by exact name, then by the longest matching template prefix. */
  queryResolve(idOrName: string): StoreRead<ResolvedQuery | null> {
    const { queries } = this.tables;
    const exact = this.query(idOrName);
    const query = exact.value ?? queries.templateFor(idOrName);
    const value = query ? { query, template: isTemplate(query), byId: query === queries.get(idOrName) } : null;
    return this.alsoOn({ ...exact, value }, exact.value ? [] : templateTopics(idOrName, query?.Name.length ?? 0));
  }

  // Configuration and coordinates.

  configEntry(kind: string, name: string): StoreRead<ConfigEntry | null> {
    return this.read(this.tables.configEntry(kind, name) ?? null, configEntryTopic(kind, name));
  }
  /** Looks up the entries as they are now, whatever is written later. */
  configSnapshot(): (kind: string, name: string) => ConfigEntry | null {
    const records = this.tables.config.records.snapshot();
    return (kind, name) => records.get(configKey(kind, name)) ?? null;
  }
  /** Whether there is an entry of a kind. It does not load the table from storage. */
  hasConfigEntries(kind: string): boolean {
    return this.tables.hasConfigKind(kind);
  }
  /** The entries of one kind, or of all kinds if `kind` is null. Sorted by kind and name. */
  configEntries(kind: string | null): StoreRead<readonly ConfigEntry[]> {
    return this.read(this.tables.configOfKind(kind), kind === null ? CONFIG_TOPIC : configKindTopic(kind));
  }
  /** The entries of a kind that have any of these terms (`tables/config.ts`), sorted by name. */
  configEntriesWith(kind: string, ...terms: string[]): StoreRead<readonly ConfigEntry[]> {
    return this.read(this.tables.config.withAny(kind, terms), ...terms.map((term) => configTermTopic(kind, term)));
  }
  /** The coordinates of one node or of all nodes, sorted by node and segment. */
  coordinates(node?: string): StoreRead<readonly NodeCoordinate[]> {
    if (node !== undefined) return this.read(this.tables.coordinates.ofNode(node), coordinateTopic(node));
    return this.read(this.tables.coordinates.all(), COORDINATES_TOPIC);
  }
  autopilotConfig(): StoreRead<AutopilotConfig | null> {
    return this.read(this.tables.autopilot.record, AUTOPILOT_TOPIC);
  }
  /** Null until virtual IPs are first needed. */
  get virtualIpRange(): string | null {
    return this.tables.virtualIpRange.record?.Cidr ?? null;
  }
  virtualIp(service: string): StoreRead<VirtualIp | null> {
    return this.read(this.tables.virtualIps.records.get(fold(service)) ?? null, virtualIpTopic(service));
  }
  /** True if the service lacks a virtual IP only because the range is not set yet. */
  awaitsVirtualIp(service: string): StoreRead<boolean> {
    if (this.virtualIpRange !== null) return this.read(false, VIRTUAL_IP_RANGE_TOPIC);
    return this.read(isInMesh(this.tables, service), VIRTUAL_IP_RANGE_TOPIC, ...inMeshTopics(service));
  }
  ca(): StoreRead<CaRecord | null> {
    return this.read(this.tables.ca.record, CA_TOPIC);
  }

  // Alerts. Only the leader reads them, so these reads have no topics.

  alerts(): StoredAlert[] {
    return this.tables.alerts.all();
  }
  /** The messages that wait for one receiver, or for all. Each receiver's are oldest first. */
  alertMessages(receiver?: string): QueuedMessage[] {
    const { alertMessages } = this.tables;
    return receiver === undefined ? alertMessages.all() : alertMessages.queue(receiver);
  }

  // The store itself.

  usage(): StoreRead<Usage> {
    return this.read(
      usageOf(this.tables),
      NODES_TOPIC,
      INSTANCES_TOPIC,
      CHECKS_TOPIC,
      SESSIONS_TOPIC,
      QUERIES_TOPIC,
      CONFIG_TOPIC,
      kvPrefixTopic(""),
    );
  }

  /** The number of queued tombstones and their highest index. The leader checks this before it proposes a reap. */
  tombstones(): { count: number; maxIndex: number } {
    const keys = this.tables.kv.queue;
    const topics = this.topics.queue;
    return {
      // On storage, counting reads every row.
      get count() {
        return keys.size + topics.size;
      },
      maxIndex: Math.max(keys.lastIndex, topics.lastIndex),
    };
  }

  /** 16 hexadecimal digits: the same on every server that applied the log to the same index. */
  hash(): string {
    return this.tables.hash.toString();
  }

  /** Takes a consistent snapshot in constant time. Later writes do not affect it. */
  snapshot(): StateSnapshot {
    return takeSnapshot(this.tables, this.topics, this.#writes.records(), this.appliedIndex);
  }

  /** The rows of a table as they are now, in key order. */
  rowsOf(name: TableName): Iterable<readonly [key: string, row: object]> {
    return this.tables.open(TABLE_BY_NAME.get(name)!).snapshot().scan();
  }

  /** The keys as they are now. */
  kvSnapshot(): OrderedMapSnapshot<KVEntry> {
    return this.tables.kv.entries.snapshot();
  }

  /** Rebuilds a store from a snapshot's records. @throws OperationalError if the snapshot is damaged. */
  static restore(records: Iterable<SnapshotRecord>): StateStore {
    const restorer = new StateRestorer();
    for (const record of records) restorer.add(record);
    return restorer.finish();
  }

  /** Starts loading a snapshot into this empty store. Used by `StateRestorer`. */
  load(): { add(record: SnapshotRecord): void; finish(): void } {
    assert(this.appliedIndex === 0, "only a new store is loaded");
    const loader = new SnapshotLoader(this.tables, this.topics, this.#writes);
    return {
      add: (record) => loader.add(record),
      finish: () => {
        this.appliedIndex = loader.finish();
      },
    };
  }
}

/** Builds a store from a snapshot one record at a time, so that the host can yield in between. */
export class StateRestorer {
  readonly #store: StateStore;
  readonly #load: { add(record: SnapshotRecord): void; finish(): void };

  /** @param storage receives the rows. Its tables must be empty. */
  constructor(storage: StateStorage | null = null) {
    this.#store = new StateStore(storage);
    this.#load = this.#store.load();
  }

  /** @throws OperationalError `storage-failed` when the records are not a whole snapshot. */
  add(record: SnapshotRecord): void {
    this.#load.add(record);
  }

  /** @throws OperationalError `storage-failed` when the end is missing. */
  finish(): StateStore {
    this.#load.finish();
    return this.#store;
  }
}

/** Counts the rows for the usage report. */
function usageOf(tables: Tables): Usage {
  const { services } = tables;
  return {
    nodes: tables.nodes.records.size,
    services: services.names.size,
    serviceInstances: services.records.size,
    connectServiceInstances: new Map(services.kinds),
    billableServiceInstances: services.billable,
    checks: tables.checks.records.size,
    sessions: tables.sessions.records.size,
    kvEntries: tables.kv.count,
    queries: tables.queries.records.size,
    configEntries: new Map(tables.config.kinds),
  };
}
