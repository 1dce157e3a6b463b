// The one hook by which a feature can keep the store's past, as the history does. It is not a `ServerPart`, because it
// must be closer to the apply loop. Its mark says how far it has recorded, and on table storage that is saved in the
// same transaction as each entry.
import type { SnapshotPoint } from "../raft/types.ts";
import type { Answer } from "../rpc/answer.ts";
import type { QueryRequest } from "../rpc/request.ts";
import type { Change } from "../state/change.ts";
import type { Author, Command } from "../state/command.ts";
import type { StateStore } from "../state/store.ts";

/** Records each write as it is applied. */
export interface Recorder {
  readonly isOn: boolean;
  /** Plain data that says how far the record goes. */
  readonly mark: unknown;
  /** The name under which the mark is stored. It must never change after a release. */
  readonly markName: string;
  /** Starts at the loaded store. @param saved the mark that was saved with it, if any. */
  start(saved: unknown): void;
  /** Never throws. */
  record(index: number, atMs: number, command: Command, changes: readonly Change[], previousIndex: number): void;
  /** Continues at the store's present state, without the writes that led up to it. */
  restart(): void;
  /** A restore or a snapshot is about to replace the store. */
  cut(): void;
  /** Records a restore as one write. */
  restored(replaced: StateStore, point: SnapshotPoint, atMs: number, by: Author | undefined): void;
  /** Resolves when all that `restored` has recorded is durable, or the disk has failed. */
  saved(): Promise<void>;
  /** A snapshot is about to be taken. After it, the log can no longer rebuild the record. */
  flush(): Promise<void>;
  snapshotTaken(): void;
  /** The disk has refused a write of the log for lack of space. */
  giveWay(): void;
}

/** Answers the queries that the present store cannot: those with `at`, and searches. */
export interface PastReader {
  query<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>>;
}
