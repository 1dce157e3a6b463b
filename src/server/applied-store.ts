// The store behind a server's log. It applies committed entries, and is replaced by snapshots and restores. If history
// is on, it passes each change to the recorder, which keeps the store's past.
//
// On table storage, as in a Durable Object, each change is saved together with a mark: the log position that the tables
// have reached, and the recorder's own position.
import { decode, LOG_ENTRY } from "../codec/value.ts";
import type { LoadedLog, Platform } from "../platform.ts";
import { reconcileLog } from "../raft/options.ts";
import type { Entry, SnapshotPoint } from "../raft/types.ts";
import type { Change } from "../state/change.ts";
import type { Command, CommandResult } from "../state/command.ts";
import { fenceMove } from "../state/commands/source-of-truth-fence.ts";
import { StateStore } from "../state/store.ts";
import { isOverQuota } from "../types/error.ts";
import { nativeHash } from "../util/native-hash.ts";
import type { PendingWrite } from "./consensus/pending-write.ts";
import { refused } from "./consensus/proposal-errors.ts";
import type { ServerPart } from "./server-part.ts";
import type { Recorder } from "./recorder.ts";
import type { ServerInstruments } from "./server-metrics.ts";
import {
  isStagedRestore,
  type LoggedCommand,
  type RestorePart,
  RestoreReader,
} from "./snapshots/restore-through-log.ts";
import { type NextStore, startingState, StoredState } from "./stored-state.ts";

/**
 * A server counts as away after this long without contact with a leader. It is longer than an ordinary election, so
 * that an election does not leave a gap in the recorded past.
 */
const AWAY_MS = 15_000;
/** On table storage, the recorded past reaches behind a restore only if the old store fits in this much memory. */
const COPIED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * On table storage, a start compacts the log if it holds more applied entries than this. Earlier versions seldom
 * compacted the log of a server that sleeps, and each start would read all of it.
 */
const LEFT_ENTRIES_MAX = 256;

/**
 * From this size on, the server decodes the entry of its own command, so that the store and the log share the value's
 * memory. That is worth more than the time to decode it.
 */
const SHARED_BYTES_MIN = 16 * 1024;

/** A write of this server that waits for its entry to be applied. */
export type OwnWrite = PendingWrite<LoggedCommand, CommandResult>;

/** What `AppliedStore` needs from the server. */
export interface AppliedStoreHost {
  readonly platform: Platform;
  readonly instruments: ServerInstruments;
  readonly parts: readonly ServerPart[];
  consensus(): { pointAt(logIndex: number): SnapshotPoint };
  /** An entry that is not a command has been applied and answered. */
  otherDone(): void;
}

/** The applied state of one server. */
export class AppliedStore {
  /** Set before the start by the feature that keeps the store's past. */
  recorder: Recorder | null = null;
  /**
   * True if the start need not apply an entry. A server on table storage starts at each wake-up, and pays for each
   * write. But if its recorder was turned on or off, the stored mark must say so.
   */
  isResumable = false;
  readonly #host: AppliedStoreHost;
  readonly #restoring = new RestoreReader();
  /** Null if the store lives in memory only. */
  readonly #stored: StoredState | null;
  /** When the latest change was written, in epoch milliseconds. That may be long before it is applied here. */
  writtenAtMs = 0;
  #state = new StateStore();
  /** The store's index minus the log's. A store restored from elsewhere can be ahead of this log. */
  #indexOffset = 0;
  #applied = 0;
  /** Entries up to this log index were written some time before they are applied here. */
  #lateUntil = 0;
  /** When this server last heard from a leader or applied a write of its own. */
  #inTouchMs = -Infinity;

  constructor(host: AppliedStoreHost) {
    this.#host = host;
    // For a platform that a program has written. Ours have made their offer already.
    nativeHash.sha256 ??= host.platform.sha256?.bind(host.platform);
    this.#stored = StoredState.of(host.platform);
    this.#use(this.#state);
  }

  get state(): StateStore {
    return this.#state;
  }

  /** The log index that was applied last. */
  get appliedIndex(): number {
    return this.#applied;
  }

  /** True if the platform keeps the store's tables on storage. */
  get isStored(): boolean {
    return this.#stored !== null;
  }

  /** Null if the store lives in memory only. */
  get stored(): StoredState | null {
    return this.#stored;
  }

  get isRestoring(): boolean {
    return this.#restoring.isUnderWay;
  }

  /** Loads the store and the log that follows it. @throws OperationalError if they are damaged. */
  async load(
    damaged: Parameters<typeof startingState>[2],
  ): Promise<{ loaded: LoadedLog; snapshot: SnapshotPoint | null }> {
    const { platform } = this.#host;
    const { log } = platform;
    // Reading a large log makes V8 collect all garbage. That is cheap while the store is not built yet.
    const stored = await log.load();
    const { point, store, otherMarks } = await startingState(this.#stored, platform, damaged);
    const { base, entries, reset } = reconcileLog(stored, point);
    if (this.isStored && point !== null && point.index - base.index > LEFT_ENTRIES_MAX && !reset)
      await trim(log, point);
    if (reset) await log.reset(base.index, base.term);
    if (point === null) this.#use(store);
    else this.#replace(store, point.index);
    const recorded = this.recorder === null ? undefined : otherMarks?.[this.recorder.markName];
    this.recorder?.start(recorded);
    this.isResumable = this.isStored && (recorded !== undefined) === (this.recorder?.isOn === true);
    this.#lateUntil = base.index + entries.length;
    return { loaded: { hardState: stored.hardState, base, entries: [...entries] }, snapshot: point };
  }

  /** Notes which entries were committed while this server was away. */
  leaderCommitted(logIndex: number): void {
    const nowMs = this.#host.platform.now();
    if (nowMs - this.#inTouchMs > AWAY_MS) this.#lateUntil = Math.max(this.#lateUntil, logIndex);
    this.#inTouchMs = nowMs;
  }

  /** Applies a committed entry. */
  apply(entry: Entry, pending: OwnWrite | null): void {
    if (this.#stored === null) this.#applyEntry(entry, pending);
    else this.#atomically(() => this.#applyEntry(entry, pending));
  }

  /** Replaces the store with a snapshot from the leader. */
  install(store: StateStore, point: SnapshotPoint): void {
    this.#atomically(() => {
      this.recorder?.cut();
      this.#replace(this.#stored?.fill(store) ?? store, point.index);
      this.recorder?.restart();
    }, point);
  }

  /** @param point the log position after the change. The default is the last applied entry. */
  #atomically(change: () => void, point?: SnapshotPoint): void {
    if (this.#stored === null) change();
    else
      this.#stored.apply(change, () => ({
        store: this.#state,
        point: point ?? this.#host.consensus().pointAt(this.#applied),
        otherMarks: this.recorder?.isOn === true ? { [this.recorder.markName]: this.recorder.mark } : {},
      }));
  }

  #applyEntry(entry: Entry, pending: OwnWrite | null): void {
    const { platform, instruments, parts } = this.#host;
    this.#applied = entry.index;
    this.#restoring.passed(entry);
    const command = entry.kind === "command" ? commandOf(entry, pending?.command ?? null) : null;
    if (command === null || command.type === "server.restore") return this.#applyOther(command, entry, pending);
    const committedMs = platform.now();
    const previousIndex = entry.index + this.#indexOffset - 1;
    const { result, changes, topics } = this.#state.apply(previousIndex + 1, command);
    const index = this.#state.lastIndex;
    this.#indexOffset = index - entry.index;
    const appliedMs = platform.now();
    instruments.applied(command, appliedMs - committedMs);
    if (pending !== null) {
      this.#inTouchMs = appliedMs;
      instruments.commitTime.add(committedMs - pending.startedMs);
      pending.sample?.add(appliedMs - pending.startedMs);
    }
    if (changes.length > 0 || command.forget !== undefined) this.#record(index, command, changes, previousIndex);
    for (const part of parts) part.applied?.(entry.index);
    const move = fenceMove(changes);
    if (move !== null) for (const part of parts) part.fenceMoved?.(move.hasFrozenOrThawed);
    if (topics.length > 0) for (const part of parts) part.changed?.(changes, topics, index);
    if (result.ok || (result.error.code !== "outcome-unknown" && result.error.code !== "migrating"))
      pending?.settle(result);
    else pending?.failed(refused(result.error));
    for (const part of parts) part.commandDone?.(entry.data.length);
  }

  /** An entry from version 0.1.0 has no time. This server's clock is used instead, unless it is applied late. */
  #record(index: number, command: Command, changes: readonly Change[], previousIndex: number): void {
    const { platform } = this.#host;
    const atMs = (this.writtenAtMs = command.atMs ?? platform.wall());
    if (command.atMs === undefined && this.#applied <= this.#lateUntil) return this.recorder?.restart();
    this.#state.statusTimes.note(changes, atMs);
    this.recorder?.record(index, atMs, command, changes, previousIndex);
  }

  /** Applies a part of a restore, or one of Raft's own entries. */
  #applyOther(part: RestorePart | null, entry: Entry, pending: OwnWrite | null): void {
    const index = entry.index + this.#indexOffset;
    const taken = part === null || this.#take(entry, part);
    if (typeof taken === "boolean") {
      this.#state.skip(index);
      for (const each of this.#host.parts) each.applied?.(entry.index);
    } else this.#restore(taken, entry.index, part as RestorePart);
    pending?.settle({ ok: true, value: taken !== false });
    this.#host.otherDone();
  }

  /** Like `RestoreReader.take`, but it also knows staged tables. */
  #take(entry: Entry, part: RestorePart): NextStore | boolean {
    const taken = this.#restoring.take(entry, part, this.isStored ? {} : this.#state);
    // A restart has discarded the staged tables. The entry then changes nothing.
    if (isStagedRestore(part)) return this.#stored?.takeStaged() ?? false;
    return typeof taken === "boolean"
      ? taken
      : { fitsRecorder: true, install: () => this.#stored?.fill(taken) ?? taken };
  }

  #restore({ fitsRecorder, install }: NextStore, logIndex: number, { atMs, by }: RestorePart): void {
    const { platform, parts, consensus } = this.#host;
    const { recorder } = this;
    const lasting = this.#state.lasting();
    recorder?.cut();
    let replaced =
      recorder?.isOn === true && fitsRecorder && (atMs !== undefined || logIndex > this.#lateUntil)
        ? this.#state
        : null;
    // Table storage is about to be overwritten.
    if (replaced !== null && this.#stored !== null) replaced = this.#stored.copy(replaced, COPIED_BYTES_MAX);
    const store = install();
    // The index never goes back. The restored store gets this entry's index, or keeps its own if that is higher.
    store.restored(logIndex + this.#indexOffset, lasting);
    this.#replace(store, logIndex);
    if (replaced === null) recorder?.restart();
    else recorder?.restored(replaced, consensus().pointAt(logIndex), atMs ?? platform.wall(), by);
    for (const part of parts) part.restored?.();
  }

  #use(store: StateStore): void {
    this.#state = store;
    store.wall = () => this.#host.platform.wall();
  }

  #replace(store: StateStore, logIndex: number): void {
    this.#use(store);
    this.#restoring.forget();
    this.#applied = logIndex;
    this.#indexOffset = store.lastIndex - logIndex;
    for (const part of this.#host.parts) part.replaced?.(logIndex);
  }
}

/** A server's own command needs no decoding. But a large value would then be held twice, in the store and the log. */
function commandOf({ data }: Entry, own: LoggedCommand | null): LoggedCommand {
  const isKept = own !== null && (data.length < SHARED_BYTES_MIN || !("value" in own || own.type === "server.restore"));
  return isKept ? own : (decode(data, LOG_ENTRY) as LoggedCommand);
}

/** Removes the applied entries from storage. They stay in memory for now, where a backup may need them. */
async function trim(log: Platform["log"], { index, term }: SnapshotPoint): Promise<void> {
  try {
    await log.compact(index, term);
  } catch (error) {
    if (!isOverQuota(error)) throw error;
  }
}
