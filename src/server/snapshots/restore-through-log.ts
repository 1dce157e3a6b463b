// Whole states put in place of the store, through the log, so that every server does it at the same entry. A state may have gigabytes:
// it comes in parts, an entry each, which every server reads as they are applied. So none stands still for longer than a part takes,
// and heartbeats go between them. The store changes with the last part.
import type { Timers } from "../../host/timers.ts";
import type { Entry } from "../../raft/types.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import { decodeInSlices, SnapshotDecoder } from "./snapshot-store.ts";

/** An entry of a restore: bytes of a snapshot file from `offset` on. A part without bytes calls the restore off. */
export interface RestorePart {
  type: "server.restore";
  offset: number;
  isLast: boolean;
  data: Uint8Array;
}

/** What entries of the log hold. */
export type LoggedCommand = Command | RestorePart;

/** Some 25 ms of work for each server. */
const PART_BYTES = 1024 * 1024;
/** A restore of which nothing more came for so many entries is given up: no snapshot is taken while one is under way. */
const ENTRIES_BETWEEN_MAX = 16_384;
const CALL_OFF_MS = 1000;

interface Unfinished {
  readonly decoder: SnapshotDecoder;
  /** Its leader's. Who leads next knows nothing of it. */
  readonly term: number;
  /** Bytes that have come, and the entry of the last ones. */
  readonly offset: number;
  readonly index: number;
}

/** What a server has of a restore. It follows from the log alone: all servers have the same at the same entry. */
export class RestoreReader {
  #unfinished: Unfinished | null = null;

  /** The log before this entry says more than the store does. */
  get isUnderWay(): boolean {
    return this.#unfinished !== null;
  }

  /** An entry is applied: its term, and how many there were, may end a restore. */
  passed({ term, index }: Pick<Entry, "term" | "index">): void {
    const unfinished = this.#unfinished;
    if (unfinished === null) return;
    if (unfinished.term !== term || index - unfinished.index > ENTRIES_BETWEEN_MAX) this.#unfinished = null;
  }

  /** The state was replaced from outside the log. */
  forget(): void {
    this.#unfinished = null;
  }

  /** Takes a part. Gives the store when it was the last one; false when what came before it is not there, so that it is of no use. */
  take({ term, index }: Pick<Entry, "term" | "index">, { offset, isLast, data }: RestorePart): StateStore | boolean {
    const before = offset === 0 ? { decoder: new SnapshotDecoder(), term, offset, index } : this.#unfinished;
    this.#unfinished = null;
    if (data.length === 0) return true;
    if (before?.offset !== offset) return false;
    before.decoder.push(data);
    if (isLast) return before.decoder.finish().store;
    this.#unfinished = { ...before, offset: offset + data.length, index };
    return true;
  }
}

/** What it needs of the leader. */
export interface RestoreHost {
  readonly timers: Timers;
  readonly leading: boolean;
  readonly state: { readonly level: number };
  write(part: RestorePart): Promise<unknown>;
}

/** Puts snapshots into the log of the server that leads, one at a time. */
export class RestoreWriter {
  readonly #host: RestoreHost;
  #isBusy = false;
  /** The one whose parts are in the log without their end. */
  #open: symbol | null = null;

  constructor(host: RestoreHost) {
    this.#host = host;
  }

  /**
   * Puts the state of a snapshot file in place of the store, on every server.
   * @throws OperationalError when it is damaged (nothing is in the log then), or the restore does not come to its end.
   */
  async write(snapshot: Uint8Array): Promise<void> {
    if (this.#isBusy) throw new OperationalError("refused", "another snapshot is being restored: wait for it");
    this.#isBusy = true;
    try {
      const { store } = await decodeInSlices(this.#host.timers, snapshot);
      if (store.level > this.#host.state.level)
        throw new OperationalError(
          "refused",
          "the snapshot was taken by a newer version than some servers of this datacenter run: upgrade all of them first",
        );
      await this.#writeParts(snapshot);
    } finally {
      this.#isBusy = false;
    }
  }

  async #writeParts(snapshot: Uint8Array): Promise<void> {
    const restore = Symbol();
    this.#open = restore;
    try {
      for (let offset = 0; offset < snapshot.length; offset += PART_BYTES) {
        const data = snapshot.subarray(offset, offset + PART_BYTES);
        const isLast = offset + data.length === snapshot.length;
        const isTaken = await this.#host.write({ type: "server.restore", offset, isLast, data });
        if (isTaken !== true) throw new OperationalError("refused", "the restore was given up meanwhile: try again");
      }
      this.#open = null;
    } catch (error) {
      void this.#callOff(restore);
      throw error;
    }
  }

  /** A full disk may refuse this too, and needs the snapshot that waits for it. */
  async #callOff(restore: symbol): Promise<void> {
    while (this.#host.leading && this.#open === restore) {
      try {
        await this.#host.write({ type: "server.restore", offset: 0, isLast: false, data: new Uint8Array(0) });
        return;
      } catch {
        await new Promise<void>((resolve) => this.#host.timers.after(CALL_OFF_MS, resolve));
      }
    }
  }
}
