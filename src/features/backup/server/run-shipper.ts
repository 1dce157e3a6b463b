// Drives the shipper (../archive/shipper.ts), the machine that decides what a leader writes to the backup archive next.
// For one leadership, this feeds it the applied entries, and carries out its jobs on the archive.
import { decode, encode } from "../../../codec/value.ts";
import { shownUrl } from "../../../config/backup.ts";
import { MachineHost } from "../../../host/machine-host.ts";
import { pacer } from "../../../host/async-turns.ts";
import type { Timer } from "../../../host/timers.ts";
import { traitsOf } from "../../../host/traits.ts";
import { areWhole } from "../../../raft/log.ts";
import type { Entry, LogEntry } from "../../../raft/types.ts";
import { notLeader } from "../../../rpc/errors.ts";
import { readBack } from "../../../server/consensus/read-back.ts";
import { PART_BYTES } from "../../../server/snapshots/restore-through-log.ts";
import { indexAfterJump } from "../../../state/command.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import type { StateStore } from "../../../state/store.ts";
import { messageOf } from "../../../util/error-reason.ts";
import {
  ArchiveDamaged,
  asDamage,
  type RunOffset,
  type LogPosition,
  type Quiet,
  runName,
  type RunRecord,
} from "../archive/format.ts";
import { commandOf } from "../archive/apply-log.ts";
import { canReplay } from "../archive/proof.ts";
import { refuseNewPlaintext, type RunCursor, RunWriter, TakenOver } from "../archive/run-writer.ts";
import {
  type Continuation,
  type ShippedEntry,
  Shipper,
  type ShipperEffect,
  type ShipperInput,
  type ShipperJob,
} from "../archive/shipper.ts";
import { chainOf, checkChain, endOf, newestOf, survey } from "../archive/list-contents.ts";
import { type LeadingHost } from "./host.ts";

/** What a server that sleeps when idle keeps, so that a wake-up needs no new run and no request. */
interface Saved {
  /** Changes with the archive, the timeline and the key. */
  readonly place: string;
  readonly cursor: RunCursor;
  readonly snapshot: LogPosition;
}

interface Captured {
  readonly start: LogPosition;
  readonly origin: string;
  readonly quiet: Quiet;
  readonly store: StateStore;
  readonly records: Iterator<SnapshotRecord>;
}

const SAVED_BLOB = "backup-cursor";
/** Each new leader checks all runs back to the last snapshot. After this many, a new snapshot is cheaper than that. */
const CHAIN_RUNS_MAX = 20;
const NOTHING = new Uint8Array(0);

/** Writes the leader's log and snapshots to the archive. */
export class Shipping {
  /** The newest index that can be restored, or 0 if that is unknown. */
  storedIndex = 0;
  /** Why the last job failed, or "". */
  error = "";
  readonly #host: LeadingHost;
  readonly #needsMaintenance: () => void;
  readonly #machine: Shipper;
  readonly #driver: MachineHost<ShipperInput, ShipperEffect>;
  readonly #term: number;
  /** The state and the log at the start. The log may be compacted before the end of the archive is found. */
  readonly #before: { end: LogPosition; restoredIndex: number; baseTerm: number | null; entries: LogEntry[] };
  /**
   * Raft drops the data of large entries from memory (releases them), and such a compaction would remove it from the
   * disk too. So it is read back at the start.
   */
  readonly #readingBack: Promise<void>;
  #writer: RunWriter | null = null;
  #captured: Captured | null = null;
  /** The snapshot that the current run builds on. Null while the next one is being written. */
  #snapshot: LogPosition | null = null;
  #alarm: Timer | null = null;
  /** The log index of the last command or restore. */
  #lastWrite: number;
  /** The span without writes that ended with the first restore since the last capture. Null if there was no restore. */
  #beforeRestore: Quiet | null = null;
  /** The highest run number that is known to be taken. */
  #newestRun = 0;
  /** The cursor that was saved before a sleep. */
  #resumed: RunCursor | null = null;

  /** @param needsMaintenance is called after each snapshot, and when somebody else has begun a run */
  constructor(host: LeadingHost, needsMaintenance: () => void) {
    const { server, platform, timers, config } = host;
    const { raft, appliedIndex, state } = server;
    this.#host = host;
    this.#needsMaintenance = needsMaintenance;
    this.#term = raft.term;
    this.#before = {
      end: this.#now(),
      restoredIndex: state.timeline?.ModifyIndex ?? 0,
      baseTerm: raft.termAt(raft.baseIndex),
      entries: raft.baseIndex < appliedIndex ? raft.outlineBetween(raft.baseIndex + 1, appliedIndex) : [],
    };
    this.#lastWrite = this.#before.entries.findLast(({ kind }) => kind === "command")?.index ?? raft.baseIndex;
    const waitingBytesMax = Math.min(config.waitingBytesMax, timers.memory?.cacheBytes ?? Infinity);
    this.#readingBack = this.#readBack(waitingBytesMax);
    this.#machine = new Shipper({ ...config, waitingBytesMax }, platform.now());
    this.#driver = new MachineHost({
      machine: this.#machine,
      platform,
      timers,
      timeout: { type: "timeout" },
      perform: (effect) => (effect.type === "capture" ? this.#capture() : void this.#run(effect)),
      failed: (error) => host.log("error", "backups have stopped: this is a bug", { error }),
    });
    // Bypasses `#dispatch`, so that no alarm is set yet. Otherwise each wake-up of a Durable Object would cause the
    // next.
    this.#driver.dispatch({ type: "timeout" });
  }

  /** See `Shipper.lagMs`. */
  get lagMs(): number {
    return this.#driver.stopped ? Infinity : this.#machine.lagMs(this.#host.platform.now());
  }

  /** The run that is being written, once it can be restored. */
  get run(): RunRecord | null {
    return this.storedIndex === 0 ? null : (this.#writer?.cursor.record ?? null);
  }

  /** True while a job is being carried out. */
  get isBusy(): boolean {
    return this.#machine.deadline === null && !this.#driver.stopped;
  }

  /** Writes the waiting entries now. */
  flush(): void {
    this.#driver.dispatch({ type: "flush" });
  }

  /** Starts a run that depends on nothing in the archive. */
  startOver(): void {
    this.#dispatch({ type: "cut" });
  }

  stop(): void {
    this.#host.timers.cancel(this.#alarm);
    this.#driver.stop();
  }

  #dispatch(input: ShipperInput): void {
    this.#driver.dispatch(input);
    const { platform, timers, config } = this.#host;
    if (!traitsOf(platform).sleeps || this.#driver.stopped) return;
    // Wakes a sleeping server for writes that are not stored yet, and for the next snapshot.
    const soonMs = platform.now() + config.everyMs;
    const atMs = this.#machine.isBehind ? soonMs : Math.max(soonMs, this.#machine.snapshotAtMs);
    if (this.#machine.isBehind && this.#alarm?.pending === true && this.#alarm.at <= atMs) return;
    timers.cancel(this.#alarm);
    this.#alarm = timers.at(atMs, () => this.#dispatch({ type: "timeout" }), true);
  }

  applied(logIndex: number): void {
    const { raft, state } = this.#host.server;
    const entry = raft.entriesBetween(logIndex, logIndex)[0] as Entry;
    if (entry.kind === "command") this.#lastWrite = logIndex;
    const after = { logIndex, term: entry.term, index: state.lastIndex, hash: state.hash() };
    this.#dispatch({ type: "applied", entry: { data: dataOf(entry), after } });
  }

  replaced(): void {
    this.#beforeRestore ??= this.#quiet();
    this.#lastWrite = this.#host.server.appliedIndex;
    this.startOver();
  }

  #quiet(): Quiet {
    return { afterLogIndex: this.#lastWrite, untilMs: this.#host.platform.wall() };
  }

  #now(): LogPosition {
    const { server, platform } = this.#host;
    const { appliedIndex: logIndex, state } = server;
    return { logIndex, term: this.#term, index: state.lastIndex, hash: state.hash(), atMs: platform.wall() };
  }

  #capture(): void {
    const store = this.#host.server.state;
    this.#captured = {
      start: this.#now(),
      origin: store.timeline?.Origin ?? "",
      quiet: this.#beforeRestore ?? this.#quiet(),
      store,
      records: store.snapshot().records(),
    };
    this.#beforeRestore = null;
  }

  async #run(job: ShipperJob): Promise<void> {
    let outcome: ShipperInput;
    try {
      outcome = { type: "done", ...(await this.#carryOut(job)) };
      if (this.error !== "") this.#host.log("info", "the archive can be reached again");
      this.error = "";
    } catch (error) {
      if (this.#driver.stopped) return;
      const isLost = error instanceof ArchiveDamaged;
      if (isLost) this.storedIndex = 0;
      // This server wrote that piece itself, and then could not save its cursor. That is no damage.
      if (job.type === "piece" && error instanceof TakenOver && this.#writer?.cursor === this.#resumed)
        return this.#dispatch({ type: "failed", isLost });
      if (isLost || this.error === "")
        this.#host.log(
          "warn",
          `failed to write to the archive; ${isLost ? "starting from a new snapshot" : "retrying"}`,
          { error: messageOf(error) },
        );
      this.error = messageOf(error);
      this.#host.countFailure(this.error);
      outcome = { type: "failed", isLost };
    }
    this.#dispatch(outcome);
  }

  async #carryOut(job: ShipperJob): Promise<{ continuation?: Continuation | null; isComplete?: boolean }> {
    const writer = this.#writer as RunWriter;
    const captured = this.#captured as Captured;
    switch (job.type) {
      case "locate": {
        await this.#readingBack;
        const continuation = (await this.#resume()) ?? (await this.#continue());
        this.#before.entries = [];
        return { continuation };
      }
      case "begin": {
        const next = await this.#begin(captured, job.isLinked ? writer.cursor.end.link : null);
        if (job.isLinked) await writer.audit();
        this.#writer = next;
        return {};
      }
      case "piece":
        await writer.append(
          job.entries.map(({ data }) => data),
          (job.entries.at(-1) as ShippedEntry).after,
        );
        if (this.#machine.isRestorable) await this.#stored(writer);
        return {};
      case "part":
        return { isComplete: await this.#writePart(writer, captured) };
      default:
        await this.#audit(writer);
        return {};
    }
  }

  async #audit(writer: RunWriter): Promise<void> {
    await writer.audit();
    if (this.#machine.isRestorable) await this.#writeHead(writer);
    const known = Math.max(this.#newestRun, writer.cursor.record.number);
    for (this.#newestRun = known; await this.#host.archive.has(runName(this.#newestRun + 1));) this.#newestRun++;
    if (this.#newestRun > known) this.#needsMaintenance();
  }

  /**
   * Notes in `head` how far the log reaches. A failure is only counted: the backup is whole without it, and the next
   * audit tries again.
   */
  #writeHead(writer: RunWriter): Promise<void> {
    return writer.writeHead().catch((error: unknown) => this.#host.countFailure(messageOf(error)));
  }

  async #writePart(writer: RunWriter, { store, records, start }: Captured): Promise<boolean> {
    const { platform, server, log, timers } = this.#host;
    // A view of stored tables does not survive a restore.
    if (traitsOf(platform).storesRows && store !== server.state)
      throw new ArchiveDamaged("the newest snapshot", "was interrupted by a restore");
    if (!(await writer.appendPart(records, traitsOf(platform).mayPause ? pacer(timers) : undefined))) return false;
    this.#captured = null;
    this.#snapshot = start;
    await this.#stored(writer);
    await this.#writeHead(writer);
    log("info", "stored a snapshot in the archive", { index: start.index });
    this.#needsMaintenance();
    return true;
  }

  async #begin(
    { start, origin, quiet }: Omit<Captured, "store" | "records">,
    parent: RunOffset | null,
  ): Promise<RunWriter> {
    const { archive, timeline, server, platform, config } = this.#host;
    if (!config.allowsPlaintext && this.#writer === null) await refuseNewPlaintext(archive);
    this.#snapshot = null;
    if (traitsOf(platform).sleeps) await platform.blobs.delete(SAVED_BLOB);
    const confirmLeader = async (): Promise<void> => {
      await server.reads.confirmed(() => {});
      if (this.#driver.stopped) throw notLeader();
    };
    return RunWriter.begin(archive, { timeline, origin, term: this.#term, start, parent, quiet }, confirmLeader);
  }

  /** Starts a run at the end of the archive. Returns null if this server's log does not continue it. */
  async #continue(): Promise<Continuation | null> {
    const { archive, timeline, server } = this.#host;
    const found = await survey(archive);
    const run = await newestOf(archive, found, timeline);
    if (run === null || !canReplay(archive, run)) return null;
    const end = await endOf(archive, found, run).catch(asDamage);
    if (end instanceof ArchiveDamaged) return null;
    const { position, link } = end;
    // Terms can repeat after a disk is rolled back, so the hash must match too.
    const hash = position.hash === "" ? null : server.group.stateCheck.hashAt(position.logIndex);
    const backlog = this.#backlogAfter(position);
    if (backlog === null || (hash !== null && hash !== position.hash)) return null;
    const chain = chainOf(run);
    const writer = await this.#begin(
      {
        start: position,
        origin: run.record.origin,
        quiet: { afterLogIndex: position.logIndex, untilMs: position.atMs },
      },
      link,
    );
    await checkChain(archive, run, link.pieces);
    this.#writer = writer;
    const continuation = this.#continuation(backlog, chain[0].record.start, end.bytes);
    const isSound =
      hash !== null && chain.length < CHAIN_RUNS_MAX && chain.every(({ object }) => object.keyId === archive.keyId);
    if (isSound) this.#snapshot = chain[0].record.start;
    await this.#stored(writer);
    return isSound ? continuation : { ...continuation, snapshotAgeMs: Infinity };
  }

  /** Goes on with the run that this server wrote before it slept. */
  async #resume(): Promise<Continuation | null> {
    const { platform, archive } = this.#host;
    const bytes = traitsOf(platform).sleeps ? await platform.blobs.read(SAVED_BLOB) : null;
    if (bytes === null) return null;
    const { place, cursor, snapshot } = decode(bytes) as Saved;
    const backlog = place === this.#place ? this.#backlogAfter(cursor.end.position) : null;
    if (backlog === null) return null;
    this.#writer = new RunWriter(archive, cursor);
    this.#resumed = cursor;
    this.#snapshot = snapshot;
    this.storedIndex = cursor.end.position.index;
    return this.#continuation(backlog, snapshot, cursor.end.bytes);
  }

  #continuation(backlog: ShippedEntry[], snapshot: LogPosition, bytes: number): Continuation {
    const { end } = this.#before;
    const snapshotAgeMs = Math.max(0, end.atMs - snapshot.atMs);
    return { backlog, snapshotAgeMs, entries: end.logIndex - backlog.length - snapshot.logIndex, bytes };
  }

  /** The entries from a position to the start of this shipper. Null if they are gone or do not follow from it. */
  #backlogAfter(position: LogPosition): ShippedEntry[] | null {
    const { end, entries, baseTerm, restoredIndex } = this.#before;
    const from = entries.length - (end.logIndex - position.logIndex);
    // A recovery from a lost quorum can discard entries that the archive already has.
    if ((from === 0 ? baseTerm : entries[from - 1]?.term) !== position.term) return null;
    if (restoredIndex > position.index) return null;
    const backlog = entries.slice(from);
    if (!areWhole(backlog)) return null;
    const hasJump = end.index - position.index > end.logIndex - position.logIndex;
    let { index } = position;
    return backlog.map((entry) => {
      const { index: logIndex, term } = entry;
      const data = dataOf(entry);
      index = hasJump ? indexAfterJump(index + 1, commandOf(data)) : index + 1;
      return { data, after: logIndex === end.logIndex ? end : { logIndex, term, index, hash: "" } };
    });
  }

  /**
   * Reads from disk the newest entries whose data Raft has dropped from memory, up to `bytesMax`. If the archive lacks
   * older ones too, a snapshot takes their place.
   */
  async #readBack(bytesMax: number): Promise<void> {
    const { entries } = this.#before;
    let bytes = 0;
    const from = entries.findLastIndex((entry) => entry.data === null && (bytes += entry.bytes) > bytesMax) + 1;
    try {
      this.#before.entries = [
        ...entries.slice(0, from),
        ...(await readBack(this.#host.platform.log, entries.slice(from))),
      ];
    } catch (error) {
      this.#host.log("warn", "failed to read the log's last entries; if the archive lacks them, a snapshot follows", {
        error: messageOf(error),
      });
    }
  }

  async #stored({ cursor }: RunWriter): Promise<void> {
    const { platform } = this.#host;
    this.storedIndex = cursor.end.position.index;
    if (!traitsOf(platform).sleeps || this.#snapshot === null) return;
    const saved: Saved = { place: this.#place, cursor, snapshot: this.#snapshot };
    // The job is done and must not be repeated. An old cursor only costs a snapshot after the next wake-up.
    await platform.blobs.write(SAVED_BLOB, encode(saved)).catch(() => {});
  }

  get #place(): string {
    const { config, timeline, archive } = this.#host;
    return `${shownUrl(config.to)} ${timeline} ${archive.keyId}`;
  }
}

/** Leaves out Raft's own entries and the large parts of a restore. */
function dataOf({ kind, data }: Entry): Uint8Array {
  return kind !== "command" || (data.length >= PART_BYTES && commandOf(data) === null) ? NOTHING : data;
}
