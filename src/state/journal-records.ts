// What the journal keeps of a change. Secrets and large values are removed here, before anything is stored. A table
// that is not listed here never enters the journal.
import type { JournalKind } from "../types/journal.ts";
import type { KVEntry } from "../types/records.ts";
import type { Change } from "./change.ts";

const VALUE_BYTES_MAX = 4096;
const SECRET_NAME = /secret|password|token|credential/i;
/** The memory of a row and its two records, without their text and bytes. */
const ROW_BYTES = 800;
/** The memory of one field or list item, without its text. */
const FIELD_BYTES = 32;

/** A change as the journal keeps it. The records may be shared with the store. */
export interface KeptChange {
  readonly kind: JournalKind;
  readonly key: string;
  readonly before: object | null;
  readonly after: object | null;
  /** An estimate of the memory that it holds. */
  readonly bytes: number;
}

/** Returns null for a change that the journal leaves out. */
export function keptChange(change: Change): KeptChange | null {
  if (change.table === "kv") return keptKey(change.key, change.before, change.after);
  if (change.table === "nodes") return kept("node", change, (node) => node.Node);
  if (change.table === "services") return kept("service", change, ({ Node, ID }) => `${Node}/${ID}`);
  if (change.table === "sessions") return kept("session", change, ({ ID }) => ID);
  if (change.table === "config") return kept("config", change, ({ Kind, Name }) => `${Kind}/${Name}`, ["PrivateKey"]);
  // A check's definition can have credentials in its URL, headers or body.
  if (change.table === "checks" && change.before?.Status !== change.after?.Status)
    return kept("check", change, ({ Node, CheckID }) => `${Node}/${CheckID}`, ["Definition"]);
  if (change.table === "aclTokens")
    return kept("token", change, (token) => token.AccessorID, ["SecretID", "Hash", "CreateTime", "ExpirationTime"]);
  if (change.table === "aclPolicies") return kept("policy", change, ({ Name }) => Name);
  if (change.table === "aclRoles") return kept("role", change, ({ Name }) => Name);
  return null;
}

function kept<R extends object>(
  kind: JournalKind,
  change: { readonly before: R | null; readonly after: R | null },
  keyOf: (record: R) => string,
  omitted: readonly (keyof R)[] = [],
): KeptChange {
  const before = without(change.before, omitted);
  const after = without(change.after, omitted);
  const key = keyOf((change.after ?? change.before) as R);
  return { kind, key, before, after, bytes: ROW_BYTES + sizeOf(before) + sizeOf(after) };
}

function without<R extends object>(record: R | null, omitted: readonly (keyof R)[]): object | null {
  if (record === null || omitted.length === 0) return record;
  const copy: Partial<R> = {};
  for (const name in record) if (!omitted.includes(name)) copy[name] = record[name];
  return copy;
}

function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 0;
  let bytes = 0;
  for (const name in value) bytes += FIELD_BYTES + name.length + sizeOf((value as Record<string, unknown>)[name]);
  return bytes;
}

function keptKey(key: string, old: KVEntry | null, current: KVEntry | null): KeptChange {
  const isSecret = SECRET_NAME.test(key);
  const before = keptEntry(old, isSecret);
  const after = keptEntry(current, isSecret);
  const bytes = ROW_BYTES + 2 * key.length + (before?.Value?.length ?? 0) + (after?.Value?.length ?? 0);
  return { kind: "kv", key, before, after, bytes };
}

type KeptEntry = Partial<KVEntry> & { Size?: number; Withheld?: "secret" | "size" };

function keptEntry(entry: KVEntry | null, isSecret: boolean): KeptEntry | null {
  if (entry === null || (!isSecret && entry.Value.length <= VALUE_BYTES_MAX)) return entry;
  const { Value, ...rest } = entry;
  return { ...rest, Size: Value.length, Withheld: isSecret ? "secret" : "size" };
}
