// Keeps the state in table storage, on platforms that have it. Each applied change is durable together with the mark:
// one row that has the log position, and what the store needs to open its tables. So startup needs no snapshot or log
// replay, and compaction needs no snapshot either.
import { decode, encode } from "../codec/value.ts";
import type { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import type { SnapshotPoint } from "../raft/types.ts";
import { STATE_TABLES } from "../state/schema.ts";
import type { StateMark } from "../state/store-metadata.ts";
import { StateRestorer, StateStore } from "../state/store.ts";
import type { StagedTables, StateStorage, StoredTable, TableStorage } from "../state/storage/stored-tables.ts";
import { isOverQuota } from "../types/error.ts";
import { assert } from "../util/assert.ts";
import type { Chunks } from "../util/chunks.ts";
import type { AccessRewrite } from "./acl/rewrite-restored-access.ts";
import { type StreamedStore, streamIntoTables } from "./snapshots/restore-into-tables.ts";
import { loadSnapshot, sizeOf } from "./snapshots/snapshot-store.ts";

/** The key of the single row that records the state's log position. */
const MARK = "mark";

interface Mark {
  point: SnapshotPoint;
  state: StateMark;
}

interface StartingState {
  /** The recorder's mark, under its name. Absent if the last entry was applied without it, so that it has a gap. */
  otherMarks?: Readonly<Record<string, unknown>>;
  point: SnapshotPoint | null;
  store: StateStore;
}

/** A store that a restore has brought, and that is not in use yet. */
export interface NextStore {
  /** False if the recorder has no memory for its difference from the present store. */
  readonly fitsRecorder: boolean;
  /** Returns the store. On table storage, this overwrites the present one. */
  install(): StateStore;
}

/** The store of a server whose platform has tables. */
export class StoredState {
  readonly #tables: TableStorage;
  readonly #storage: StateStorage;
  readonly #marks: StoredTable;
  /** A whole, validated store that waits for its log entry. */
  #staged: (StreamedStore & { readonly tables: StagedTables }) | null = null;
  /** The store in use, as it was last saved. Null while a change is applied. */
  #saved: StartingState | null = null;

  /** Null where the platform has no tables. */
  static of({ tables, memory }: Pick<Platform, "tables" | "memory">): StoredState | null {
    return tables === undefined ? null : new StoredState(tables, memory);
  }

  private constructor(tables: TableStorage, memory: Platform["memory"]) {
    this.#tables = tables;
    this.#storage = { tables, memory, encode, decode, learned: () => this.#saveAgain() };
    this.#marks = tables.table("mark");
  }

  /** Returns the stored state and its log position, or null if nothing was ever written. */
  load(): StartingState | null {
    const bytes = this.#marks.get(MARK);
    if (bytes === undefined) return null;
    const { point, state, ...otherMarks } = decode(bytes) as Mark;
    return (this.#saved = { point, otherMarks, store: new StateStore(this.#storage, state) });
  }

  /** An empty store. */
  create(): StateStore {
    return new StateStore(this.#storage);
  }

  /** Applies a change atomically. `after` returns the resulting store and log position. */
  apply(change: () => void, after: () => StartingState & { point: SnapshotPoint }): void {
    this.#saved = null;
    this.#saved = this.#tables.transaction(() => {
      change();
      const saved = after();
      const { store, point, otherMarks } = saved;
      this.#marks.set(MARK, encode({ point, state: store.mark(), ...otherMarks } satisfies Mark), 0);
      return saved;
    });
  }

  /**
   * A long read may have added to the summary of keys in the mark, so the mark is saved again. If the storage takes no
   * writes, a later read finds the same again.
   */
  #saveAgain(): void {
    if (this.#saved === null) return;
    const mark = decode(this.#marks.get(MARK) as Uint8Array) as Mark;
    const bytes = encode({ ...mark, state: this.#saved.store.mark() } satisfies Mark);
    try {
      this.#tables.transaction(() => this.#marks.set(MARK, bytes, 0));
    } catch (error) {
      if (!isOverQuota(error)) throw error;
    }
  }

  /** Copies a stored state to memory. Returns null if it is larger than about `bytesMax`. */
  copy(from: StateStore, bytesMax: number): StateStore | null {
    const restorer = new StateRestorer();
    let bytes = 0;
    for (const record of from.snapshot().records()) {
      if ((bytes += sizeOf(record)) > bytesMax) return null;
      restorer.add(record);
    }
    return restorer.finish();
  }

  get canStage(): boolean {
    return this.#tables.stage !== undefined;
  }

  /**
   * Streams a snapshot into staged tables, and calls `restore` with its format version. Whatever has not been taken by
   * then is deleted. @throws OperationalError if the snapshot cannot be restored.
   */
  async stage(
    timers: Timers,
    snapshot: Chunks,
    restore: (formatVersion: number) => Promise<void>,
    rewrite?: AccessRewrite,
  ): Promise<void> {
    assert(this.#tables.stage !== undefined, "the caller has checked canStage");
    const tables = this.#tables.stage();
    try {
      const streamed = await streamIntoTables(
        timers,
        snapshot,
        { tables, memory: this.#storage.memory, isLoading: true, encode, decode },
        rewrite,
      );
      this.#staged = { ...streamed, tables };
      await restore(streamed.mark.level ?? 1);
    } finally {
      this.#staged = null;
      tables.discard();
    }
  }

  /** The staged store, or null if there is none. */
  takeStaged(): NextStore | null {
    const staged = this.#staged;
    if (staged === null) return null;
    this.#staged = null;
    const install = (): StateStore => {
      staged.tables.commit(STATE_TABLES);
      return new StateStore(this.#storage, staged.mark);
    };
    return { fitsRecorder: staged.fitsRecorder, install };
  }

  /** Replaces all stored records with those of another store. */
  fill(from: StateStore): StateStore {
    for (const name of STATE_TABLES) this.#tables.table(name).clear();
    const restorer = new StateRestorer(this.#storage);
    for (const record of from.snapshot().records()) restorer.add(record);
    return restorer.finish();
  }
}

/** Loads the initial state from table storage, or else the newest snapshot. `point` is null if there is no state. */
export async function startingState(
  stored: StoredState | null,
  platform: Platform,
  damaged: (name: string, error: unknown) => void,
): Promise<StartingState> {
  if (stored !== null) return stored.load() ?? { point: null, store: stored.create() };
  return (await loadSnapshot(platform, damaged)) ?? { point: null, store: new StateStore() };
}
