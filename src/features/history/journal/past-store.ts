// A read-only store for an earlier index. It is built from the present records, which it shares, and from the journal.
import type { KeyRange } from "../../../state/command.ts";
import { ifLasting } from "../../../state/kv-deadlines.ts";
import { type KeySpan, NarrowedMap } from "../../../state/storage/narrowed-map.ts";
import { fold, prefixEnd } from "../../../state/row-key.ts";
import { PAST_TABLES } from "../../../state/noteworthy-changes.ts";
import { keysOf, type OrderedMapSnapshot } from "../../../state/storage/ordered-map.ts";
import type { StoreRead } from "../../../state/reads/results.ts";
import { TABLE_BY_NAME, type TableName } from "../../../state/schema.ts";
import { StateStore } from "../../../state/store.ts";
import { MIGRATION_TOPIC } from "../../../state/tables/migration.ts";
import { kvPrefixTopic, kvTopic } from "../../../state/topic.ts";
import { OperationalError } from "../../../types/error.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { HealthCheck, KVEntry } from "../../../types/records.ts";
import { shownRecord } from "../../../util/secrets.ts";
import { isForgotten, keptRecord } from "./kept-records.ts";
import { ARCHIVE_HINT, inRange, type JournalView, notKept } from "./rows.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out" }>;

const CATALOG_TABLES = ["nodes", "services", "checks"];
const CHANGES_MAX = 200_000;
/** A scan passes over newer and expiring keys without a pause. Above this many slices of them, keys are copied. */
const NEWER_SLICES_MAX = 8;

type Keys = OrderedMapSnapshot<KVEntry>;

interface Beneath {
  readonly keys: Keys;
  readonly replaced: ReadonlyMap<string, unknown>;
  readonly hasExpiring: boolean;
}

/** The part of the store that a read needs. */
export interface PastScope {
  readonly keys: readonly KeyRange[];
  /** It also needs the tables other than `kv`. */
  readonly tables: boolean;
  /** Keys whose past is not known are listed in `unknown`, instead of failing the read. */
  readonly allowsGaps?: boolean;
  /** The read can do with `kvPrefixSnapshot`, so the keys that have not changed need not be copied. */
  readonly onlyScans?: boolean;
  /** The keys that the token may read, if the others need not be scanned. */
  readonly readable?: readonly KeySpan[] | undefined;
  /** Old nodes, services and checks lose their secrets. */
  readonly hidesSecrets?: boolean;
}

/** What a store of the past is built from. `present` and `journal` must be at the same index. */
export interface PastSource {
  readonly present: StateStore;
  readonly journal: JournalView;
  /** No restore came after this index. */
  readonly replacedUntil: number;
  /** The limit for the encoded size of the records that differ from the present. */
  readonly bytesMax: number;
  /** Records to insert between two pauses. */
  readonly sliceRecords: number;
  pause(): Promise<void>;
}

/** For each table and key, the record as it was. */
type OldRecords = Map<string, Map<string, { record: object | null; bytes: number }>>;

/** Part of the store at an earlier index. Reading a table that it lacks throws an OperationalError. */
export class PastStore extends StateStore {
  /** The keys that existed, but whose values are forgotten. */
  readonly forgotten: string[] = [];
  /** The keys that existed, and have been written or deleted since. */
  readonly changed: string[] = [];
  /** With `allowsGaps`: keys for which this store may be wrong. */
  readonly unknown: KeyRange[] = [];
  /** Set if this store has only the changed keys: the present keys, and those of them that do not count. */
  #beneath: Beneath | null = null;

  /** True if only `kvPrefixSnapshot` sees all keys. */
  get onlyScans(): boolean {
    return this.#beneath !== null;
  }

  override kvPrefixSnapshot(prefix: string): StoreRead<Keys> {
    const read = super.kvPrefixSnapshot(prefix);
    return this.#beneath === null ? read : { ...read, value: overlaid(read.value, this.#beneath) };
  }

  /** @throws OperationalError with status 410 if the journal cannot tell what the scope held. */
  static async build(source: PastSource, index: number, scope: PastScope): Promise<PastStore> {
    const { present } = source;
    const names = scope.tables ? PAST_TABLES : [];
    // Take the snapshots before the first await, while the store is still at the journal's index.
    const keys = scope.readable ? new NarrowedMap(present.kvSnapshot(), scope.readable) : present.kvSnapshot();
    const parts = [
      ...names.map((name) => [name, present.rowsOf(name)] as const),
      ...scope.keys.map(({ key, recurse }) => ["kv", keys.scan(key, recurse ? prefixEnd(key) : `${key}\0`)] as const),
    ];
    const expiring = present.kvExpiringCount;
    const until = lastChangeIn(source, scope);
    const past = new PastStore();
    past.appliedIndex = index;
    past.tables.formatVersion = present.formatVersion;
    const old = await oldRecords(source, index, until, scope, past.unknown);
    const replaced: NonNullable<ReturnType<OldRecords["get"]>> = old.get("kv") ?? new Map();
    // On storage nothing pauses, and copies would take memory.
    let count = 0;
    let newer = present.isStored ? 0 : expiring;
    for (const { record } of replaced.values()) if (record === null) newer++;
    if (scope.onlyScans === true && newer <= NEWER_SLICES_MAX * source.sliceRecords)
      past.#beneath = { keys, replaced, hasExpiring: expiring > 0 };
    for (const [name, rows] of past.onlyScans ? [] : parts)
      for (const [key, record] of rows) {
        const isExpiring = name === "kv" && ifLasting(record as KVEntry) === null;
        if (!isExpiring && old.get(name)?.has(key) !== true) past.#add(name, key, keptRecord(name, record));
        if (++count % source.sliceRecords === 0) await source.pause();
      }
    const hidesIn = (name: string): boolean => scope.hidesSecrets === true && CATALOG_TABLES.includes(name);
    for (const [name, rows] of old)
      for (const [key, { record }] of rows) {
        if (record !== null) past.#add(name, key, hidesIn(name) ? shownRecord(record) : record);
        if (record !== null && name === "kv") past.changed.push(key);
        if (++count % source.sliceRecords === 0) await source.pause();
      }
    for (const name of names) past.tables.open(TABLE_BY_NAME.get(name)!);
    // The same as the table's `loaded`, but with pauses.
    for (const [, { Service }] of scope.tables ? past.tables.services.records.scan() : []) {
      const { services } = past.tables;
      if (!services.names.has(fold(Service))) services.writeName(fold(Service), services.deriveName(fold(Service)));
      if (++count % source.sliceRecords === 0) await source.pause();
    }
    past.tables.refuseOthers = noTable;
    // The table of keys is always open, and must not pass for an empty one.
    if (scope.keys.length === 0)
      Object.defineProperty(past.tables.kv, "entries", {
        get() {
          throw noTable("kv");
        },
      });
    return past;
  }

  #add(name: string, key: string, record: object): void {
    const ModifyIndex = this.appliedIndex;
    // The journal leaves out new output of a passing check, so this record has output from a later time.
    const isLater = name === "checks" && (record as HealthCheck).ModifyIndex > ModifyIndex;
    if (name === "kv" && isForgotten(record as KVEntry)) this.forgotten.push(key);
    this.tables
      .open(TABLE_BY_NAME.get(name)!)
      .write(key, null, isLater ? { ...record, Output: "<not kept>", ModifyIndex } : record);
  }
}

/** The old entries merged with the present, lasting ones that they do not replace. It can only be scanned. */
function overlaid(old: Keys, { keys: present, replaced, hasExpiring }: Beneath): Keys {
  const view: Pick<Keys, "scan" | "visitKeys"> = {
    *scan(from, to) {
      const olds = old.scan(from, to);
      let next = olds.next();
      for (const entry of present.scan(from, to)) {
        for (; next.done !== true && next.value[0] <= entry[0]; next = olds.next()) yield next.value;
        if (!replaced.has(entry[0]) && ifLasting(entry[1]) !== null) yield entry;
      }
      for (; next.done !== true; next = olds.next()) yield next.value;
    },
    visitKeys(from, to, visit) {
      const olds = keysOf(old, from ?? "", to);
      let next = olds.next();
      let goesOn = true;
      const upTo = (end: string | null): boolean => {
        for (; goesOn && next.done !== true && next.value <= (end ?? next.value); next = olds.next())
          goesOn = visit(next.value) !== false;
        return goesOn;
      };
      const each = (key: string, isLasting: boolean): boolean =>
        upTo(key) && (!isLasting || replaced.has(key) || (goesOn = visit(key) !== false));
      // On storage, names are cheaper to read than entries.
      if (hasExpiring) present.visit(from, to, (entry, key) => each(key, ifLasting(entry) !== null));
      else present.visitKeys(from, to, (key) => each(key, true));
      upTo(null);
    },
  };
  return view as Keys;
}

const noTable = (name: string): OperationalError =>
  new OperationalError("invalid-request", `This read cannot take ?at=, because it needs the table "${name}"`);

/** No row above this index concerns the scope, so a read of unchanged keys needs no row at all. */
function lastChangeIn({ present, replacedUntil }: PastSource, { keys, tables }: PastScope): number {
  // On storage, finding the index of a folder may take billed reads.
  if (tables || present.isFrozen || (present.isStored && keys.some(({ recurse }) => recurse))) return present.lastIndex;
  const topics = keys.map(({ key, recurse }) => (recurse ? kvPrefixTopic(key) : kvTopic(key)));
  // Like a restore, a migration brings keys with indexes from elsewhere. It copies them only while the store is frozen.
  if (present.migration !== null) topics.push(MIGRATION_TOPIC);
  return Math.max(replacedUntil, ...topics.map((topic) => present.topicIndex(topic)));
}

/** Takes back the changes from `until` down to `index`, so that the oldest `before` of each record remains. */
async function oldRecords(
  { journal, bytesMax }: PastSource,
  index: number,
  until: number,
  scope: PastScope,
  unknown: KeyRange[],
): Promise<OldRecords> {
  const old: OldRecords = new Map();
  let changes = 0;
  let total = 0;
  const isNeeded = (table: string, key: string): boolean =>
    table === "kv"
      ? scope.keys.some((range) => inRange(range, key))
      : scope.tables && PAST_TABLES.includes(table as TableName);
  await journal.scan({
    after: index,
    until,
    keys: scope.tables || scope.keys.some(({ recurse }) => recurse) ? undefined : scope.keys.map(({ key }) => key),
    wants({ table, key, index: rowIndex }) {
      // The index just below a write always means the state before it, even if that index was skipped.
      if (table === "jump") return Number(key) < index && index < rowIndex - 1;
      return isNeeded(table, key);
    },
    take({ table, key, before, index: rowIndex }, size) {
      if (table === "jump")
        throw notKept(
          `These servers never had index ${index}: a restore or a migration took them from ${key} to ${rowIndex}. ${ARCHIVE_HINT}`,
        );
      let rows = old.get(table);
      if (rows === undefined) old.set(table, (rows = new Map()));
      const bytes = before === null ? 0 : size;
      total += bytes - (rows.get(key)?.bytes ?? 0);
      rows.set(key, { record: before, bytes });
      if (++changes <= CHANGES_MAX && total <= bytesMax) return true;
      throw notKept(`Too much has changed since index ${index}: ask for less, or for a later moment. ${ARCHIVE_HINT}`);
    },
    skipped(prefix) {
      if (!scope.keys.some((range) => range.key.startsWith(prefix) || inRange(range, prefix))) return;
      if (scope.allowsGaps === true && !scope.keys.some((range) => range.key.startsWith(prefix)))
        return void unknown.push({ key: prefix, recurse: true });
      throw notKept(
        `Some of these keys have changed since index ${index}, and the journal has left that out. ` +
          "They are in journal.exclude, one write was too large, or their large values gave way in a full journal. " +
          "Ask for other keys, or for a later moment.",
      );
    },
    thinned({ table, key, first, last }) {
      // Before that span, its first row still says what the record was.
      if (index < first || !isNeeded(table, key)) return;
      if (scope.allowsGaps === true) return void unknown.push({ key, recurse: false });
      throw notKept(
        `One of these ${table === "kv" ? "keys" : "records"} changed so often that the journal dropped its changes between the indexes ` +
          `${first} and ${last}. The server's log names it. Ask for less, or for another moment. ${ARCHIVE_HINT}`,
      );
    },
  });
  return old;
}
