// What the journal keeps of a change. Token secrets are removed here, before anything is stored.
import type { KeyRange } from "../../../state/command.ts";
import { isNoteworthy } from "../../../state/noteworthy-changes.ts";
import type { KVEntry, PreparedQuery } from "../../../types/records.ts";
import { lastingChange } from "./lasting-keys.ts";
import type { KeptChange } from "./rows.ts";

/** Returns null for a change that the journal leaves out. */
export function keptChange(change: KeptChange): KeptChange | null {
  const { table, key, before, after } = change;
  if (table === "kv") return lastingChange(change);
  if (!isNoteworthy(change)) return null;
  return { table, key, before: before && keptRecord(table, before), after: after && keptRecord(table, after) };
}

/** A record without its token secret. */
export function keptRecord(table: string, record: object): object {
  if (table === "aclTokens") return without(record, ["SecretID", "Hash", "CreateTime", "ExpirationTime"]);
  return table === "queries" && (record as PreparedQuery).Token !== "" ? { ...record, Token: "<hidden>" } : record;
}

/** A copy of a record without some fields. */
export function without(record: object, omitted: readonly string[]): object {
  return Object.fromEntries(Object.entries(record).filter(([name]) => !omitted.includes(name)));
}

/** A change to a key, with both values forgotten. */
export function withoutValues<C extends KeptChange>(change: C): C {
  const { before, after } = change;
  return { ...change, before: before && { ...before, Value: null }, after: after && { ...after, Value: null } };
}

/** True if the journal no longer has this entry's value. */
export const isForgotten = (entry: KVEntry): boolean => (entry.Value as Uint8Array | null) === null;

/** True if it never had it, because the value was brief: see brief-values.ts. The API shows the field. */
export const isSkipped = (entry: KVEntry): boolean => "Skipped" in entry;

/** The row that records a `history forget`. */
export function forgetEvent({ key, recurse }: KeyRange): KeptChange {
  return { table: "forget", key, before: null, after: { Key: key, Recurse: recurse } };
}

/** The last row of a restore. */
export const RESTORE_EVENT: KeptChange = { table: "restore", key: "", before: null, after: {} };

/** The row of a write that skipped the indexes after `previousIndex`, as a restore or a migration can. */
export function jumpEvent(previousIndex: number): KeptChange {
  return { table: "jump", key: String(previousIndex), before: null, after: {} };
}
