// Loads a snapshot from an archive and applies the log after it. The log is stored in numbered objects called pieces
// (format.ts). Each must name the checksum of the one before it, and must replay to the state hash that it records.
import { decode } from "../../../codec/value.ts";
import type { Change } from "../../../state/change.ts";
import { type Command, indexAfterJump } from "../../../state/command.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import { StateRestorer, type StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Ahead } from "../../../types/object-storage.ts";
import type { Moment } from "../../../util/moment.ts";
import type { Archive } from "./archive-and-encryption.ts";
import {
  ArchiveDamaged,
  asDamage,
  type RunOffset,
  manifestName,
  partName,
  type PieceHeader,
  pieceName,
  type LogPosition,
  runName,
} from "./format.ts";
import { chainOf, type ArchiveRun } from "./list-contents.ts";
import { PARTS_AHEAD, PIECES_AHEAD, ReadAhead } from "./read-ahead.ts";

/** One command that was replayed. */
export interface ReplayedEntry {
  /** The store's index. */
  readonly index: number;
  /** By the leader's clock, which can jump. */
  readonly atMs: number;
  readonly command: Command;
  readonly changes: readonly Change[];
  /** The state after the command. It changes with the next entry. */
  readonly store: StateStore;
}

/** Where a playback stops, and who watches it. */
export interface PlayOptions {
  readonly at?: Moment | undefined;
  readonly observe?: ((entry: ReplayedEntry) => void) | undefined;
}

/** Decodes an archived entry. Returns null for an entry that only takes up an index. */
export function commandOf(data: Uint8Array): Command | null {
  const command = data.length === 0 ? null : (decode(data) as Command | { type: "server.restore" });
  // A restore that succeeds starts a new run with a snapshot, so its parts are never needed.
  return command === null || command.type === "server.restore" ? null : command;
}

/** The times of the commands among these entries. */
export function timesOf(entries: readonly Uint8Array[]): number[] {
  return entries.flatMap((data) => {
    const command = data.length === 0 ? null : (decode(data, { views: true }) as { type: string; atMs?: number });
    return command?.atMs === undefined || command.type === "server.restore" ? [] : [command.atMs];
  });
}

/** The error for an index that lies in a gap of the archive, or after its end. */
export function missingIndex(index: number, stopsAt: number, resumesAt?: number): OperationalError {
  const resumes = resumesAt === undefined ? "" : ` and resumes at ${resumesAt}`;
  return new OperationalError("not-found", `index ${index} is not in the archive, which stops at ${stopsAt}${resumes}`);
}

/** A store that moves forward through an archive. Its methods throw ArchiveDamaged. */
export class Playback {
  readonly store: StateStore;
  /** The time of the last entry, or of the snapshot. */
  atMs: number;
  /** The last index at which the state hash was compared. */
  checkedIndex = 0;
  /** The place in the servers' log after the last whole piece. */
  logIndex = 0;
  readonly #archive: Archive;
  #run: ArchiveRun;
  #pieces = 0;
  #digest: string;
  /** The piece that is being played. */
  #piece: { name: string; end: LogPosition; digest: string; items: Uint8Array[]; next: number } | null = null;

  private constructor(archive: Archive, run: ArchiveRun, store: StateStore) {
    this.#archive = archive;
    this.#run = run;
    this.#digest = run.object.digest;
    this.store = store;
    this.atMs = run.record.start.atMs;
    this.#check(manifestName(run.record), run.record.start);
  }

  /** Starts at the snapshot of a run. */
  static async load(archive: Archive, run: ArchiveRun): Promise<Playback> {
    await run.object.items();
    const restorer = new StateRestorer();
    const parts = run.manifest?.parts ?? 0;
    const ahead = new ReadAhead(0, parts, PARTS_AHEAD, (at, mark) => archive.require(partName(run.record, at), mark));
    try {
      for (let part = 0; part < parts; part++) {
        const items = await (await ahead.next()).items();
        loading(partName(run.record, part), () => {
          for (const item of items) restorer.add(decode(item) as SnapshotRecord);
        });
      }
    } finally {
      ahead.stop();
    }
    return new Playback(
      archive,
      run,
      loading(manifestName(run.record), () => restorer.finish()),
    );
  }

  /** True if the playback stands exactly at this place. */
  isAt({ digest }: RunOffset): boolean {
    return this.#piece === null && digest === this.#digest;
  }

  /** Plays up to the place where `run` continues the current run, and enters it. */
  async enter(run: ArchiveRun): Promise<void> {
    const { parent, number, start } = run.record;
    await run.object.items();
    await this.play((parent as RunOffset).pieces);
    if (!this.isAt(parent as RunOffset))
      throw new ArchiveDamaged(runName(number), "does not continue the run before it");
    this.#check(runName(number), start);
    this.#run = run;
    this.#pieces = 0;
    this.#digest = run.object.digest;
  }

  /**
   * Plays the current run until `pieces` of its pieces are done. Returns true if it stopped at the moment `at` instead.
   */
  async play(pieces: number, { at, observe }: PlayOptions = {}): Promise<boolean> {
    const { store } = this;
    const { index: untilIndex, atMs: untilMs } = { index: Infinity, atMs: Infinity, ...at };
    const from = this.#pieces + (this.#piece === null ? 0 : 1);
    const ahead = new ReadAhead(from, pieces, PIECES_AHEAD, (at, mark) =>
      loadPiece(this.#archive, this.#run, at, mark),
    );
    try {
      while (this.#pieces < pieces && store.lastIndex < untilIndex) {
        const piece = (this.#piece ??= { ...(await this.#next(ahead)), next: 0 });
        for (; piece.next < piece.items.length; piece.next++) {
          if (store.lastIndex >= untilIndex) return true;
          const command = commandOf(piece.items[piece.next] as Uint8Array);
          if (command === null) {
            store.skip(store.lastIndex + 1);
            continue;
          }
          const atMs = command.atMs ?? piece.end.atMs;
          if (atMs > untilMs) return true;
          const index = indexAfterJump(store.lastIndex + 1, command);
          if (index > untilIndex) throw missingIndex(untilIndex, store.lastIndex, index);
          this.atMs = atMs;
          const { changes } = store.apply(index, command);
          observe?.({ index, atMs, command, changes, store });
        }
        this.#check(piece.name, piece.end);
        this.#digest = piece.digest;
        this.#pieces++;
        this.#piece = null;
      }
    } catch (error) {
      if (error instanceof ArchiveDamaged) error.intactIndex = this.checkedIndex;
      throw error;
    } finally {
      ahead.stop();
    }
    return store.lastIndex >= untilIndex;
  }

  /** Plays on to the next state hash among the run's `pieces` pieces. Returns false if there is none. */
  async playToHash(pieces: number): Promise<boolean> {
    while (this.checkedIndex < this.store.lastIndex && this.#pieces < pieces) await this.play(this.#pieces + 1);
    return this.checkedIndex === this.store.lastIndex;
  }

  async #next(ahead: ReadAhead<LoadedPiece>): Promise<LoadedPiece> {
    const piece = await ahead.next();
    if (piece.previous !== this.#digest) throw new ArchiveDamaged(piece.name, "does not follow the object before it");
    return piece;
  }

  #check(name: string, { logIndex, index, hash }: LogPosition): void {
    this.logIndex = logIndex;
    if (hash === "") return;
    const { store } = this;
    if (store.hash() !== hash || store.lastIndex !== index)
      throw new ArchiveDamaged(
        name,
        `replays to hash ${store.hash()} at index ${store.lastIndex}, but the servers had ${hash} at index ${index}`,
      );
    this.checkedIndex = index;
  }
}

/** Plays to the start of a run. If the nearest snapshot is damaged, it starts from the one before. */
export async function startOf(archive: Archive, run: ArchiveRun): Promise<Playback> {
  const [first, ...later] = chainOf(run);
  let playback = await Playback.load(archive, first).catch(asDamage);
  if (playback instanceof ArchiveDamaged) {
    if (first.parent === null) throw playback;
    playback = await startOf(archive, first.parent);
    await playback.enter(first);
  }
  for (const each of later) await playback.enter(each);
  return playback;
}

type LoadedPiece = PieceHeader & { name: string; digest: string; items: Uint8Array[] };

async function loadPiece(archive: Archive, run: ArchiveRun, at: number, mark: Ahead): Promise<LoadedPiece> {
  const name = pieceName(run.record, at);
  const { header, digest, items } = run.lastPieces.find(name) ?? (await archive.require<PieceHeader>(name, mark));
  return { ...header, name, digest, items: await items() };
}

function loading<T>(name: string, load: () => T): T {
  try {
    return load();
  } catch (error) {
    if (!(error instanceof OperationalError) || error.code === "unsupported") throw error;
    throw new ArchiveDamaged(name, `does not load (${error.message})`);
  }
}
