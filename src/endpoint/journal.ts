// Reads the journal of the answering server. A row is shown to whoever may read its record now.
import { type Rights, toList } from "../acl/rights.ts";
import type { Author } from "../state/command.ts";
import { JOURNAL_TOPICS, type JournalEntry, type Moment } from "../state/journal.ts";
import { identityOf } from "../state/kv-since.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { FailingCheck, JournalAuthor, JournalKind, JournalRow } from "../types/journal.ts";
import type { ConfigEntry, HealthCheck, KVEntry, Node, NodeService, Session } from "../types/records.ts";
import { entryNeeds } from "./config-entry/needs.ts";
import { anyToken, keyOf, type QueryEndpoint } from "./endpoint.ts";
import { keep, redactEach, seesCheck, seesKey, seesNode, seesService, withFields } from "./visible.ts";

/** A row, and its position within the write that produced it. */
export type PlacedRow = JournalRow & { readonly Position: number };

/** The rows with an index above `from` and up to `until`, oldest first. */
export interface JournalPage {
  /** Identifies the store's history. */
  readonly identity: string;
  readonly start: Moment;
  readonly from: number;
  readonly until: number;
  readonly rows: readonly PlacedRow[];
}

/**
 * The newest page within a range of indexes. It takes no filter, because the page boundaries would reveal that hidden
 * rows match.
 */
export const journalPage: QueryEndpoint<{ after: number; until: number }, JournalPage> = {
  kind: "query",
  name: "journal.page",
  needs: anyToken,
  visible: (page, rights, _args, state) =>
    withFields(page, { rows: redactEach(page.rows, (row) => visibleRow(row, rights, state)) }),
  isFiltered: (shown, whole) => shown.rows.length < whole.rows.length,
  run(state, args) {
    if (!Number.isSafeInteger(args?.after) || !Number.isSafeInteger(args.until))
      throw new OperationalError("invalid-request", "a page of the journal needs two indexes");
    const { journal, lastIndex } = state;
    const { entries, from } = journal.page(args.after, args.until);
    const record = state.federation().value;
    const identity = record === null ? "" : identityOf(record);
    const until = Math.min(args.until, lastIndex);
    const value = { identity, start: journal.start, from, until, rows: entries.map(rowOf) };
    return { value, index: Math.max(1, journal.lastIndex), topics: JOURNAL_TOPICS };
  },
  // Not cached: the answer includes the store's overall progress, which would go stale.
  key: () => null,
};

/** The checks that do not pass, and since when. */
export const journalSince: QueryEndpoint<null, readonly FailingCheck[]> = {
  kind: "query",
  name: "journal.since",
  needs: anyToken,
  visible: (checks, rights) => keep(checks, (check) => seesCheck(rights, check)),
  run(state) {
    const critical = state.checksInState("critical");
    const warning = state.checksInState("warning");
    const value = [...critical.value, ...warning.value].map((check): FailingCheck => {
      const { Node, CheckID, ServiceID, ServiceName, Status } = check;
      const sinceMs = state.journal.statusTime(check);
      return { Node, CheckID, ServiceID, ServiceName, Status, Since: sinceMs === undefined ? null : timeOf(sinceMs) };
    });
    return { value, index: Math.max(critical.index, warning.index), topics: [...critical.topics, ...warning.topics] };
  },
  key: () => keyOf("journal.since"),
};

/** Formats a time of the journal. */
export const timeOf = (ms: number): string => new Date(ms).toISOString();

const rowOf = ({ index, position, atMs, by, change, isIncomplete }: JournalEntry): PlacedRow => ({
  Position: position,
  Index: index,
  Time: timeOf(atMs),
  ...(by !== undefined && { By: authorOf(by) }),
  Kind: change.kind,
  Key: change.key,
  Before: change.before as JournalRow["Before"],
  After: change.after as JournalRow["After"],
  ...(isIncomplete && { Incomplete: true }),
});

function authorOf(by: Author): JournalAuthor {
  if (typeof by === "string") return { Reason: by };
  const [Accessor, Address, Agent] = by;
  return { ...(Accessor !== "" && { Accessor }), ...(Address !== "" && { Address }), ...(Agent !== "" && { Agent }) };
}

const seesAcls = (rights: Rights): boolean => rights.allows("acl", "", "read");

const SEES: Record<JournalKind, (rights: Rights, record: never) => boolean> = {
  // Like a listing, the journal reveals keys that the asker did not name, so it needs the same permission.
  kv: (rights, { Key }: KVEntry) => seesKey(rights, Key) && rights.meets(toList(Key)),
  node: (rights, node: Node) => seesNode(rights, node.Node),
  service: (rights, service: NodeService) => seesNode(rights, service.Node) && seesService(rights, service.Service),
  check: (rights, check: HealthCheck) => seesCheck(rights, check),
  session: (rights, session: Session) => rights.allows("session", session.Node, "read"),
  config: (rights, { Kind, Name }: ConfigEntry) => entryNeeds(Kind, Name, "read").every((need) => rights.meets(need)),
  token: seesAcls,
  policy: seesAcls,
  role: seesAcls,
};

/** `Before` and `After` are authorized separately, because a change can rename a record. */
function visibleRow(row: PlacedRow, rights: Rights, state: StateStore): PlacedRow | null {
  const shown = (record: JournalRow["After"]): JournalRow["After"] =>
    record !== null && SEES[row.Kind](rights, record as never) ? record : null;
  const Before = shown(row.Before);
  const After = shown(row.After);
  if (Before === null && After === null) return null;
  return withFields(row, { Before, After, ...(row.By !== undefined && { By: visibleAuthor(row.By, rights, state) }) });
}

function visibleAuthor(by: JournalAuthor, rights: Rights, state: StateStore): JournalAuthor {
  const { Address: _address, Agent, ...rest } = by;
  const shown = Agent !== undefined && seesNode(rights, Agent) ? by : rest;
  const Name = by.Accessor !== undefined && seesAcls(rights) ? state.aclToken(by.Accessor).value?.Description : "";
  return Name ? { ...shown, Name } : shown;
}
