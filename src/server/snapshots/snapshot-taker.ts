// When a server takes a snapshot of its own store, so that the log before it may go: one at a time, when the log has
// outgrown the threshold and the last one is not too recent.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import type { StateStore } from "../../state/store.ts";
import type { ServerInstruments } from "../server-metrics.ts";
import type { ServerOptions } from "../server-options.ts";
import { saveSnapshot } from "./snapshot-store.ts";

/** A log that has outgrown its threshold this many times is compacted however recent the last snapshot is. */
const THRESHOLD_FACTOR_MAX = 8;
/**
 * The log is in memory, where 16,384 large values are 8 GB: it is compacted, too, when more than this was written and more than the
 * last snapshot had, so that snapshots write no more than the log does.
 */
const LOG_BYTES_MIN = 64 * 1024 * 1024;

/** What it needs of the server. */
export interface SnapshotTakerHost {
  readonly platform: Pick<Platform, "now" | "blobs">;
  readonly timers: Timers;
  readonly options: Pick<ServerOptions, "snapshotThreshold" | "snapshotIntervalMs" | "log">;
  readonly instruments: ServerInstruments;
  /** Entries applied since the last snapshot. */
  grown(): number;
  /** Where the store stands now. */
  point(): SnapshotPoint;
  state(): StateStore;
  /** The state is on storage: what is applied needs no snapshot. */
  readonly isStored: boolean;
  /** Parts of a restore are applied, and its end is not: a store without them could never take the rest. */
  isRestoring(): boolean;
  /** A snapshot is durable. */
  taken(point: SnapshotPoint): void;
}

/** Takes them. */
export class SnapshotTaker {
  readonly #host: SnapshotTakerHost;
  #busy = false;
  /** Applied since the last one that succeeded was begun. */
  #logBytes = 0;
  /** What the last one had. */
  #snapshotBytes = 0;
  /** The last one found no room, or a broken disk: each try fills the disk that the log needs too, so the timer tries again. */
  #hasFailed = false;
  #timer: Timer | null = null;

  constructor(host: SnapshotTakerHost) {
    this.#host = host;
  }

  start(): void {
    const { timers, options } = this.#host;
    if (this.#host.isStored) return;
    this.#timer = timers.after(options.snapshotIntervalMs, () => {
      this.start();
      if (this.#isLarge || this.#host.grown() >= options.snapshotThreshold) void this.take();
    });
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
  }

  get #isLarge(): boolean {
    return this.#logBytes > Math.max(LOG_BYTES_MIN, this.#snapshotBytes);
  }

  /** An entry with so many bytes was applied. */
  applied(bytes: number): void {
    const { isStored, options } = this.#host;
    const factor = isStored ? 1 : THRESHOLD_FACTOR_MAX;
    this.#logBytes += bytes;
    if (this.#hasFailed) return;
    if (this.#isLarge || this.#host.grown() >= options.snapshotThreshold * factor) void this.take();
  }

  /** Takes one now, unless one is being taken. Failures are logged. */
  async take(): Promise<void> {
    if (this.#busy) return;
    const logBytes = this.#logBytes;
    if (this.#host.isStored) {
      this.#logBytes = 0;
      this.#host.taken(this.#host.point());
      return;
    }
    if (this.#host.isRestoring()) return;
    this.#busy = true;
    const { platform, timers, instruments, options } = this.#host;
    try {
      const point = this.#host.point();
      const startedMs = platform.now();
      const view = this.#host.state().snapshot();
      const createdMs = platform.now();
      this.#snapshotBytes = await saveSnapshot(platform.blobs, timers, point, view);
      const endedMs = platform.now();
      this.#logBytes -= logBytes;
      this.#hasFailed = false;
      this.#host.taken(point);
      instruments.snapshotCreated.add(createdMs - startedMs);
      instruments.snapshotPersisted.add(endedMs - createdMs);
      instruments.snapshotTaken.add(endedMs - startedMs);
      options.log("info", "snapshot complete up to index", { index: point.index, ms: Math.round(endedMs - startedMs) });
    } catch (error) {
      this.#hasFailed = true;
      options.log("error", "failed to take snapshot; the log is kept until one succeeds", { error });
    } finally {
      this.#busy = false;
    }
  }
}
