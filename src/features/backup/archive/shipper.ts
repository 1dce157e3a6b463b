// The machine that decides what a leader writes to the archive next: a "piece" of log, or a "part" of a snapshot. It
// queues applied entries and gives its host one job at a time. Writes to the store never wait for it: if the queue
// fills up, it drops entries and starts again from a snapshot.
import { unreachable } from "../../../util/assert.ts";
import { backoffMs } from "../../../util/backoff.ts";
import type { LogPosition } from "./format.ts";
import { OBJECT_BYTES } from "./run-writer.ts";

/** An applied entry and the state after it. */
export interface ShippedEntry {
  /** The encoded command. Empty for an entry that only takes up an index. */
  readonly data: Uint8Array;
  readonly after: Omit<LogPosition, "atMs">;
}

/** A run that continues the archive. */
export interface Continuation {
  /** The entries between the end of the archive and the first entry that the machine got. */
  readonly backlog: readonly ShippedEntry[];
  /** The age of the snapshot that the run builds on. Infinity asks for a new one. */
  readonly snapshotAgeMs: number;
  /** The amount of log since that snapshot. */
  readonly entries: number;
  readonly bytes: number;
}

/** A job for the host, which answers with `done` or `failed`. A failed job is repeated unchanged. */
export type ShipperJob =
  /** Finds the end of the archive, and continues it if possible. */
  | { type: "locate" }
  | { type: "piece"; entries: readonly ShippedEntry[] }
  /** Starts a run at the captured snapshot. If it is linked, the current run ends exactly there. */
  | { type: "begin"; isLinked: boolean }
  /** Writes the next part of the captured snapshot. */
  | { type: "part" }
  /** Checks that the run is still there. */
  | { type: "audit" };

/** `capture` takes a view of the store at once, and has no answer. */
export type ShipperEffect = ShipperJob | { type: "capture" };

/** What the host tells the machine. */
export type ShipperInput =
  | { type: "timeout" }
  | { type: "applied"; entry: ShippedEntry }
  /** A restore has replaced the store, or the archive is damaged. Only a new snapshot helps. */
  | { type: "cut" }
  /** Writes the waiting entries now. */
  | { type: "flush" }
  | { type: "done"; continuation?: Continuation | null; isComplete?: boolean }
  /** The job failed. `isLost` means that the run is damaged and cannot go on, so a new one starts from a snapshot. */
  | { type: "failed"; isLost: boolean };

/** The machine's settings. */
export interface ShipperOptions {
  readonly everyMs: number;
  readonly snapshotEveryMs: number;
  readonly waitingBytesMax: number;
}

/** A snapshot is due early after this much log, to keep a replay at about 20 s. */
const REPLAY_ENTRIES_MAX = 1_500_000;
const REPLAY_BYTES_MAX = 1024 * 1024 * 1024;
/** The memory that a waiting entry takes besides its data. */
const ENTRY_BYTES = 200;
const RETRY_MS = 250;
const RETRY_MS_MAX = 15_000;
const AUDIT_MS = 60_000;
/** The time of writes that were applied before this leadership, or that the archive has lost. */
const UNKNOWN = -Infinity;
const NO_EFFECTS: ShipperEffect[] = [];

/** Entries that will become one piece. */
interface Batch {
  readonly entries: ShippedEntry[];
  bytes: number;
  /** When its first command was applied. Infinity if it has none. */
  sinceMs: number;
  isClosed: boolean;
}

/** A snapshot that has been captured and is not yet stored. */
interface Capture {
  /** How many batches precede it and still go into the old run. */
  batchesBefore: number;
  /** True once the new run for this snapshot has begun. */
  hasRun: boolean;
  /** When the first write was applied that only this snapshot has. Infinity if the log has no gap. */
  readonly gapSinceMs: number;
}

/** The shipper of one leadership. */
export class Shipper {
  readonly #options: ShipperOptions;
  #batches: Batch[] = [];
  #waitingBytes = 0;
  /** When the first write was applied that is neither queued nor captured. While that is set, entries are dropped. */
  #gapSinceMs = Infinity;
  #capture: Capture | null = null;
  #isLocated = false;
  #job: ShipperJob | null = null;
  #isBusy = false;
  #wasPiece = false;
  #failures = 0;
  #notBeforeMs: number;
  #auditAtMs = Infinity;
  #snapshotAtMs = Infinity;
  #replay = { entries: 0, bytes: 0 };

  constructor(options: ShipperOptions, nowMs: number) {
    this.#options = options;
    this.#notBeforeMs = nowMs;
  }

  get deadline(): number | null {
    if (this.#isBusy) return null;
    const isUrgent = this.#job !== null || !this.#isLocated || this.#capture !== null || this.#gapSinceMs < Infinity;
    return Math.max(
      this.#notBeforeMs,
      isUrgent ? -Infinity : Math.min(this.#pieceAtMs, this.#snapshotAtMs, this.#auditAtMs),
    );
  }

  /** True while a write or a snapshot is waiting to be stored. */
  get isBehind(): boolean {
    return !this.#isLocated || this.#capture !== null || Math.min(this.#gapSinceMs, this.#pieceAtMs) < Infinity;
  }

  /** When the next snapshot is due. */
  get snapshotAtMs(): number {
    return this.#snapshotAtMs;
  }

  /** True if the current run can be restored. */
  get isRestorable(): boolean {
    return this.#capture?.hasRun !== true || this.#capture.gapSinceMs === Infinity;
  }

  /** The age of the oldest write that a restore would lack: 0 if there is none, Infinity if it is unknown. */
  lagMs(nowMs: number): number {
    if (!this.#isLocated) return Infinity;
    const queuedMs = this.#batches.find(({ sinceMs }) => sinceMs < Infinity)?.sinceMs ?? Infinity;
    return Math.max(0, nowMs - Math.min(queuedMs, this.#gapSinceMs, this.#capture?.gapSinceMs ?? Infinity));
  }

  step(nowMs: number, input: ShipperInput): ShipperEffect[] {
    switch (input.type) {
      // These two come in the middle of an apply, so they only move the deadline.
      case "applied":
        if (this.#waitingBytes > this.#options.waitingBytesMax) this.#gapSinceMs = Math.min(this.#gapSinceMs, nowMs);
        if (this.#gapSinceMs === Infinity) this.#queue(input.entry, nowMs);
        return NO_EFFECTS;
      case "cut":
        this.#gapSinceMs = Math.min(this.#gapSinceMs, nowMs);
        return NO_EFFECTS;
      case "flush":
        if (this.#pieceAtMs < Infinity) this.#close();
        break;
      case "done":
        this.#done(nowMs, input);
        break;
      case "failed":
        this.#isBusy = false;
        this.#notBeforeMs = nowMs + backoffMs(this.#failures++, RETRY_MS, RETRY_MS_MAX);
        if (input.isLost) this.#startOver();
        break;
      case "timeout":
        break;
      default:
        unreachable(input);
    }
    return this.#next(nowMs);
  }

  get #pieceAtMs(): number {
    const batch = this.#batches[0];
    if (batch === undefined) return Infinity;
    return batch.isClosed ? -Infinity : batch.sinceMs + this.#options.everyMs;
  }

  #queue(entry: ShippedEntry, atMs: number): void {
    let batch = this.#batches.at(-1);
    if (batch === undefined || batch.isClosed)
      this.#batches.push((batch = { entries: [], bytes: 0, sinceMs: Infinity, isClosed: false }));
    const bytes = entry.data.length + ENTRY_BYTES;
    batch.entries.push(entry);
    batch.bytes += bytes;
    batch.isClosed = batch.bytes >= OBJECT_BYTES;
    if (entry.data.length > 0) batch.sinceMs = Math.min(batch.sinceMs, atMs);
    this.#waitingBytes += bytes;
    const replay = this.#replay;
    replay.bytes += entry.data.length;
    if (++replay.entries > REPLAY_ENTRIES_MAX || replay.bytes > REPLAY_BYTES_MAX) this.#snapshotAtMs = -Infinity;
  }

  #close(): void {
    for (const batch of this.#batches) batch.isClosed = true;
  }

  #done(nowMs: number, { continuation, isComplete }: Extract<ShipperInput, { type: "done" }>): void {
    const type = this.#job?.type;
    this.#job = null;
    this.#isBusy = false;
    this.#wasPiece = type === "piece";
    if (type !== "piece" && type !== "part") this.#auditAtMs = nowMs + AUDIT_MS;
    // Keep backing off from a storage that loses each run right after it has begun.
    if (type !== "begin") this.#failures = 0;
    const capture = this.#capture;
    if (type === "locate") this.#located(nowMs, continuation ?? null);
    if (type === "begin" && capture !== null) capture.hasRun = true;
    if (type === "part" && isComplete === true) this.#capture = null;
    if (type === "piece") {
      this.#waitingBytes -= this.#batches.shift()?.bytes ?? 0;
      if (capture?.hasRun === false) capture.batchesBefore--;
    }
  }

  #located(nowMs: number, continuation: Continuation | null): void {
    if (continuation === null) return this.#startOver();
    const { backlog, snapshotAgeMs, entries, bytes } = continuation;
    this.#isLocated = true;
    this.#snapshotAtMs = nowMs + this.#options.snapshotEveryMs - snapshotAgeMs;
    this.#replay = { entries, bytes };
    const later = this.#batches;
    this.#batches = [];
    for (const entry of backlog) this.#queue(entry, UNKNOWN);
    for (const batch of later) {
      this.#waitingBytes -= batch.bytes;
      for (const entry of batch.entries) this.#queue(entry, batch.sinceMs);
    }
  }

  #startOver(): void {
    this.#isLocated = true;
    this.#job = this.#capture = null;
    this.#batches = [];
    this.#waitingBytes = 0;
    this.#gapSinceMs = UNKNOWN;
  }

  #next(nowMs: number): ShipperEffect[] {
    if (this.#isBusy || nowMs < this.#notBeforeMs) return NO_EFFECTS;
    const effects: ShipperEffect[] = [];
    if (this.#job === null && this.#isLocated && this.#capture === null && this.#wantsSnapshot(nowMs)) {
      this.#close();
      this.#capture = { batchesBefore: this.#batches.length, hasRun: false, gapSinceMs: this.#gapSinceMs };
      this.#gapSinceMs = Infinity;
      this.#snapshotAtMs = nowMs + this.#options.snapshotEveryMs;
      this.#replay = { entries: 0, bytes: 0 };
      effects.push({ type: "capture" });
    }
    this.#job ??= this.#choose(nowMs);
    this.#isBusy = this.#job !== null;
    return this.#job === null ? effects : [...effects, this.#job];
  }

  /** A full queue is written first. Otherwise it would overflow again right after the snapshot. */
  #wantsSnapshot(nowMs: number): boolean {
    if (this.#gapSinceMs === Infinity) return nowMs >= this.#snapshotAtMs;
    return this.#waitingBytes <= this.#options.waitingBytesMax / 2;
  }

  #choose(nowMs: number): ShipperJob | null {
    if (!this.#isLocated) return { type: "locate" };
    const capture = this.#capture;
    if (capture?.hasRun === false && capture.batchesBefore === 0)
      return { type: "begin", isLinked: capture.gapSinceMs === Infinity };
    const batch = this.#batches[0];
    const isDue = batch !== undefined && (nowMs >= this.#pieceAtMs || this.#gapSinceMs < Infinity);
    // Pieces and parts take turns, so that neither a large snapshot nor a busy log holds up the other.
    if (capture?.hasRun === true && (!isDue || this.#wasPiece)) return { type: "part" };
    if (nowMs >= this.#auditAtMs) return { type: "audit" };
    if (!isDue) return null;
    batch.isClosed = true;
    return { type: "piece", entries: batch.entries };
  }
}
