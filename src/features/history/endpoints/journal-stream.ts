// The journal as the source of a stream, and how long checks have been failing.
import type { Rights } from "../../../acl/rights.ts";
import { anyToken, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { redactEach, seesCheck, withFields } from "../../../endpoint/acl-filter.ts";
import { type Shown, wideQuery } from "../../../endpoint/wide-reads.ts";
import { identityOf } from "../../../state/kv-changes-since.ts";
import type { StatusTimes } from "../../../state/status-times.ts";
import type { StateStore } from "../../../state/store.ts";
import { checkStateTopic } from "../../../state/tables/checks.ts";
import { OperationalError } from "../../../types/error.ts";
import type { FailingCheck, JournalRow } from "../../../types/journal.ts";
import type { HealthCheck } from "../../../types/records.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import type { JournalPoint, JournalView } from "../journal/rows.ts";
import { kindOf, RowCollector, rowOf, timeOf, visibleRow, withoutOldValues } from "./journal-rows.ts";
import { onlySearches, type SearchEndpoint } from "./journal-query.ts";

const VALUE_BYTES_MAX = 4096;
/** A page ends with the write that reaches this size. */
const PAGE_BYTES = 512 * 1024;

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
}

/**
 * The newest page within a range of indexes. It takes no filter, because the page boundaries would reveal that hidden
 * rows match.
 */
export const journalPage: SearchEndpoint<{ after: number; until: number }, JournalPage> = {
  kind: "query",
  name: "journal.page",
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

async function readPage(
  journal: JournalView,
  args: { after: number; until: number },
  state: StateStore,
): Promise<JournalPage> {
  const record = state.federation().value;
  const until = Math.min(args.until, journal.index);
  const page = new RowCollector();
  let { start } = journal;
  let from = { index: Math.max(args.after, start.index), atMs: start.atMs };
  await journal.scan({
    after: args.after,
    until,
    wants: ({ table, index }) => kindOf(table) !== undefined && table !== "forget" && !page.isCutShort(index),
    // A stream must not skip rows, so it does not reach into a file that has dropped some.
    thinned(_span, end) {
      if (end.index > start.index) from = start = { index: end.index, atMs: end.atMs };
    },
    take(entry, bytes) {
      const { table, index, atMs } = entry;
      if (index <= start.index) return false;
      // A stream follows one store, so it does not reach past a restore.
      if (table === "restore") start = { index, atMs };
      if (table === "restore" || (page.bytes >= PAGE_BYTES && page.startsWrite(index))) {
        from = { index, atMs };
        return false;
      }
      const row = rowOf(entry, VALUE_BYTES_MAX);
      if (row !== null) page.add(row, bytes);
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
  };
}

const FAILING = ["critical", "warning"];

/** The checks that do not pass, and since when. */
export const journalSince: QueryEndpoint<null, readonly FailingCheck[]> = {
  kind: "query",
  name: "journal.since",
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
      if (seesCheck(rights, check))
        value.push({
          Node,
          CheckID,
          ServiceID,
          ServiceName,
          Status,
          Since: sinceMs === undefined ? null : timeOf(sinceMs),
        });
      else isFiltered = true;
      yield 1;
    }
  return { value, isFiltered };
}
