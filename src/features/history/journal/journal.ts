// A server's journal: records each applied write, cuts the rows into segments, and looks after their files.
//
// New rows collect in the "tail". A cut turns the tail into a segment, which leads from one state of the store to
// another, and is saved as a file. The "chain" is the segments that lead up to the present without a gap. Only those
// are read. See DESIGN.md.
import type { Timer } from "../../../host/timers.ts";
import { type HostTraits, traitsOf } from "../../../host/traits.ts";
import type { SnapshotPoint } from "../../../raft/types.ts";
import type { Change } from "../../../state/change.ts";
import type { Author, Command } from "../../../state/command.ts";
import type { StoredTable } from "../../../state/storage/stored-tables.ts";
import type { StateStore } from "../../../state/store.ts";
import type { Chunks } from "../../../util/chunks.ts";
import { STORED_ONCE_FORMAT } from "../../../version.ts";
import { BriefValues } from "./brief-values.ts";
import { JournalFiles } from "./segment-files.ts";
import { heldBytesMax, type JournalHost, pause } from "./host.ts";
import { jumpEvent, RESTORE_EVENT } from "./kept-records.ts";
import { isOfExpiringKey, withoutInterimValues } from "./lasting-keys.ts";
import { JournalReader } from "./reader.ts";
import { expireReplaced, forgetReplaced, readReplaced, saveReplaced } from "./replaced-store.ts";
import type { JournalView, KeptChange } from "./rows.ts";
import { Scrubber } from "./scrub-forgotten.ts";
import { type Boundary, type Segment, SEGMENT_SHARE, tailBytes, type SegmentContent } from "./segment.ts";
import { storeDifference } from "./store-difference.ts";
import { JournalTail, type TailMark } from "./tail.ts";
import { Thinner } from "./thin-hot-keys.ts";

const STORED_BLOCKS_MAX = 1024;
const MAINTENANCE_MS = 3_600_000;
/** How long a snapshot or a restore waits for the journal's file. */
const SAVE_WAIT_MS = 30_000;
const SLICE_RECORDS = 500;
const SLICE_BYTES = 1024 * 1024;
/** A write with more changes is encoded in turns, and ends its segment. */
const CHANGES_AT_ONCE = 4096;

/** The history before `index` cannot be fetched. */
export interface FetchFailure {
  readonly index: number;
  readonly why: string;
}

/** Fills gaps from other servers. */
export interface GapFiller {
  /** Set while the attempts keep failing. */
  readonly failure: FetchFailure | null;
  /** True while another server may still have what is missing. */
  readonly isSearching: boolean;
  search(): void;
  /** A gap is about to cut these segments off. */
  setAside(chain: readonly Segment[]): void;
}

/** The journal of one server. */
export class Journal {
  readonly markName: string = "journal";
  readonly isOn: boolean;
  readonly files: JournalFiles;
  readonly scrubber: Scrubber;
  readonly #host: JournalHost;
  readonly #state: () => StateStore;
  readonly #filler: () => GapFiller | null;
  #tail: JournalTail;
  readonly #thinner: Thinner;
  readonly #brief: BriefValues;
  readonly #traits: HostTraits;
  readonly #tailBytes: number;
  readonly #writeBytes: number;
  #replacedUntil = 0;
  #maintenance: Promise<void> = Promise.resolve();
  #isMaintenanceQueued = false;
  #timer: Timer | null = null;

  constructor(host: JournalHost, state: () => StateStore, filler: () => GapFiller | null) {
    const { journal, platform } = host;
    this.isOn = journal.keepMs > 0;
    this.#host = host;
    this.#state = state;
    this.#filler = filler;
    this.files = new JournalFiles(host, { lost: () => filler()?.search(), diskFull: () => this.giveWay() });
    this.#thinner = new Thinner(host, this.files, state);
    this.#brief = new BriefValues(host.log);
    this.scrubber = new Scrubber(host, this.files);
    this.#tail = this.#newTail(platform.tables?.table("journal"));
    this.#traits = traitsOf(platform);
    this.#tailBytes = tailBytes(host);
    this.#writeBytes = Math.min(heldBytesMax(host), journal.bytesMax / 2);
  }

  /** The state of the tail. A store on table storage saves it with every entry. */
  get mark(): Readonly<TailMark> {
    return this.#tail.mark;
  }

  /** No restore came after this index. Before this run began, one may have come at any. */
  get replacedUntil(): number {
    return this.#replacedUntil;
  }

  /** True while other servers may still supply older segments. */
  get isSearching(): boolean {
    return this.#filler()?.isSearching === true;
  }

  get fetchFailure(): FetchFailure | null {
    return this.#filler()?.failure ?? null;
  }

  /** Starts at the loaded store. @param saved the mark from table storage, if the last entry was saved with one. */
  start(saved?: TailMark): void {
    if (saved !== undefined && this.isOn) this.#tail.mark = saved;
    else this.restart();
    this.#noteOtherStore();
    // An agent on tables starts at each wake-up, so it looks after its files only when it writes one.
    if (!this.#traits.storesRows) this.#scheduleMaintenance();
    if (!this.#traits.storesRows || (saved !== undefined && !this.isOn)) void this.maintain();
  }

  stop(): void {
    this.files.isStopped = true;
    this.#host.timers.cancel(this.#timer);
  }

  /** Continues at the store's present state, without the rows that lead up to it. */
  restart(): void {
    this.#filler()?.setAside(this.files.chain(this.mark.from));
    this.#tail.restart(this.#boundary(this.#host.platform.wall()));
    this.#noteOtherStore();
    this.#thinner.mayStartAt(this.mark.from.index);
    this.#filler()?.search();
  }

  /** The tail begins at a store whose keys may have come from elsewhere, with indexes that tell nothing. */
  #noteOtherStore(): void {
    this.#replacedUntil = this.mark.from.index;
    this.#brief.forgetAges();
  }

  /** Records a command that was just applied. Never throws. */
  record(
    index: number,
    atMs: number,
    { by, forget }: Pick<Command, "by" | "forget">,
    changes: readonly Change[],
    previousIndex: number = index - 1,
  ): void {
    if (!this.isOn) return;
    const tail = this.#tail;
    try {
      const bytesMax = tail.bytes + this.#writeBytes;
      if (index > previousIndex + 1) tail.add(index, atMs, by, jumpEvent(previousIndex));
      const kept = withoutInterimValues(changes);
      if (
        kept.length > CHANGES_AT_ONCE &&
        this.#traits.mayPause &&
        forget === undefined &&
        !kept.every(isOfExpiringKey)
      )
        return this.#recordInTurns(kept, this.#boundary(atMs), by, bytesMax);
      for (const change of kept) tail.change(index, atMs, by, change, bytesMax, this.#brief);
      if (forget !== undefined) {
        tail.forget(index, atMs, by, forget);
        // If this entry is being replayed, so were those with the forgotten values.
        this.scrubber.invalidate().catch(() => {});
      }
      tail.endWrite();
      if (forget !== undefined || this.#isDue(atMs)) this.cut();
    } catch (error) {
      this.#host.log("error", "failed to record a write in the journal, which now begins after it", { index, error });
      this.restart();
    }
  }

  /** Readers and snapshots wait for the segment's content, so nobody sees a part of the write. */
  #recordInTurns(changes: readonly KeptChange[], to: Boundary, by: Author | undefined, bytesMax: number): void {
    const rows = this.#tail;
    const source = this.#addInTurns(rows, changes, to, by, bytesMax).then(() => {
      segment.bytes = rows.bytes;
      return rows.content(0);
    });
    const from = { ...rows.mark.from, atMs: Math.min(rows.mark.from.atMs, to.atMs) };
    const segment: Segment = { from, to, bytes: rows.bytes, forgets: [], source };
    this.files.add(segment);
    this.#tail = this.#newTail();
    this.#tail.restart(to);
    void this.files.save();
    void this.maintain();
  }

  async #addInTurns(
    rows: JournalTail,
    changes: Iterable<KeptChange | null>,
    { index, atMs }: Boundary,
    by: Author | undefined,
    bytesMax: number,
  ): Promise<void> {
    let count = 0;
    let bytes = rows.bytes;
    for (const change of changes) {
      if (change !== null) rows.change(index, atMs, by, change, bytesMax);
      if (++count < SLICE_RECORDS && rows.bytes - bytes < SLICE_BYTES) continue;
      count = 0;
      bytes = rows.bytes;
      await pause(this.#host);
    }
  }

  #isDue(nowMs: number): boolean {
    const { bytes, mark } = this.#tail;
    if (bytes >= this.#tailBytes || (this.#traits.billsRows && mark.blocks >= STORED_BLOCKS_MAX)) return true;
    return bytes > 0 && nowMs - mark.from.atMs > this.#host.journal.keepMs * SEGMENT_SHARE;
  }

  /** Ends a segment at the store's present state. On table storage, call it only while an entry is applied. */
  cut(): void {
    const { from, lastIndex } = this.mark;
    if (!this.isOn || this.#state().lastIndex === from.index) return;
    const segment = this.#tailSegment(0);
    this.files.add(segment);
    this.#tail.restart(segment.to);
    this.#tail.mark.lastIndex = lastIndex;
    void this.files.save();
    void this.maintain();
  }

  /** Writes all rows to files, so that the log can be cut. It gives up if the disk fails or hangs. */
  async flush(): Promise<void> {
    if (!this.isOn) return;
    this.cut();
    this.#thinner.mayStartAt(this.mark.from.index);
    await this.saved();
  }

  /** Waits for the segments' files, and for all that was queued before them. It gives up if the disk fails or hangs. */
  async saved(): Promise<void> {
    if (!this.isOn) return;
    const { timers } = this.#host;
    await new Promise<void>((resolve) => {
      const timer = timers.after(SAVE_WAIT_MS, resolve);
      void this.files.save().then(() => {
        timers.cancel(timer);
        resolve();
      });
    });
  }

  /** The snapshot after the last `flush` is durable. */
  snapshotTaken(): void {
    this.#thinner.forgetOldStarts();
  }

  /** The disk refused a write for lack of space, so the journal frees half of its own. */
  giveWay(): void {
    if (this.isOn && this.files.room.refused()) void this.maintain();
  }

  /** Records a restore as one write. Call `cut` before the store is replaced, and this afterwards. */
  restored(replaced: StateStore, point: SnapshotPoint, atMs: number, by: Author | undefined): void {
    const { from } = this.mark;
    const to = this.#boundary(atMs);
    const source = this.#restoreContent(storeDifference(replaced, this.#state()), from.index, to, by ?? "restore");
    this.files.add({ from: { ...from, atMs: Math.min(from.atMs, atMs) }, to, bytes: 0, forgets: [], source });
    this.#tail.restart(to);
    this.#noteOtherStore();
    const view = replaced.snapshot();
    void this.files.save();
    this.files
      .inTurn(() => saveReplaced(this.#host, to, point, view))
      .catch((error: unknown) =>
        this.#host.log("warn", "failed to save the replaced store, so this server cannot undo the restore", { error }),
      );
    void this.maintain();
  }

  async #restoreContent(
    changes: Iterable<KeptChange | null>,
    previousIndex: number,
    to: Boundary,
    by: Author,
  ): Promise<SegmentContent> {
    const rows = this.#newTail();
    const { index, atMs } = to;
    await this.#addInTurns(rows, changes, to, by, this.#writeBytes);
    if (index > previousIndex + 1) rows.add(index, atMs, by, jumpEvent(previousIndex));
    rows.add(index, atMs, by, RESTORE_EVENT);
    return rows.content(0);
  }

  /** The snapshot that the restore at this index replaced, or null if this server does not have it. */
  async replacedBy(index: number): Promise<Chunks | null> {
    const { blobs } = this.#host.platform;
    await this.maintain();
    const chain = this.files.chain(this.mark.from);
    // Behind a gap, this server may have missed a `history forget`.
    if ((chain.at(-1) ?? this.mark).from.index > index) return null;
    await this.files.inTurn(() =>
      forgetReplaced(
        this.#host,
        chain.flatMap(({ forgets }) => forgets),
      ),
    );
    return readReplaced(blobs, index);
  }

  /** The folders whose large values gave way in the last day. */
  async crowdedFolders(): Promise<string[]> {
    return this.isOn ? await this.#thinner.crowded.recent() : [];
  }

  /** Must settle before `view` is called with the same index. */
  async prepare(after: number): Promise<void> {
    if (after >= this.mark.from.index) return;
    await this.files.load();
    if (this.#traits.storesRows) await this.maintain();
  }

  /** The journal as it is now. The view may leave out the rows up to the index `after`. */
  view(after: number): JournalView {
    return new JournalReader(this.#host, this.files, [
      this.#tailSegment(after),
      ...this.files.chain(this.mark.from, after),
    ]);
  }

  /** Deletes what is too old or too much, and removes forgotten values. Never rejects. */
  maintain(): Promise<void> {
    if (this.#isMaintenanceQueued) return this.#maintenance;
    this.#isMaintenanceQueued = true;
    const { files } = this;
    return (this.#maintenance = this.#maintenance.then(async () => {
      this.#isMaintenanceQueued = false;
      try {
        await files.trim(
          () => this.mark.from,
          () => this.isSearching,
          (chain, bytesMax) => this.#thinner.run(chain, bytesMax),
        );
        await files.inTurn(() => expireReplaced(this.#host, files.clock.nowMs));
        await this.scrubber.run(files.chain(this.mark.from));
      } catch (error) {
        if (!files.isStopped) this.#host.log("warn", "failed to clean up the journal's files", { error });
      }
    }));
  }

  #scheduleMaintenance(): void {
    if (!this.isOn) return;
    const { timers, journal, platform } = this.#host;
    this.#timer = timers.after(Math.min(MAINTENANCE_MS, journal.keepMs * SEGMENT_SHARE), () => {
      this.#scheduleMaintenance();
      if (this.#isDue(platform.wall())) this.cut();
      void this.files.save();
      void this.maintain();
    });
  }

  #newTail(table?: StoredTable): JournalTail {
    return new JournalTail(this.#host.journal.exclude, () => this.#state().formatVersion >= STORED_ONCE_FORMAT, table);
  }

  #tailSegment(after: number): Segment {
    const content = this.#tail.content(after);
    const { from, lastMs, bytes } = this.mark;
    return { from, to: this.#boundary(lastMs), bytes, forgets: content.forgets, source: Promise.resolve(content) };
  }

  #boundary(atMs: number): Boundary {
    const state = this.#state();
    return { index: state.lastIndex, atMs, hash: state.hash() };
  }
}
