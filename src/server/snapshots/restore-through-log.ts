// Restores a snapshot through the log, so that every server replaces its store at the same entry. A snapshot can be
// gigabytes, so it is split into parts, one per entry, which each server decodes as it applies them. A server blocks
// for only one part at a time, and heartbeats pass in between. The last part replaces the store.
// A server on table storage is alone in its group, and logs no parts: see restore-into-tables.ts.
import { FrameReader } from "../../codec/snapshot-frame.ts";
import type { Timers } from "../../host/timers.ts";
import type { Entry } from "../../raft/types.ts";
import type { Author, Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import { type Chunks, gathered, type Parts, partsOf, slicesOf } from "../../util/chunks.ts";
import type { AccessRewrite } from "../acl/rewrite-restored-access.ts";
import type { StoredState } from "../stored-state.ts";
import {
  borrowValue,
  checkRoom,
  isTight,
  lendValue,
  type MemoryFacts,
  partsByFrame,
  type PresentKeys,
  restoreCost,
} from "./restore-memory.ts";
import { rewritten } from "./rewrite-for-log.ts";
import { SnapshotDecoder, validateSnapshot } from "./snapshot-store.ts";

/** One entry of a restore: the snapshot's bytes from `offset` on. An empty part cancels the restore. */
export interface RestorePart extends Pick<Command, "atMs" | "by"> {
  type: "server.restore";
  offset: number;
  isLast: boolean;
  data: Uint8Array;
}

/** True for the entry at which staged tables replace the store. */
export const isStagedRestore = ({ isLast, data }: RestorePart): boolean => isLast && data.length === 0;

/** The payload of a log entry. */
export type LoggedCommand = Command | RestorePart;

/** A part is applied in one turn, and this is about 5 ms of work. */
export const PART_BYTES: number = 128 * 1024;
/** Large values are little work for their size, so a snapshot whose average record is large takes fewer rounds. */
const LARGE_RECORD_BYTES = 4096;
const LARGE_PART_BYTES = 512 * 1024;
/** A restore is abandoned after this many entries without a new part, because it blocks snapshots. */
const ENTRIES_BETWEEN_MAX = 16_384;
const CALL_OFF_MS = 1000;

interface Unfinished {
  readonly decoder: SnapshotDecoder;
  /** The term in which it started. A later leader cannot continue it. */
  readonly term: number;
  /** The number of bytes received, and the index of the latest part. */
  readonly offset: number;
  readonly index: number;
}

/** The leader has validated the snapshot before it logged the first part. */
const loggedDecoder = (): SnapshotDecoder => new SnapshotDecoder(undefined, null, new FrameReader(true));

/** Assembles a restore from its parts. It depends only on the log, so all servers agree at each entry. */
export class RestoreReader {
  #unfinished: Unfinished | null = null;

  /** True while applied parts are not yet reflected in the store. */
  get isUnderWay(): boolean {
    return this.#unfinished !== null;
  }

  /** Called for each applied entry. Abandons the restore after a new term or too long a gap. */
  passed({ term, index }: Pick<Entry, "term" | "index">): void {
    const unfinished = this.#unfinished;
    if (unfinished === null) return;
    if (unfinished.term !== term || index - unfinished.index > ENTRIES_BETWEEN_MAX) this.#unfinished = null;
  }

  /** The state was replaced from outside the log. */
  forget(): void {
    this.#unfinished = null;
  }

  /** Applies a part. Returns the store after the last part, false if earlier parts are missing, otherwise true. */
  take(
    { term, index }: Pick<Entry, "term" | "index">,
    { offset, isLast, data }: RestorePart,
    present: PresentKeys = {},
  ): StateStore | boolean {
    const before = offset === 0 ? { decoder: loggedDecoder(), term, offset, index } : this.#unfinished;
    this.#unfinished = null;
    if (data.length === 0) return true;
    if (before?.offset !== offset) return false;
    before.decoder.rewrite = (record) => {
      lendValue(record, data.buffer, present);
      return record;
    };
    before.decoder.push(data);
    if (isLast) return before.decoder.finish().store;
    this.#unfinished = { ...before, offset: offset + data.length, index };
    return true;
  }
}

/** Bytes that can be read more than once: in memory, or in a file. */
type Sized = Chunks & { readonly length: number };

/** @throws OperationalError if the bytes end early. */
async function* whole(snapshot: Sized): AsyncGenerator<Uint8Array> {
  let length = 0;
  for await (const slice of slicesOf(snapshot, LARGE_PART_BYTES)) {
    length += slice.length;
    yield slice;
  }
  if (length !== snapshot.length) throw new OperationalError("storage-failed", "the uploaded snapshot is gone");
}

/** What `RestoreWriter` needs from the leader. */
export interface RestoreHost {
  readonly timers: Timers;
  readonly leading: boolean;
  readonly state: { readonly formatVersion: number } & PresentKeys;
  write(part: RestorePart): Promise<unknown>;
}

/** Writes restores to the leader's log, one at a time. */
export class RestoreWriter {
  readonly #host: RestoreHost;
  readonly #stored: () => StoredState | null;
  #isBusy = false;
  /** Identifies the restore whose last part is not yet in the log. */
  #open: symbol | null = null;

  /** @param stored returns the table storage of the store, if it has one. */
  constructor(host: RestoreHost, stored: () => StoredState | null = () => null) {
    this.#stored = stored;
    this.#host = host;
  }

  /**
   * Replaces the store on every server with the state in a snapshot file.
   * @param snapshot a stream is gathered in memory, unless it has a `length` and can be read twice.
   * @param rewrite changes the snapshot's tokens and other access on the way.
   * @throws OperationalError if the file is damaged or does not fit in memory (nothing is written then), or if the
   * restore does not complete.
   */
  async write(
    snapshot: Chunks,
    by?: Author,
    rewrite?: AccessRewrite,
    { memory, isForced }: { memory?: MemoryFacts; isForced?: boolean | undefined } = {},
  ): Promise<void> {
    if (this.#isBusy) throw new OperationalError("refused", "another snapshot is being restored: wait for it");
    this.#isBusy = true;
    try {
      const { timers } = this.#host;
      const stored = this.#stored();
      if (stored?.canStage !== true) {
        const bytes = "length" in snapshot ? (snapshot as Sized) : await gathered(snapshot);
        const savesMemory = isTight(memory, bytes.length);
        if (savesMemory && isForced !== true) checkRoom(memory, await restoreCost(timers, bytes, this.#host.state));
        const { formatVersion, records } = await validateSnapshot(timers, bytes, (record) => {
          if (savesMemory) borrowValue(record, this.#host.state);
        });
        this.#needFormat(formatVersion);
        const partBytes = bytes.length / records < LARGE_RECORD_BYTES ? PART_BYTES : LARGE_PART_BYTES;
        const logged = rewritten(timers, whole(bytes), rewrite);
        await this.#writeParts(savesMemory ? partsByFrame(logged) : partsOf(logged, partBytes), by, rewrite);
      } else
        await stored.stage(
          timers,
          snapshot,
          async (formatVersion) => {
            this.#needFormat(formatVersion);
            await this.#writePart(0, true, new Uint8Array(0), by);
          },
          rewrite,
        );
    } finally {
      rewrite?.end();
      this.#isBusy = false;
    }
  }

  #needFormat(formatVersion: number): void {
    if (formatVersion > this.#host.state.formatVersion)
      throw new OperationalError(
        "refused",
        `the snapshot has format version ${formatVersion} and this datacenter's servers use format version ${this.#host.state.formatVersion}: ` +
          'run "proconsul doctor" to see what holds them back',
      );
  }

  async #writePart(offset: number, isLast: boolean, data: Uint8Array, by: Author | undefined): Promise<void> {
    const isTaken = await this.#host.write({ type: "server.restore", offset, isLast, data, ...(by && { by }) });
    if (isTaken !== true)
      throw new OperationalError("refused", "the restore was interrupted: try again", {
        subcode: "restore-interrupted",
      });
  }

  async #writeParts(parts: Parts, by: Author | undefined, rewrite: AccessRewrite | undefined): Promise<void> {
    const restore = Symbol();
    this.#open = restore;
    try {
      let offset = 0;
      // The next part is read while the one before is committed.
      let writing = Promise.resolve();
      for await (const { data, isLast } of parts) {
        await writing;
        rewrite?.check();
        writing = this.#writePart(offset, isLast, data, by);
        // It may fail before it is awaited.
        writing.catch(() => {});
        offset += data.length;
      }
      await writing;
      this.#open = null;
    } catch (error) {
      void this.#callOff(restore);
      throw error;
    }
  }

  /**
   * Cancels a restore. A full disk may refuse the cancellation too, so it is retried: only a snapshot can free space,
   * and an open restore blocks snapshots.
   */
  async #callOff(restore: symbol): Promise<void> {
    while (this.#host.leading && this.#open === restore) {
      try {
        await this.#host.write({ type: "server.restore", offset: 0, isLast: false, data: new Uint8Array(0) });
        return;
      } catch {
        await this.#host.timers.sleep(CALL_OFF_MS);
      }
    }
  }
}
