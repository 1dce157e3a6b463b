// Decides when a server snapshots its store, so that the log can be compacted. Snapshots are taken one at a time, when
// the log exceeds the threshold and the interval has passed.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import type { StateStore } from "../../state/store.ts";
import type { OperationalError } from "../../types/error.ts";
import type { Journal } from "../journal/journal.ts";
import type { ServerInstruments } from "../server-metrics.ts";
import type { ServerOptions } from "../server-options.ts";
import { saveSnapshot } from "./snapshot-store.ts";

/** At this multiple of the threshold, take a snapshot without waiting for the interval. */
const THRESHOLD_FACTOR_MAX = 8;
/**
 * The log is in memory, where 16,384 large values take 8 GB. So a snapshot is also due when the bytes logged exceed
 * both this and the last snapshot's size. The second condition keeps snapshots from writing more than the log.
 */
const LOG_BYTES_MIN = 64 * 1024 * 1024;

/** What `SnapshotTaker` needs from the server. */
export interface SnapshotTakerHost {
  readonly platform: Pick<Platform, "now" | "blobs">;
  readonly timers: Timers;
  readonly options: Pick<ServerOptions, "snapshotThreshold" | "snapshotIntervalMs" | "log">;
  readonly instruments: ServerInstruments;
  /** Entries applied since the last snapshot. */
  grown(): number;
  /** The store's current log position. */
  point(): SnapshotPoint;
  state(): StateStore;
  /** True if the state lives in table storage, so compaction needs no snapshot file. */
  readonly isStored: boolean;
  /** True during a restore. A snapshot taken now would lack the parts applied so far, which the rest depend on. */
  isRestoring(): boolean;
  /** It is flushed first, because after the snapshot the log can no longer rebuild it. */
  readonly journal?: Pick<Journal, "flush" | "snapshotTaken" | "giveWay">;
  /** Called once a snapshot is durable. */
  taken(point: SnapshotPoint): void;
}

/** Schedules and takes snapshots. */
export class SnapshotTaker {
  readonly #host: SnapshotTakerHost;
  #busy = false;
  /** Bytes applied since the last successful snapshot started. */
  #logBytes = 0;
  /** The size of the last snapshot. */
  #snapshotBytes = 0;
  /** After a failure only the timer retries, because each attempt uses disk space that the log needs. */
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

  /** Called with the size of each applied entry. */
  applied(bytes: number): void {
    const { isStored, options } = this.#host;
    const factor = isStored ? 1 : THRESHOLD_FACTOR_MAX;
    this.#logBytes += bytes;
    if (this.#hasFailed) return;
    if (this.#isLarge || this.#host.grown() >= options.snapshotThreshold * factor) void this.take();
  }

  /** Takes a snapshot now, unless one is in progress. Failures are logged. */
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
      await this.#host.journal?.flush();
      this.#snapshotBytes = await saveSnapshot(platform.blobs, timers, point, view);
      const endedMs = platform.now();
      this.#logBytes -= logBytes;
      this.#hasFailed = false;
      this.#host.journal?.snapshotTaken();
      this.#host.taken(point);
      instruments.snapshotTaken(createdMs - startedMs, endedMs - createdMs);
      options.log("info", "snapshot complete up to index", { index: point.index, ms: Math.round(endedMs - startedMs) });
    } catch (error) {
      this.#hasFailed = true;
      if ((error as OperationalError).code === "disk-full") this.#host.journal?.giveWay();
      options.log("error", "failed to take snapshot; the log is kept until one succeeds", { error });
    } finally {
      this.#busy = false;
    }
  }
}
