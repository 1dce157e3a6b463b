// A simulated disk, with a log and blobs that outlive the process. It gives only the guarantees of `LogStore` and
// `Blobs` in platform.ts. A crash may drop unsynced batches from the end of the log. Syncs take time and may stall. The
// disk may fill up or fail, and stored data may be corrupt when read.
import { MemoryBlobs, MemoryLogStore } from "../../src/host/memory-store.ts";
import type { BlobWriter, Blobs, LargeEntries, LoadedLog, LogBatch, LogStore } from "../../src/platform.ts";
import type { Entry, HardState } from "../../src/raft/types.ts";
import { OperationalError } from "../../src/types/error.ts";
import { concat } from "../../src/util/bytes.ts";
import type { Random } from "../../src/util/random.ts";
import type { EventQueue } from "./event-queue.ts";
import { between, chance } from "./streams.ts";

/** The part of the log that would survive a power cut now. It can be inspected synchronously. */
export class DurableLog extends MemoryLogStore {
  hardState: HardState | null = null;
  baseIndex = 0;
  #baseTerm = 0;
  #entries: Entry[] = [];

  get lastIndex(): number {
    return this.baseIndex + this.#entries.length;
  }

  /** The term of the entry at `index`; null when it is not there. */
  termAt(index: number): number | null {
    return index === this.baseIndex ? this.#baseTerm : (this.#entries[index - this.baseIndex - 1]?.term ?? null);
  }

  /** Those of the entries in [from, to] that are there. */
  between(from: number, to: number): Entry[] {
    return this.#entries.slice(Math.max(0, from - this.baseIndex - 1), Math.max(0, to - this.baseIndex));
  }

  override append(batch: LogBatch): void {
    super.append(batch);
    const [first] = batch.entries;
    if (first !== undefined) this.#entries.length = first.index - this.baseIndex - 1;
    for (const entry of batch.entries) this.#entries.push(entry);
    if (batch.hardState !== null) this.hardState = { ...batch.hardState };
  }

  override compact(index: number, term: number): void {
    super.compact(index, term);
    if (index <= this.baseIndex) return;
    this.#entries.splice(0, index - this.baseIndex);
    this.baseIndex = index;
    this.#baseTerm = term;
  }

  override reset(index: number, term: number): void {
    super.reset(index, term);
    this.#entries = [];
    this.baseIndex = index;
    this.#baseTerm = term;
  }
}

/** A log operation that is not durable yet. */
interface Operation {
  readonly hasEntries: boolean;
  /** The number of entries and records. A batch with more than one can be torn. */
  readonly size: number;
  apply(store: MemoryLogStore): void;
  resolve(): void;
  reject(error: OperationalError): void;
}

/** The disk's dependencies and settings. */
export interface DiskOptions {
  readonly events: EventQueue;
  readonly random: Random;
  /** The minimum and maximum sync time. */
  readonly syncMs: readonly [number, number];
  /** Entries of this size can be read back. If absent, none can. */
  readonly largeBytesMin?: number | undefined;
  fired(kind: string): void;
}

/** The minimum and maximum time of a blob operation. */
const BLOB_MS: readonly [number, number] = [0.1, 2];
/** How often a stalled sync checks whether it can continue. */
const STALL_LOOK_MS = 50;

/** The disk's active faults. */
interface DiskFaults {
  /** Every sync takes this much longer. */
  slowMs: number;
  /** No sync completes before this time. */
  stallUntilMs: number;
  full: boolean;
  /** The next sync fails. */
  failsNextSync: boolean;
  /** Snapshots cannot be written. */
  refusesBlobs: boolean;
  /** Entries cannot be read back. */
  refusesReads: boolean;
  /** Whether a crash can lose unsynced writes. */
  loses: boolean;
}

const healthy = (): DiskFaults => ({
  slowMs: 0,
  stallUntilMs: 0,
  full: false,
  failsNextSync: false,
  refusesBlobs: false,
  refusesReads: false,
  loses: false,
});

export class SimDisk {
  faults: DiskFaults = healthy();
  /** The corruption that `load` reports, or null if the log is intact. */
  damage: string | null = null;
  /** A blob was lost or damaged, which may prevent the next start. */
  isSuspect = false;
  /** Everything is gone, and the server does not know. */
  isWiped = false;
  /** It has refused a write for lack of space. */
  hasBeenFull = false;
  /** Called at the next write to the log. */
  onWrite: (() => void) | null = null;
  readonly #options: DiskOptions;
  #log = new DurableLog();
  #blobs = new MemoryBlobs();
  /** The operations in the current sync, and those waiting for the next. */
  #flight: Operation[] = [];
  #waiting: Operation[] = [];
  /** After a failed sync, all writes fail until the process restarts. */
  #failure: OperationalError | null = null;

  constructor(options: DiskOptions) {
    this.#options = options;
  }

  /** Opens the stores for one run of the process. `run` invokes a callback unless that run has ended. */
  open(run: (then: () => void) => void): { log: LogStore; blobs: Blobs } {
    this.#failure = null;
    const { largeBytesMin: bytesMin } = this.#options;
    const large = bytesMin === undefined ? undefined : { bytesMin, read: this.#read.bind(this, run, bytesMin) };
    return { log: new LifeLog(this, run, large), blobs: new LifeBlobs(this, run) };
  }

  /** The durable part of the log. */
  get durable(): DurableLog {
    return this.#log;
  }

  /** True when something is written and not synced. */
  get isBusy(): boolean {
    return this.#flight.length > 0;
  }

  /** True if a storage error is expected in this run. */
  get isExcused(): boolean {
    return this.#failure !== null || this.isLost;
  }

  /** True if durable data was lost, so that the server must be replaced. */
  get isLost(): boolean {
    return this.damage !== null || this.isSuspect || this.isWiped;
  }

  /** Simulates a crash or power cut. Unsynced batches are lost from a random point onwards. */
  crash(): void {
    const { random, fired } = this.#options;
    const unsynced = [...this.#flight, ...this.#waiting];
    this.#flight = [];
    this.#waiting = [];
    this.onWrite = null;
    if (unsynced.length === 0) return;
    const kept = this.faults.loses ? random.below(unsynced.length + 1) : unsynced.length;
    for (const operation of unsynced.slice(0, kept)) operation.apply(this.#log);
    if (kept === unsynced.length) return;
    fired("disk-lost-writes");
    // A partly written batch is discarded entirely.
    if ((unsynced[kept] as Operation).size > 1) fired("disk-torn-batch");
  }

  /** Erases the disk. */
  wipe(): void {
    this.crash();
    this.#log = new DurableLog();
    this.#blobs = new MemoryBlobs();
    this.damage = null;
    this.faults = healthy();
    this.isWiped = true;
  }

  heal(): void {
    this.faults = healthy();
  }

  /** Names of the snapshots, oldest first. */
  snapshots(): Promise<string[]> {
    return this.#blobs.list("snapshots/");
  }

  /** Corrupts or truncates a blob. */
  async misdirect(name: string, random: Random): Promise<void> {
    const bytes = await this.#blobs.read(name);
    if (bytes === null) return;
    if (chance(random, 0.5)) await this.#blobs.write(name, bytes.subarray(0, random.below(bytes.length)));
    else {
      bytes[random.below(bytes.length)]! ^= 1 << random.below(8);
      await this.#blobs.write(name, bytes);
    }
  }

  async lose(name: string): Promise<void> {
    await this.#blobs.delete(name);
  }

  // ---------------------------------------------------------------------------------------- what the stores call

  load(run: (then: () => void) => void): Promise<LoadedLog> {
    return new Promise((resolve, reject) => {
      this.#options.events.after(between(this.#options.random, ...BLOB_MS), () =>
        run(() => {
          if (this.damage !== null) {
            this.#options.fired("disk-damage-found");
            reject(new OperationalError("storage-failed", `The Raft log is damaged: ${this.damage}`));
          } else this.#log.load().then(resolve, reject);
        }),
      );
    });
  }

  /** A read waits for a slow or stalled disk, so that the log can be compacted or replaced meanwhile. */
  #read(run: (then: () => void) => void, bytesMin: number, from: number, to: number): Promise<Entry[]> {
    const { events, random, fired } = this.#options;
    return new Promise((resolve, reject) => {
      const end = (): void => {
        if (events.now < this.faults.stallUntilMs) return void events.after(STALL_LOOK_MS, end);
        run(() => {
          if (!this.faults.refusesReads)
            return resolve(this.#log.between(from, to).filter(({ data }) => data.length >= bytesMin));
          fired("disk-read-error");
          reject(new OperationalError("storage-failed", "Cannot read the Raft log: EIO"));
        });
      };
      events.after(between(random, ...BLOB_MS) + this.faults.slowMs, end);
    });
  }

  write(
    run: (then: () => void) => void,
    hasEntries: boolean,
    size: number,
    apply: (store: MemoryLogStore) => void,
  ): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ hasEntries, size, apply, resolve, reject });
      const told = this.onWrite;
      this.onWrite = null;
      told?.();
      if (this.#flight.length === 0) this.#sync(run);
    });
  }

  #sync(run: (then: () => void) => void): void {
    const { events, random, syncMs } = this.#options;
    this.#flight = this.#waiting;
    this.#waiting = [];
    // Poll, so that the sync resumes if the stall is lifted early.
    const end = (): void => {
      if (events.now < this.faults.stallUntilMs) events.after(STALL_LOOK_MS, end);
      else run(() => this.#synced(run));
    };
    events.after(between(random, ...syncMs) + this.faults.slowMs, end);
  }

  #synced(run: (then: () => void) => void): void {
    const { random, fired } = this.#options;
    const flight = this.#flight;
    this.#flight = [];
    if (this.faults.failsNextSync) {
      this.faults.failsNextSync = false;
      fired("disk-sync-error");
      this.#failure = new OperationalError("storage-failed", "Cannot sync the Raft log: EIO");
      const written = random.below(flight.length + 1);
      for (const operation of flight.slice(0, written)) operation.apply(this.#log);
      this.#rejectAll([...flight, ...this.#waiting], this.#failure);
      return;
    }
    // Writes without entries use the reserved space.
    if (this.faults.full && flight.some(({ hasEntries }) => hasEntries)) {
      fired("disk-full");
      this.hasBeenFull = true;
      const rejected = [...flight, ...this.#waiting];
      this.#rejectAll(rejected, new OperationalError("disk-full", "No space is left for the Raft log"));
      return;
    }
    for (const operation of flight) operation.apply(this.#log);
    for (const operation of flight) operation.resolve();
    if (this.#waiting.length > 0) this.#sync(run);
  }

  #rejectAll(operations: readonly Operation[], error: OperationalError): void {
    this.#waiting = [];
    for (const operation of operations) operation.reject(error);
  }

  /** Runs a blob operation after a delay. */
  blob<T>(run: (then: () => void) => void, isWrite: boolean, use: (blobs: MemoryBlobs) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#options.events.after(between(this.#options.random, ...BLOB_MS), () =>
        run(() => {
          if (isWrite && this.faults.refusesBlobs) {
            this.#options.fired("disk-snapshot-refused");
            this.hasBeenFull = true;
            reject(new OperationalError("disk-full", "No space is left for blobs"));
          } else use(this.#blobs).then(resolve, reject);
        }),
      );
    });
  }
}

class LifeLog implements LogStore {
  readonly large: LargeEntries | undefined;
  readonly #disk: SimDisk;
  readonly #run: (then: () => void) => void;

  constructor(disk: SimDisk, run: (then: () => void) => void, large: LargeEntries | undefined) {
    this.large = large;
    this.#disk = disk;
    this.#run = run;
  }

  load(): Promise<LoadedLog> {
    return this.#disk.load(this.#run);
  }

  append(batch: LogBatch): Promise<void> {
    const { entries, hardState } = batch;
    const size = entries.length + (hardState === null ? 0 : 1);
    return this.#disk.write(this.#run, entries.length > 0, size, (store) => store.append(batch));
  }

  compact(index: number, term: number): Promise<void> {
    return this.#disk.write(this.#run, false, 1, (store) => store.compact(index, term));
  }

  reset(index: number, term: number): Promise<void> {
    return this.#disk.write(this.#run, false, 1, (store) => store.reset(index, term));
  }

  async close(): Promise<void> {}
}

class LifeBlobs implements Blobs {
  readonly #disk: SimDisk;
  readonly #run: (then: () => void) => void;

  constructor(disk: SimDisk, run: (then: () => void) => void) {
    this.#disk = disk;
    this.#run = run;
  }

  read(name: string): Promise<Uint8Array<ArrayBuffer> | null> {
    return this.#disk.blob(this.#run, false, (blobs) => blobs.read(name));
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    const own = bytes.slice();
    return this.#disk.blob(this.#run, true, (blobs) => blobs.write(name, own));
  }

  list(prefix: string): Promise<string[]> {
    return this.#disk.blob(this.#run, false, (blobs) => blobs.list(prefix));
  }

  delete(name: string): Promise<void> {
    return this.#disk.blob(this.#run, false, (blobs) => blobs.delete(name));
  }

  open(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    return this.#disk.blob(this.#run, false, (blobs) => blobs.open(name));
  }

  async create(name: string): Promise<BlobWriter> {
    await this.#disk.blob(this.#run, true, async () => {});
    const chunks: Uint8Array[] = [];
    return {
      write: async (chunk) => void chunks.push(chunk.slice()),
      commit: () => this.write(name, concat(chunks)),
      abort: async () => void chunks.splice(0),
    };
  }
}
