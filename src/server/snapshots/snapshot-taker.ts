// Decides when a server snapshots its store, so that the log can be compacted. Snapshots are taken one at a time, when
// the log exceeds the threshold and the interval has passed.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Raft } from "../../raft/raft.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import type { OperationalError } from "../../types/error.ts";
import type { AppliedStore } from "../applied-store.ts";
import type { ServerPart } from "../server-part.ts";
import type { ServerInstruments } from "../server-metrics.ts";
import type { ServerOptions } from "../server-options.ts";
import { saveSnapshot } from "./snapshot-store.ts";
import { andThen } from "../../util/and-then.ts";
import { cacheSize, logBytesMax, memoryShare } from "../../util/memory-budget.ts";
import { LARGE_BYTES } from "../../util/pieces.ts";

/** At this multiple of a threshold, take a snapshot without waiting for the interval. */
const THRESHOLD_FACTOR_MAX = 8;
/**
 * The threshold in bytes. However few they are, large entries fill a start's memory, and transactions replay slowly.
 * The log must also exceed the last snapshot's size, so that snapshots do not write more than the log.
 */
const LOG_BYTES_MIN = 8 * 1024 * 1024;
/**
 * The assumed size of an entry. A `raft_snapshot_threshold` above the default raises `LOG_BYTES_MIN` in proportion, up
 * to the size at which a snapshot does not wait for the interval.
 */
const ENTRY_BYTES = 512;
/** A byte of log costs a follower at least this many times what a byte of a new snapshot costs the leader. */
const REPLAY_COST = 8;
/** How long a reply waits for a snapshot. It is well below the time limit of Raft's calls. */
const PACE_MS = 500;

/** What `SnapshotTaker` needs from the server. */
export interface SnapshotTakerHost extends Pick<ServerOptions, "snapshotThreshold" | "snapshotIntervalMs" | "log"> {
  readonly platform: Pick<Platform, "now" | "blobs" | "memory" | "cacheBytes" | "memoryBytes">;
  readonly timers: Timers;
  readonly instruments: ServerInstruments;
  readonly store: Pick<AppliedStore, "state" | "appliedIndex" | "isStored" | "isRestoring" | "recorder">;
  consensus(): { readonly raft: Pick<Raft, "snapshotIndex" | "baseIndex">; pointAt(logIndex: number): SnapshotPoint };
  /** Called once a snapshot is durable. */
  taken(point: SnapshotPoint): void;
}

/** Schedules and takes snapshots. */
export class SnapshotTaker implements ServerPart {
  readonly #host: SnapshotTakerHost;
  /** The snapshot in progress. */
  #saving: Promise<void> | null = null;
  /** Bytes applied since the last successful snapshot started. */
  #logBytes = 0;
  /** What `#logBytes` was when the snapshot in progress started. */
  #savingBytes = 0;
  /** The log cannot be read up to this index, so a snapshot must cover it. */
  #unreadableIndex = 0;
  /** The size of the last snapshot. */
  #snapshotBytes = 0;
  /** After a failure only the timer retries, because each attempt uses disk space that the log needs. */
  #hasFailed = false;
  /** On table storage, the applied index at the last compaction since the start. */
  #compactedAt: number | null = null;
  #timer: Timer | null = null;

  constructor(host: SnapshotTakerHost) {
    this.#host = host;
  }

  started(): void {
    const { timers, store, snapshotIntervalMs } = this.#host;
    // Table storage is compacted without a snapshot file.
    if (store.isStored) return;
    this.#timer = timers.after(snapshotIntervalMs, () => {
      this.started();
      if (this.#isDue(1) || this.#isUncovered) void this.take();
    });
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
  }

  /** The log now holds a whole store, so compact it. */
  restored(): void {
    void this.take();
  }

  /** Takes a snapshot, unless the last one covers this applied entry. */
  cover(index: number): void {
    this.#unreadableIndex = Math.max(this.#unreadableIndex, index);
    if (!this.#hasFailed && this.#isUncovered) void this.take();
  }

  get #isUncovered(): boolean {
    return this.#unreadableIndex > this.#host.consensus().raft.snapshotIndex;
  }

  /** Entries applied since the last snapshot. */
  get #grown(): number {
    const { store, consensus } = this.#host;
    const { snapshotIndex, baseIndex } = consensus().raft;
    // A stored state starts as its own snapshot. A server that sleeps often would then never compact its log.
    return store.appliedIndex - (store.isStored ? (this.#compactedAt ?? baseIndex) : snapshotIndex);
  }

  get #point(): SnapshotPoint {
    return this.#host.consensus().pointAt(this.#host.store.appliedIndex);
  }

  /** True at this multiple of a threshold. Table storage has no interval, and compacts its log for free. */
  #isDue(factor: number): boolean {
    const { platform, store, snapshotThreshold } = this.#host;
    const configured = Math.min(snapshotThreshold * ENTRY_BYTES, LOG_BYTES_MIN * THRESHOLD_FACTOR_MAX);
    const raised = configured > LOG_BYTES_MIN ? configured : 0;
    const fitting = Math.min(LOG_BYTES_MIN * factor, logBytesMax(platform));
    if (this.#logBytes > Math.max(fitting, raised, this.#snapshotBytes)) return true;
    return this.#grown >= snapshotThreshold * (store.isStored ? 1 : factor);
  }

  commandDone(bytes: number): void {
    this.#logBytes += bytes;
    // Each entry is judged alone, because a server that sleeps forgets the sum, and loads its log when it wakes.
    const isLarge = bytes > (cacheSize(this.#host.platform.memory, "log", this.#host.snapshotThreshold) ?? Infinity);
    if (!this.#hasFailed && this.#saving === null && (isLarge || this.#isDue(THRESHOLD_FACTOR_MAX))) void this.take();
  }

  /**
   * Slows down those who send large entries while a snapshot is being written, by delaying the reply. Only a finished
   * snapshot lets the log be cut. It needs many turns, and in a flood each turn adds megabytes that a start would have
   * to load.
   */
  paced<T>(bytes: number, reply: T | Promise<T>): T | Promise<T> {
    if (bytes < LARGE_BYTES) return reply;
    return andThen(reply, (ready) => {
      const { platform, timers } = this.#host;
      const saving = this.#saving;
      if (saving === null || this.#logBytes - this.#savingBytes < memoryShare(platform, "unsaved")) return ready;
      return Promise.race([saving, timers.sleep(PACE_MS)]).then(() => ready);
    });
  }

  /**
   * Takes a snapshot for a follower, if that spares it a log of large entries. Raft keeps the log for the follower only
   * up to a number of entries, which it counts from the older snapshot. So many small ones are better replayed.
   */
  async refresh(): Promise<void> {
    const isLong = this.#logBytes > Math.max(LOG_BYTES_MIN, this.#snapshotBytes / REPLAY_COST);
    if (isLong && this.#grown < this.#host.snapshotThreshold && !this.#hasFailed) await this.take();
  }

  /** Takes a snapshot now, or waits for the one in progress. Failures are logged. */
  async take(): Promise<void> {
    if (this.#saving !== null) return this.#saving;
    const { store } = this.#host;
    if (store.isStored) {
      this.#logBytes = 0;
      this.#compactedAt = store.appliedIndex;
      this.#host.taken(this.#point);
      return;
    }
    // A snapshot taken now would lack the parts applied so far, which the rest depend on.
    if (store.isRestoring) return;
    await (this.#saving = this.#save().finally(() => (this.#saving = null)));
  }

  async #save(): Promise<void> {
    this.#savingBytes = this.#logBytes;
    const { platform, timers, instruments, store, log } = this.#host;
    try {
      const point = this.#point;
      const startedMs = platform.now();
      const view = store.state.snapshot();
      const createdMs = platform.now();
      await store.recorder?.flush();
      this.#snapshotBytes = await saveSnapshot(platform.blobs, timers, point, view);
      const endedMs = platform.now();
      this.#logBytes -= this.#savingBytes;
      this.#hasFailed = false;
      store.recorder?.snapshotTaken();
      this.#host.taken(point);
      instruments.snapshotTaken(createdMs - startedMs, endedMs - createdMs);
      log("info", "snapshot complete up to index", { index: point.index, ms: Math.round(endedMs - startedMs) });
    } catch (error) {
      this.#hasFailed = true;
      if ((error as OperationalError).code === "disk-full") store.recorder?.giveWay();
      log("error", "failed to take snapshot; the log is kept until one succeeds", { error });
    }
  }
}
