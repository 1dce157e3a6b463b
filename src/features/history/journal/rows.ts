// The journal's rows, and the interface through which endpoints read them. Each server keeps its own journal
// (features/history/DESIGN.md). It is not part of snapshots or the state hash.
import type { Author, KeyRange } from "../../../state/command.ts";
import { OperationalError } from "../../../types/error.ts";

/** The topics of a read of the journal. */
export const JOURNAL_TOPICS: readonly string[] = ["journal"];

/** A point in the history of a store. */
export interface JournalPoint {
  readonly index: number;
  readonly atMs: number;
}

/** A change to one record. A key's `Value` is null if it is forgotten. A large new one may be an `OmittedValue`. */
export interface KeptChange {
  /** A table of the store, or one of the events "forget", "restore" and "jump". */
  readonly table: string;
  readonly key: string;
  readonly before: object | null;
  readonly after: object | null;
  /** Set if a key was not deleted, but given this deadline. */
  readonly expiresAtMs?: number | undefined;
}

/** The part of a row that can be read without decoding its records. */
export interface JournalHead extends JournalPoint, Pick<KeptChange, "table" | "key"> {}

/** One row of the journal. */
export interface JournalEntry extends JournalHead, KeptChange {
  readonly by: Author | undefined;
  /** Changes to this record just before or after this one were dropped. */
  readonly isThinned?: true;
}

/** A record that changed so often that its rows between two indexes were dropped. The rows at both ends remain. */
export interface Thinned extends Pick<KeptChange, "table" | "key"> {
  readonly first: number;
  readonly last: number;
}

/** A walk over the rows with an index above `after` and up to `until`, newest first. */
export interface JournalScan {
  readonly after: number;
  readonly until: number;
  /** Set if no other rows are wanted than those of these keys, and `jump` rows. */
  readonly keys?: readonly string[] | undefined;
  wants(head: JournalHead): boolean;
  /** Gets each wanted row with its encoded size, as if it left no value out. Returns false to stop. */
  take(entry: JournalEntry, bytes: number): boolean;
  /** Keys under this prefix changed after `after`, but have no rows. */
  skipped?(prefix: string): void;
  /** Rows after `after` may have been dropped. It is called before the rows of the file that ends at `end`. */
  thinned?(span: Thinned, end: JournalPoint): void;
}

/** The journal as it was at one index. */
export interface JournalView {
  /** The view has every write after this point. */
  readonly start: JournalPoint;
  /** The store's index. */
  readonly index: number;
  /** The server's clock when the view was made. */
  readonly nowMs: number;
  /** Lets other work run. A scan does so by itself. */
  pause(): Promise<void>;
  /** @throws OperationalError if a file cannot be read. */
  scan(scan: JournalScan): Promise<void>;
  /**
   * The index of a moment (util/moment.ts). For a time before `start`, it is some index below that of `start`.
   * @throws OperationalError if the moment is invalid or in the future.
   */
  indexOf(moment: string): Promise<number>;
}

/** True if the range contains the key. */
export const inRange = ({ key, recurse }: KeyRange, other: string): boolean =>
  recurse ? other.startsWith(key) : other === key;

/** The error for something that the journal does not have. */
export const notKept = (message: string): OperationalError =>
  new OperationalError("conflict", message, { status: 410 });

/** The error for a moment before the journal's start. */
export const beforeJournal = ({ index, atMs }: JournalPoint): OperationalError =>
  notKept(`The journal begins at index ${index}, ${new Date(atMs).toISOString()}. ${ARCHIVE_HINT}`);

/** Tells the user where else to look. */
export const ARCHIVE_HINT = 'An archive may reach further: see "history -archive" and "backup open".';
