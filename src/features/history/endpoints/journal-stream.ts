// The two queries behind /v1/watch/changes: a page of the journal's rows, and how long checks have been failing.
//
// A page may be "folded": of a key that changes often, it has only the newest rows, and a count of the others.
import type { Rights } from "../../../acl/rights.ts";
import { RUN_KEPT, Runs } from "../../../causes/busy-keys.ts";
import { anyToken, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { redactEach, seesCheck, withFields } from "../../../endpoint/acl-filter.ts";
import { type Shown, wideQuery } from "../../../endpoint/wide-reads.ts";
import { identityOf } from "../../../state/reads/kv-changes-since.ts";
import type { StatusTimes } from "../../../state/status-times.ts";
import type { StateStore } from "../../../state/store.ts";
import { checkStateTopic } from "../../../state/tables/checks.ts";
import { OperationalError } from "../../../types/error.ts";
import type { FailingCheck, JournalRow } from "../../../types/journal.ts";
import type { HealthCheck, KVEntry } from "../../../types/records.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { OWN_VALUE_BYTES_MAX } from "../journal/later-values.ts";
import type { JournalPoint, JournalView } from "../journal/rows.ts";
import { kindOf, RowCollector, rowOf, timeOf, visibleRow, withoutOldValues } from "./journal-rows.ts";
import { onlySearches, type SearchEndpoint } from "./journal-query.ts";

/** A page ends with the write that reaches this size. */
const PAGE_BYTES = 512 * 1024;
/** A folded page ends after this much work. A row counts as 1, and as 1 more for each KiB that is decoded. */
const FOLD_WORK_MAX = 100_000;

/** A range of indexes. */
interface PageArgs {
  readonly after: number;
  readonly until: number;
  /** Only counts the older changes of busy keys, and leaves out sessions, of which a busy lock makes as many. */
  readonly fold?: boolean;
}

/** A row, and its position within the write that produced it. */
export type PlacedRow = JournalRow & { readonly Position: number };

/** The rows with an index above `from` and up to `until`, oldest first. */
export interface JournalPage {
  /** Identifies the store's history. */
  readonly identity: string;
  readonly start: JournalPoint;
  readonly from: number;
  readonly fromMs: number;
  readonly until: number;
  readonly rows: readonly PlacedRow[];
  /** A folded page ended because of the work that it took. */
  readonly isSpent?: boolean;
}

/**
 * The newest page within a range of indexes. It takes no filter, because the page boundaries would reveal that hidden
 * rows match.
 */
export const journalPage: SearchEndpoint<PageArgs, JournalPage> = {
  kind: "query",
  name: "journal.page",
  gateway: { route: "/v1/watch/changes" },
  needs: anyToken,
  visible: (page, rights, _args, state) =>
    withFields(page, { rows: redactEach(page.rows, (row) => visibleRow(row, rights, state)) }),
  isFiltered: (shown, whole) => shown.rows.length < whole.rows.length,
  ...onlySearches,
  search: {
    after(args) {
      if (Number.isSafeInteger(args?.after) && Number.isSafeInteger(args.until) && args.after >= 0) return args.after;
      throw new OperationalError("invalid-request", "a page of the journal needs two indexes");
    },
    run: readPage,
    withoutOldValues,
  },
};

async function readPage(journal: JournalView, args: PageArgs, state: StateStore): Promise<JournalPage> {
  const record = state.federation().value;
  const until = Math.min(args.until, journal.index);
  const page = new RowCollector();
  let { start } = journal;
  let from = { index: Math.max(args.after, start.index), atMs: start.atMs };
  const runs = args.fold === true ? new Runs<JournalRow>() : null;
  let work = 0;
  let lastIndex = 0;
  let isSpent = false;
  await journal.scan({
    after: args.after,
    until,
    wants: ({ table, index }) => kindOf(table) !== undefined && table !== "forget" && !page.isCutShort(index),
    // A stream must not skip rows, so it does not reach into a file that has dropped some.
    thinned(span, end) {
      if (runs !== null && span.table === "kv") return;
      if (end.index > start.index) from = start = { index: end.index, atMs: end.atMs };
    },
    take(entry, bytes) {
      const { table, index, atMs } = entry;
      if (index <= start.index) return false;
      // A stream follows one store, so it does not reach past a restore.
      if (table === "restore") start = { index, atMs };
      isSpent = runs !== null && work >= FOLD_WORK_MAX && index !== lastIndex;
      if (table === "restore" || isSpent || (page.bytes >= PAGE_BYTES && index !== lastIndex)) {
        from = { index, atMs };
        return false;
      }
      lastIndex = index;
      work += 1 + bytes / 1024;
      if (runs !== null && table === "sessions") return true;
      const run =
        table === "kv"
          ? runs?.of(entry.key, entry.before as KVEntry | null, entry.after as KVEntry | null, atMs)
          : undefined;
      const oldestKept = run?.[RUN_KEPT - 1];
      if (oldestKept !== undefined) {
        oldestKept.Folded = (oldestKept.Folded ?? 0) + 1;
        return true;
      }
      const row = rowOf(entry, OWN_VALUE_BYTES_MAX);
      if (row === null) return true;
      page.add(row, bytes);
      run?.push(row);
      return true;
    },
  });
  let Position = 0;
  const rows = page.rows.reverse().map((row, at, all) => {
    Position = all[at - 1]?.Index === row.Index ? Position + 1 : 0;
    return { Position, ...row };
  });
  return {
    identity: record === null ? "" : identityOf(record),
    start,
    from: from.index,
    fromMs: from.atMs,
    until,
    rows,
    ...(isSpent ? { isSpent } : {}),
  };
}

const FAILING = ["critical", "warning"];

/** The checks that do not pass, and since when. */
export const journalSince: QueryEndpoint<null, readonly FailingCheck[]> = {
  kind: "query",
  name: "journal.since",
  gateway: { route: "/v1/watch/changes" },
  needs: anyToken,
  ...wideQuery({
    rows: (state, _args, max) => FAILING.reduce((sum, status) => sum + state.countChecksInState(status, max), 0),
    read: (state, _args, rights) => ({
      ...state.catalogSnapshot(...FAILING.map(checkStateTopic)),
      value: failing(
        FAILING.map((status) => state.checksSnapshot(status)),
        state.statusTimes,
        rights,
      ),
    }),
  }),
  key: () => keyOf("journal.since"),
};

function* failing(
  lists: readonly Iterable<HealthCheck>[],
  times: StatusTimes,
  rights: Rights,
): Work<Shown<FailingCheck[]>> {
  const value: FailingCheck[] = [];
  let isFiltered = false;
  for (const checks of lists)
    for (const check of checks) {
      const { Node, CheckID, ServiceID, ServiceName, Status } = check;
      const sinceMs = times.get(check);
      const troubleMs = times.troubleMs(check);
      if (seesCheck(rights, check))
        value.push({
          Node,
          CheckID,
          ServiceID,
          ServiceName,
          Status,
          Since: sinceMs === undefined ? null : timeOf(sinceMs),
          ...(troubleMs !== sinceMs && { TroubleSince: troubleMs === undefined ? null : timeOf(troubleMs) }),
        });
      else isFiltered = true;
      yield 1;
    }
  return { value, isFiltered };
}
