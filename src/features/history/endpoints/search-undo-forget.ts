// Searches the journal, undoes changes to keys, and forgets their values (docs/history.md).
import { type Need, type Rights, toList, toRead, toWrite } from "../../../acl/rights.ts";
import type { CommandEndpoint } from "../../../endpoint/endpoint.ts";
import { copyProblem } from "../../../endpoint/kv.ts";
import { redactEach, withFields } from "../../../endpoint/acl-filter.ts";
import { reachOf } from "../../../endpoint/reach.ts";
import type { KeyRange } from "../../../state/command.ts";
import { ifLasting } from "../../../state/kv-deadlines.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { TxnKVVerb, StoreTxnOperation, StoreTxnOutcome } from "../../../state/commands/txn.ts";
import { OperationalError } from "../../../types/error.ts";
import type { HistorySubject, JournalRow } from "../../../types/journal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { Uint64 } from "../../../types/records.ts";
import { bytes, flag, integer, list, nullable, record, text, uint64 } from "../../../util/shape-check.ts";
import { leftOutBytes, withLaterValues } from "../journal/later-values.ts";
import { beforeJournal, inRange, type JournalEntry, type JournalHead, type JournalPoint } from "../journal/rows.ts";
import {
  isAskedFor,
  kindOf,
  mayBeVisible,
  RowCollector,
  type JournalRowKind,
  rowOf,
  visibleRow,
  withoutOldValues,
} from "./journal-rows.ts";
import { keyRange } from "./past-queries.ts";
import { checkForm, onlySearches, type SearchEndpoint } from "./journal-query.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an undo that writes the key removes it" }>;

/** Larger values are withheld from a history. */
export const HISTORY_VALUE_BYTES_MAX: number = 64 * 1024;
const PAGE_BYTES = 4 * 1024 * 1024;
/** An undo is one log entry, which blocks every server while it is applied. */
const UNDO_KEYS_MAX = 16_384;
/** The total size of the keys and values in that entry. */
const UNDO_BYTES_MAX = 8 * 1024 * 1024;

/** What a history is about. */
export interface HistorySelection {
  readonly of: HistorySubject;
  readonly name: string;
  /** `name` is a prefix of keys. */
  readonly recurse: boolean;
  /** Empty for the usual kinds. */
  readonly kinds: readonly JournalRowKind[];
}

/** The rows after the moment `since` and up to `until`. Both may be "". */
export interface HistoryArgs extends HistorySelection {
  readonly since: string;
  readonly until: string;
  readonly limit: number;
}

/** Rows, newest first. */
export interface HistoryPage {
  readonly rows: readonly JournalRow[];
  readonly start: JournalPoint;
  /** The `until` of the next page, or null if this is the last. */
  readonly next: number | null;
  /** As `History.Thinned`. */
  readonly isThinned: boolean;
}

const historyForm = record<HistoryArgs>({
  of: text,
  name: text,
  recurse: flag,
  kinds: list(text),
  since: text,
  until: text,
  limit: integer,
});

/** Picks the rows of one subject. It must be given the rows newest first. */
export class HistoryFilter {
  readonly #selection: HistorySelection;
  readonly #name: string;
  /** For a service: the IDs of its instances on each node, at the index that the search has reached. */
  readonly #instances = new Map<string, Set<string>>();

  /** @param state the store after the newest row. */
  constructor(selection: HistorySelection, state: StateStore) {
    this.#selection = selection;
    this.#name = fold(selection.name);
    if (selection.of === "health/service")
      for (const { Service } of state.serviceNodes(selection.name).value)
        this.#instancesOn(Service.Node).add(fold(Service.ID));
  }

  /** False if the row certainly does not matter. */
  wants({ table, key }: Pick<JournalHead, "table" | "key">): boolean {
    const { of, name, recurse, kinds } = this.#selection;
    const kind = kindOf(table);
    if (of === "health/service") return kind === "service" || kind === "check";
    if (kind === undefined || !isAskedFor(kinds, kind)) return false;
    if (of === "kv") return kind === "kv" && inRange({ key: name, recurse }, key);
    if (of === "catalog/node") return kind === "node" || kind === "service" || kind === "check";
    return of === "" || of === kind;
  }

  /** Whether a wanted row belongs to the subject. */
  matches(row: JournalRow): boolean {
    const { of, kinds } = this.#selection;
    const name = this.#name;
    if (of === "health/service") return this.#concernsService(row) && isAskedFor(kinds, row.Kind);
    if (of === "catalog/node") return field(row.After ?? row.Before, "Node") === name;
    if (of === "session" || of === "config") return name === "" || `${fold(row.Key)}/`.startsWith(`${name}/`);
    return true;
  }

  #concernsService({ Kind, Before, After }: JournalRow): boolean {
    const either = After ?? Before;
    const instances = this.#instancesOn(field(either, "Node"));
    const has = (name: string): boolean => field(Before, name) === this.#name || field(After, name) === this.#name;
    // A node's own checks decide the health of all its instances.
    if (Kind === "check") return has("ServiceName") || (field(either, "ServiceID") === "" && instances.size > 0);
    if (field(Before, "Service") === this.#name) instances.add(field(either, "ID"));
    else instances.delete(field(either, "ID"));
    return has("Service");
  }

  #instancesOn(node: string): Set<string> {
    return this.#instances.getOrInsertComputed(fold(node), () => new Set());
  }
}

const field = (side: JournalRow["After"], name: string): string => fold((side?.[name] as string | undefined) ?? "");

/** A request for a single key does not need the `list` permission. */
const namesKey = ({ of, recurse }: HistorySelection): boolean => of === "kv" && !recurse;

/** The keys under `prefix` at which a range begins. If any key there is both asked for and readable, one of them is. */
const samplesUnder = (prefix: string, name: string, rights: Rights): Pick<JournalHead, "table" | "key">[] =>
  [prefix, name, ...reachOf(rights).keys.map(([from]) => from)]
    .filter((key) => key.startsWith(prefix))
    .map((key) => ({ table: "kv", key }));

/** One page of a subject's history. */
export const historyRead: SearchEndpoint<HistoryArgs, HistoryPage> = {
  kind: "query",
  name: "history.read",
  gateway: { route: "/v1/history" },
  needs(args) {
    checkForm(historyForm(args));
    const { of, name, recurse } = args;
    if (of === "kv") return [recurse ? toList(name) : toRead("key", name)];
    if (of === "health/service") return [toRead("service", name)];
    return of === "catalog/node" ? [toRead("node", name)] : [];
  },
  visible: (page, rights, args, state) =>
    withFields(page, { rows: redactEach(page.rows, (row) => visibleRow(row, rights, state, namesKey(args))) }),
  isFiltered: (shown, whole) => shown.rows.length < whole.rows.length,
  ...onlySearches,
  search: {
    withoutOldValues,
    async run(journal, args, state, rights) {
      checkForm(historyForm(args));
      const { start } = journal;
      const filter = new HistoryFilter(args, state);
      const present = state.kvSnapshot();
      const until = args.until === "" ? journal.index : await journal.indexOf(args.until);
      if (until < start.index) throw beforeJournal(start);
      const page = new RowCollector();
      // Hidden rows do not count towards the limit. One is kept, so that the gate reports the result as filtered.
      const hidden: JournalRow[] = [];
      const isWorthDecoding = mayBeVisible(rights);
      let next: number | null = null;
      const skipped = new Set<string>();
      let thinnedUntil = 0;
      /** The rows whose new values are shown, but left out of the journal. */
      const lacking = new Map<JournalEntry, JournalRow>();
      await journal.scan({
        after: args.since === "" ? 0 : await journal.indexOf(args.since),
        // The filter follows a service's instances back from the present.
        until: args.of === "health/service" ? journal.index : until,
        keys: namesKey(args) ? [args.name] : undefined,
        wants: (head) =>
          filter.wants(head) &&
          (hidden.length === 0 || isWorthDecoding(head)) &&
          (head.table === "services" || (head.index <= until && !page.isCutShort(head.index))),
        skipped: (prefix) => void skipped.add(prefix),
        thinned(span) {
          if (span.first > until || span.last <= thinnedUntil) return;
          // If the rows of a whole prefix were dropped, their span names only one of its keys.
          const prefixes = span.table === "kv" ? [...skipped].filter((prefix) => span.key.startsWith(prefix)) : [];
          const heads = [span, ...prefixes.flatMap((prefix) => samplesUnder(prefix, args.name, rights))];
          if (heads.some((head) => filter.wants(head) && isWorthDecoding(head)))
            thinnedUntil = Math.max(thinnedUntil, span.last);
        },
        take(entry, size) {
          const row = rowOf(entry, HISTORY_VALUE_BYTES_MAX);
          if (row === null || !filter.matches(row) || row.Index > until) return true;
          if (visibleRow(row, rights, state, namesKey(args)) === null) hidden[0] = row;
          else if (page.startsWrite(row.Index) && (page.rows.length >= args.limit || page.bytes >= PAGE_BYTES))
            next = row.Index;
          else {
            const leftOut = leftOutBytes(entry);
            const isLacking = leftOut > 0 && leftOut <= HISTORY_VALUE_BYTES_MAX;
            if (isLacking) lacking.set(entry, row);
            page.add(row, isLacking ? size + leftOut : size);
          }
          return next === null;
        },
      });
      const completed = await withLaterValues(journal, present, [...lacking.keys()]);
      for (const [at, row] of [...lacking.values()].entries())
        row.After = rowOf(completed[at]!, HISTORY_VALUE_BYTES_MAX)!.After;
      const rows = [...page.rows, ...hidden].sort((a, b) => b.Index - a.Index);
      return { rows, start, next, isThinned: thinnedUntil > (next ?? 0) };
    },
  },
};

/** Hides the old values of keys on all servers. */
export const historyForget: CommandEndpoint<KeyRange, null> = {
  kind: "command",
  name: "history.forget",
  gateway: { route: "/v1/history/kv/*", isWrite: true, values: null },
  // Forgetting makes an undo impossible, so write access alone is not enough.
  needs: (range) => [toWriteRange(range), toWrite("operator")],
  prepare: (_context, range) => ({
    // An empty transaction changes nothing in any version, so this needs no higher format version.
    command: { type: "txn", operations: [], forget: keyRange(range?.key, range?.recurse) },
    reply(result) {
      if (!result.ok) throw new OperationalError(result.error.code, result.error.message);
      return null;
    },
  }),
};

function toWriteRange(range: KeyRange): Need {
  const { key, recurse } = keyRange(range?.key, range?.recurse);
  return recurse ? { ...toWrite("key", key), scope: "prefix" } : toWrite("key", key);
}

/** The value and flags to give a key. A null value deletes it. */
export interface KeyWrite {
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly flags: Uint64;
}

/**
 * True if a session has locked the key since the moment to go back to. An undo skips such a key: deleting it would
 * break the lock, and its old value would describe another holder.
 */
export const hasNewHolder = (sessionNow: string | undefined, sessionThen: string | undefined): boolean =>
  sessionNow !== undefined && sessionNow !== sessionThen;

interface UndoArgs extends KeyRange {
  /** The index that a read of the range must still have. */
  readonly cas: number;
  readonly writes: readonly KeyWrite[];
}

const undoForm = record<UndoArgs>({
  key: text,
  recurse: flag,
  cas: integer,
  writes: list(record<KeyWrite>({ key: text, value: nullable(bytes), flags: uint64 })),
});

/** @throws OperationalError `payload-too-large` */
export function checkUndoSize(writes: readonly KeyWrite[]): void {
  const size = writes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
  if (writes.length <= UNDO_KEYS_MAX && size <= UNDO_BYTES_MAX) return;
  throw new OperationalError(
    "payload-too-large",
    `This undo would write ${writes.length} keys and ${size} bytes, but the limits are ${UNDO_KEYS_MAX} and ${UNDO_BYTES_MAX}: undo one subfolder at a time`,
  );
}

/** Writes keys of a range in one transaction. Returns false, and writes nothing, if the range has changed. */
export const historyUndo: CommandEndpoint<UndoArgs, boolean> = {
  kind: "command",
  name: "history.undo",
  // As on the HTTP port, an undo may bring back values that are above today's limits.
  gateway: { route: "/v1/history/undo/kv/*", isWrite: true, values: null, bytesMax: UNDO_BYTES_MAX },
  needs: (range) => [toWriteRange(range)],
  prepare({ state }, args) {
    checkForm(undoForm(args) ?? (args.writes.every(({ key }) => inRange(args, key)) ? null : "writes"));
    checkUndoSize(args.writes);
    const { index, value } = args.recurse ? state.kvPrefixSnapshot(args.key) : state.kvGet(args.key);
    // A read of an empty folder or a missing key has a later index than its last change.
    let isEmpty = args.recurse || value === null;
    if (args.recurse) state.visitKeys(args.key, args.key, () => (isEmpty = false));
    // So does a read of a folder whose keys are all overdue.
    if (args.cas > (isEmpty || state.kvExpiringCount > 0 ? state.lastIndex : index)) return { answer: false };
    if (args.cas < index && !isUndisturbed(state, args)) return { answer: false };
    const operations = args.writes.flatMap((write) => operationsOf(state, write));
    if (operations.length === 0) return { answer: true };
    return {
      command: { type: "txn", operations },
      reply(result) {
        if (!result.ok) throw new OperationalError(result.error.code, result.error.message);
        return (result.value as StoreTxnOutcome).Errors === null;
      },
    };
  },
};

/**
 * Expiring keys raise a folder's index all the time, which must not fail an undo. This is true if the changes after
 * `cas` may all be those of expiring keys that the undo does not write. The store does not show whether a deleted key
 * was an expiring one, so the route has asked the journal about all but the last moment.
 */
function isUndisturbed(state: StateStore, { key, recurse, cas, writes }: UndoArgs): boolean {
  if (!recurse) return false;
  const written = new Set(writes.map((write) => write.key));
  const changes = state.kvChangesAfter({ key, recurse, index: cas });
  return changes?.every(({ Key, Entry }) => ifLasting(Entry) === null && !written.has(Key)) === true;
}

/** Each write compares again, because other entries may be on their way through the log. */
function operationsOf(state: StateStore, { key, value, flags }: KeyWrite): StoreTxnOperation[] {
  const problem = copyProblem(state, key, false);
  if (problem !== null) throw new OperationalError("permission-denied", problem);
  const entry = state.kvGet(key).value;
  const fields = { key, value: value ?? new Uint8Array(0), flags, index: entry?.ModifyIndex ?? 0, session: "" };
  const as = (...verbs: TxnKVVerb[]): StoreTxnOperation[] => verbs.map((verb) => ({ kind: "kv", verb, ...fields }));
  if (entry?.ExpiresAtMs === undefined) return as(value === null ? "delete-cas" : "cas");
  // `cas` would keep the deadline. To an undo, an expiring key is absent already.
  return value === null ? [] : as("check-index", "set");
}
