// The journal of changes as the API shows it. See docs/history.md.
import type { HealthCheck, KVEntry } from "./records.ts";

/** The kinds of record that the journal covers, and two events. */
export type JournalKind =
  | "kv"
  | "node"
  | "service"
  | "check"
  | "session"
  | "config"
  | "token"
  | "policy"
  | "role"
  | "forget"
  | "restore";

/** Who made a change. Fields that are unknown, or hidden from the token, are absent. */
export interface JournalAuthor {
  /** The accessor ID of the token. */
  Accessor?: string;
  /** The token's current description. */
  Name?: string;
  /** The address of the HTTP client. */
  Address?: string;
  /** The agent at which the request started. */
  Agent?: string;
  /** The reason, if the leader made the change automatically. */
  Reason?: string;
}

/** One change to one record. */
export interface JournalRow {
  Index: number;
  /** RFC 3339. */
  Time: string;
  By?: JournalAuthor;
  Kind: JournalKind;
  Key: string;
  /** Null if the record was created. A key's value that the journal skipped in a flood has `Withheld` and `Skipped`. */
  Before: Record<string, unknown> | null;
  /** Null if the record was deleted. */
  After: Record<string, unknown> | null;
  /** The key was not deleted, but given this deadline, in RFC 3339. The journal does not follow expiring keys. */
  ExpiresAt?: string;
  /** The write changed more records than a reply shows per write. */
  Incomplete?: true;
  /** The journal dropped changes just before or after this one: of this record, or of large values under its prefix. */
  Thinned?: true;
  /** With `?fold`: the number of similar changes to this key, just before this one, that were left out. */
  Folded?: number;
}

/** A check that does not pass. */
export interface FailingCheck extends Pick<HealthCheck, "Node" | "CheckID" | "ServiceID" | "ServiceName" | "Status"> {
  /** When it got this status, in RFC 3339. Null if the server did not see that happen. */
  Since: string | null;
  /** Set if another check gave its instance or node this status earlier. Null if that time is unknown. */
  TroubleSince?: string | null;
}

/** What a history can be about: its path below /v1/history. */
export type HistorySubject = "" | "kv" | "health/service" | "catalog/node" | "config" | "session";

/** One page of a history. */
export interface History {
  /** Newest first. */
  Rows: JournalRow[];
  /** The journal has every write after this point, except where `Thinned` is set. */
  Begins: { Index: number; Time: string };
  /** The `until` of the next page, or null if this is the last. */
  Next: number | null;
  /** The journal has dropped changes that may belong on this page. */
  Thinned?: true;
}

/** What an undo of a folder would bring back. */
export interface UndoPreview {
  /** The index of the moment. */
  Index: number;
  /** The keys as they were, with values in base64. */
  Entries: (Omit<KVEntry, "Value"> & { Value: string | null })[];
  /** The keys and prefixes whose old values the journal lacks. The undo leaves them as they are. */
  Skipped: { Key: string; Recurse: boolean }[];
}

/** Keys of one folder that were deleted together, and have not come back. */
export interface KeyDeletion {
  /** Its first and last write. Just before the first, each key had the value with which it was deleted. */
  FirstIndex: number;
  LastIndex: number;
  /** Of the first write, in RFC 3339. */
  Time: string;
  By?: JournalAuthor;
  /** The number of keys. */
  Missing: number;
  /** How many of them the journal has no value for. */
  Lacking: number;
  /** How many of them were written and deleted again later, so that this deletion has their older values. */
  Superseded: number;
  /** Up to three of them, or all with `?keys`. */
  Keys: string[];
}

/** The deletions in one stretch of the journal. */
export interface KeyDeletions {
  /** The twenty largest, newest first. */
  Deletions: KeyDeletion[];
  /** The number of other deletions. */
  Unlisted: number;
  /** How far back the search could go. */
  Reached: { Index: number; Time: string };
  /** The `until` of the next search, or null if nothing older is left. */
  Next: number | null;
  /** The journal has dropped changes that may have been deletions. */
  Thinned?: true;
}
