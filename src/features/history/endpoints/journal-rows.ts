// The journal's rows as the API shows them. A row is shown to whoever may read its record now.
import { type Resource, type Rights, toList, toRead } from "../../../acl/rights.ts";
import { entryNeeds } from "../../../endpoint/config-entries.ts";
import { seesAlert, seesCheck, seesKey, seesNode, seesService, withFields } from "../../../endpoint/acl-filter.ts";
import type { Author } from "../../../state/command.ts";
import { sameData } from "../../../state/deep-equal.ts";
import type { StateStore } from "../../../state/store.ts";
import type { JournalAuthor, JournalKind, JournalRow } from "../../../types/journal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { ConfigEntry, HealthCheck, KVEntry, Node, NodeService, Session } from "../../../types/records.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { equal, text } from "../../../util/bytes.ts";
import { isSecret, isSecretName, shownRecord } from "../../../util/secrets.ts";
import { isForgotten, without } from "../journal/kept-records.ts";
import { OmittedValue } from "../journal/later-values.ts";
import type { JournalEntry, JournalHead } from "../journal/rows.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "shown on the row that gave a key its TTL" }>;

/** Programs expect only `JournalKind`. So rows of alerts are sent only to those who ask for that kind. */
export type JournalRowKind = JournalKind | "alert";

/** Whether a request for these kinds gets a row. An empty list means the usual kinds. */
export const isAskedFor = (kinds: readonly JournalRowKind[], kind: JournalRowKind): boolean =>
  kinds.length === 0 ? kind !== "alert" : kinds.includes(kind);

/** For each table with visible rows: its kind, the fields that form a row's `Key`, and the fields to leave out. */
const SHOWN = new Map<string, readonly [kind: JournalRowKind, names: readonly string[], omitted?: readonly string[]]>([
  ["kv", ["kv", ["Key"]]],
  ["nodes", ["node", ["Node"]]],
  ["services", ["service", ["Node", "ID"]]],
  // A check's definition can have credentials in its URL, headers or body.
  ["checks", ["check", ["Node", "CheckID"], ["Definition"]]],
  ["sessions", ["session", ["ID"]]],
  ["config", ["config", ["Kind", "Name"], ["PrivateKey"]]],
  ["aclTokens", ["token", ["AccessorID"]]],
  ["aclPolicies", ["policy", ["Name"]]],
  ["aclRoles", ["role", ["Name"]]],
  // These fields name other nodes, services and keys.
  ["alerts", ["alert", ["Kind", "Name"], ["Summary", "Instances", "Change", "Output", "Told"]]],
  ["forget", ["forget", ["Key"]]],
  ["restore", ["restore", []]],
]);

/** The kind of a table's rows, if they are shown. */
export const kindOf = (table: string): JournalRowKind | undefined => SHOWN.get(table)?.[0];

/** Formats a time of the journal. */
export const timeOf = (ms: number): string => new Date(ms).toISOString();

/**
 * Returns null for an entry that is not shown. Values above `valueBytesMax` are withheld. So are secrets, because
 * lists of changes end up on screens and in logs.
 */
export function rowOf(
  { index, atMs, by, table, before, after, expiresAtMs, isThinned }: JournalEntry,
  valueBytesMax: number,
): JournalRow | null {
  const [Kind, names = [], omitted] = SHOWN.get(table) ?? [];
  if (Kind === undefined) return null;
  if (Kind === "check" && (before as HealthCheck | null)?.Status === (after as HealthCheck | null)?.Status) return null;
  const shown = (record: object): object =>
    Kind === "kv"
      ? shownKey(record as KVEntry, valueBytesMax)
      : shownRecord(omitted === undefined ? record : without(record, omitted));
  return {
    Index: index,
    Time: timeOf(atMs),
    ...(by !== undefined && { By: authorOf(by) }),
    Kind: Kind as JournalKind,
    Key: names.map((name) => ((after ?? before) as Record<string, string>)[name]).join("/"),
    Before: (before && shown(before)) as JournalRow["Before"],
    After: (after && shown(after)) as JournalRow["After"],
    ...(expiresAtMs !== undefined && { ExpiresAt: timeOf(expiresAtMs) }),
    ...(isThinned && { Thinned: true }),
  };
}

function shownKey(entry: KVEntry, bytesMax: number): object {
  const { Value, ...rest } = entry;
  if (isForgotten(entry)) return { ...rest, Withheld: "forgotten" };
  const isLarge = Value.length > bytesMax || Value instanceof OmittedValue;
  const isHidden = isLarge ? isSecretName(entry.Key) : isSecret(entry.Key, text(Value));
  if (isHidden || isLarge) return { ...rest, Size: Value.length, Withheld: isHidden ? "secret" : "size" };
  return { ...entry, Value: Value.length === 0 ? null : Value.toBase64() };
}

/** The size of a row and its two records, without their text and bytes. */
const ROW_BYTES = 800;
/** Limits for one write, so that deleting a large folder does not make a huge reply. */
const WRITE_ROWS_MAX = 1000;
const WRITE_BYTES_MAX = 2 * 1024 * 1024;

/** Gathers rows, newest first, and limits those of each write. */
export class RowCollector {
  readonly rows: JournalRow[] = [];
  /** An estimate of the rows' size. */
  bytes = 0;
  #write = { index: 0, first: 0, bytesBefore: 0 };

  /** True if a row with this index would be the first of its write. A page may end only before such a row. */
  startsWrite(index: number): boolean {
    return index !== this.#write.index;
  }

  /** True if the write with this index takes no more rows. */
  isCutShort(index: number): boolean {
    return !this.startsWrite(index) && this.rows.at(-1)?.Incomplete === true;
  }

  /** @param bytes the encoded size of the row's entry. */
  add(row: JournalRow, bytes: number): void {
    const { rows } = this;
    if (this.startsWrite(row.Index)) this.#write = { index: row.Index, first: rows.length, bytesBefore: this.bytes };
    const { first, bytesBefore } = this.#write;
    if (rows.length - first >= WRITE_ROWS_MAX || this.bytes - bytesBefore > WRITE_BYTES_MAX) {
      for (const each of rows.slice(first)) each.Incomplete = true;
      return;
    }
    rows.push(row);
    this.bytes += ROW_BYTES + bytes - Number(row.Before?.["Size"] ?? 0) - Number(row.After?.["Size"] ?? 0);
  }
}

/** An author as the API shows it. */
export function authorOf(by: Author): JournalAuthor {
  if (typeof by === "string") return { Reason: by };
  const [Accessor, Address, Agent] = by;
  return { ...(Accessor !== "" && { Accessor }), ...(Address !== "" && { Address }), ...(Agent !== "" && { Agent }) };
}

const seesAcls = (rights: Rights): boolean => rights.allows("acl", "", "read");

/** Like a listing, the journal reveals keys that the client did not name, so it needs the same permission. */
export const listsKey = (rights: Rights, { Key }: Pick<KVEntry, "Key">): boolean =>
  seesKey(rights, Key) && rights.meets(toList(Key));

const SEES: Record<JournalRowKind, (rights: Rights, record: never) => boolean> = {
  kv: listsKey,
  forget: listsKey,
  restore: (rights) => seesAcls(rights) || rights.allows("operator", "", "read"),
  node: (rights, node: Node) => seesNode(rights, node.Node),
  service: (rights, service: NodeService) => seesNode(rights, service.Node) && seesService(rights, service.Service),
  check: (rights, check: HealthCheck) => seesCheck(rights, check),
  session: (rights, session: Session) => rights.allows("session", session.Node, "read"),
  config: (rights, { Kind, Name }: ConfigEntry) => entryNeeds(Kind, Name, "read").every((need) => rights.meets(need)),
  token: seesAcls,
  policy: seesAcls,
  role: seesAcls,
  alert: seesAlert,
};

/** Builds a test that is false for rows that are certainly hidden. It needs no decoded records. */
export function mayBeVisible(rights: Rights): (head: Pick<JournalHead, "table" | "key">) => boolean {
  const seesAny = (resource: Resource): boolean => rights.meets({ ...toRead(resource), scope: "any" });
  const node = seesAny("node");
  const session = seesAny("session");
  const acl = seesAcls(rights);
  const kinds: Partial<Record<string, boolean>> = {
    node,
    service: node,
    check: node,
    session,
    token: acl,
    policy: acl,
    role: acl,
  };
  return ({ table, key }) => (table === "kv" ? seesKey(rights, key) : (kinds[kindOf(table) ?? ""] ?? true));
}

/** `Before` and `After` are authorized separately, because a change can rename a record. */
export function visibleRow<R extends JournalRow>(
  row: R,
  rights: Rights,
  state: StateStore,
  isNamedKey = false,
): R | null {
  const shown = (record: JournalRow["After"]): JournalRow["After"] =>
    record !== null && (isNamedKey ? seesKey(rights, row.Key) : SEES[row.Kind](rights, record as never))
      ? record
      : null;
  const Before = shown(row.Before);
  const After = shown(row.After);
  if (Before === null && After === null) return null;
  return withFields<JournalRow>(row, {
    Before,
    After,
    ...(row.By !== undefined && { By: visibleAuthor(row.By, rights, state) }),
  }) as R;
}

/** True if the token must not have this value under `journal.old_values = "write"`. */
export function isGuarded(key: string, value: Uint8Array, rights: Rights, present: StateStore): boolean {
  if (rights.allows("key", key, "write")) return false;
  const entry = present.kvGet(key).value;
  return entry === null || !equal(entry.Value, value);
}

const mayWriteEntry = ({ Kind, Name }: ConfigEntry, rights: Rights): boolean =>
  entryNeeds(Kind, Name, "write").every((need) => rights.meets(need));

/** The same for a config entry. A row's entry lacks the fields in `omitted`, and its secrets. */
export function isGuardedEntry(
  entry: ConfigEntry,
  rights: Rights,
  present: StateStore,
  omitted?: readonly string[],
): boolean {
  const now = present.configEntry(entry.Kind, entry.Name).value;
  if (now === entry || mayWriteEntry(entry, rights)) return false;
  const ignored = ["CreateIndex", "ModifyIndex", ...(omitted ?? [])];
  return now === null || !sameData(without(omitted ? shownRecord(now) : now, ignored), without(entry, ignored));
}

function withoutOldEntries(row: JournalRow, rights: Rights, present: StateStore): JournalRow {
  const shown = (side: JournalRow["After"]): JournalRow["After"] => {
    if (side === null || !isGuardedEntry(side as ConfigEntry, rights, present, SHOWN.get("config")![2])) return side;
    const { Kind, Name, CreateIndex, ModifyIndex } = side;
    return { Kind, Name, CreateIndex, ModifyIndex, Withheld: "permission" };
  };
  const { Kind, Name } = (row.After ?? row.Before) as ConfigEntry;
  // Anybody may read the global entries, which is no reason to learn who writes them.
  const hidesAuthor =
    entryNeeds(Kind, Name, "read").length === 0 && !rights.allows("mesh", "", "read") && !seesAcls(rights);
  const { By: _by, ...unsigned } = row;
  return { ...(hidesAuthor ? unsigned : row), Before: shown(row.Before), After: shown(row.After) };
}

/** A page without the values that `isGuarded` and `isGuardedEntry` name. */
export function withoutOldValues<P extends { readonly rows: readonly JournalRow[] }>(
  page: P,
  rights: Rights,
  present: StateStore,
): P {
  const shown = (key: string, side: JournalRow["After"]): JournalRow["After"] => {
    if (side === null || !("Value" in side)) return side;
    const value = decodeBase64((side["Value"] as string | null) ?? "");
    if (!isGuarded(key, value, rights, present)) return side;
    return { ...without(side, ["Value"]), Size: value.length, Withheld: "permission" };
  };
  const rows = page.rows.map((row) => {
    if (row.Kind === "config") return withoutOldEntries(row, rights, present);
    return row.Kind === "kv" ? { ...row, Before: shown(row.Key, row.Before), After: shown(row.Key, row.After) } : row;
  });
  return { ...page, rows };
}

/** Leaves out the machine that the token may not see, and adds the name of the author's token if it may. */
export function visibleAuthor(by: JournalAuthor, rights: Rights, state: StateStore): JournalAuthor {
  const { Address: _address, Agent, ...rest } = by;
  const shown = Agent !== undefined && seesNode(rights, Agent) ? by : rest;
  const Name = by.Accessor !== undefined && seesAcls(rights) ? state.aclToken(by.Accessor).value?.Description : "";
  return Name ? { ...shown, Name } : shown;
}
