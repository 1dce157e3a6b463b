// The parts of a store that are not in any table.
import type { Migration } from "../types/migration.ts";
import type { Federation } from "../types/records.ts";
import type { SenderRecord } from "./applied-writes.ts";
import type { HeldMark } from "./storage/held-rows.ts";
import type { SavedKeySummary } from "./storage/key-summary.ts";
import type { SavedDeadlines } from "./kv-deadlines.ts";
import type { QueuedMessage } from "./tables/alert-messages.ts";
import type { StoredAlert } from "./tables/alerts.ts";
import type { Span } from "./tables/forgotten-starts.ts";
import type { InitialToken } from "./tables/initial-tokens.ts";
import type { DelayedKeys } from "./tables/lock-delays.ts";
import type { Timeline } from "./tables/timeline.ts";

/** What a storage-backed store needs, besides its rows, to resume after a restart. */
export interface StateMark {
  index: number;
  floor: number;
  hash: string;
  /** The recently applied forwarded writes. Absent means none. */
  writes?: readonly SenderRecord[];
  /** The group's format version, under its stored name. Absent means 1. */
  level?: number;
  /** Only on storage. Earlier versions drop it with their first write, so it is never out of date. */
  keys?: SavedKeySummary;
  /** The memory that the loaded tables take. Like `keys`, it is only on storage, and is never out of date. */
  held?: HeldMark;
  /** Absent while no key has a deadline. */
  deadlines?: SavedDeadlines;
}

/** The state that survives the restore of a backup. */
export interface Lasting {
  federation: Federation | null;
  migration: Migration | null;
  timeline: Timeline | null;
  alerts: readonly StoredAlert[];
  alertMessages: readonly QueuedMessage[];
  writes: readonly SenderRecord[];
  formatVersion: number;
  /** The starts of the writes with an idempotency key. */
  usedStarts?: readonly Span[];
  /** Former holders of locks may still be running, whatever the backup says. */
  lockDelays?: readonly DelayedKeys[];
  deletedInitialTokens?: readonly InitialToken[];
}
