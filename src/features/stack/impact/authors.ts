// Adds to a plan who last changed a record by hand, and when. Without a history, or the right to read it, nothing is
// said.
import { segments, type Transport } from "../../../client/transport.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { fold } from "../../../state/row-key.ts";
import type { History, JournalKind, JournalRow } from "../../../types/journal.ts";
import type { PlannedChange, RecordKindName, StackPlan } from "../types.ts";
import { nullIfFailed } from "./requests.ts";

const JOURNAL_KINDS: Partial<Record<RecordKindName, JournalKind>> = {
  key: "kv",
  config: "config",
  node: "node",
  service: "service",
  url: "service",
  policy: "policy",
  role: "role",
};
/** Up to this many keys or entries are looked up one by one. More are searched for among the latest changes. */
const SINGLE_MAX = 20;
const PAGE_ROWS = 1000;
const PAGES_MAX = 20;

/** Adds a note to each such change that the history knows. */
export async function addAuthors({ changes }: StackPlan, live: Transport): Promise<void> {
  const byKind = new Map<RecordKindName, PlannedChange[]>();
  for (const change of changes)
    if (change.isChangedByHand && change.kind in JOURNAL_KINDS && !differsOnlyInChecks(change))
      byKind.getOrInsert(change.kind, []).push(change);
  for (const [kind, some] of byKind) {
    const isSingle = (kind === "key" || kind === "config") && some.length <= SINGLE_MAX;
    if (!isSingle) await search(live, kind, some).catch(nullIfFailed);
    else for (const change of some) await search(live, kind, [change], change.name).catch(nullIfFailed);
  }
}

/** The journal does not record who changes a check's definition, so its last row would blame somebody else. */
const differsOnlyInChecks = ({ before, after }: PlannedChange): boolean =>
  before !== null &&
  after !== null &&
  !sameData(before["Checks"], after["Checks"]) &&
  sameData({ ...before, Checks: null }, { ...after, Checks: null });

async function search(
  live: Transport,
  kind: RecordKindName,
  changes: readonly PlannedChange[],
  only?: string,
): Promise<void> {
  const keyOf = (name: string): string => (kind === "key" ? name : fold(name));
  const open = new Map(changes.map((change) => [keyOf(change.name), change]));
  const path = only === undefined ? "history" : `history/${JOURNAL_KINDS[kind]}/${segments(only)}`;
  const query = { kind: JOURNAL_KINDS[kind], limit: only === undefined ? PAGE_ROWS : 1 };
  let until: number | null | undefined;
  for (let page = 0; page < (only === undefined ? PAGES_MAX : 1) && open.size > 0 && until !== null; page++) {
    const response = await live.send({ method: "GET", path, query: { ...query, until } });
    // Consul answers an unknown path with a page of its own.
    const history = (await response.json().catch(() => null)) as History | null;
    for (const row of history?.Rows ?? []) {
      const key = keyOf(kind === "url" ? row.Key.slice(row.Key.indexOf("/") + 1) : row.Key);
      open.get(key)?.notes.push(noteOf(row));
      open.delete(key);
    }
    until = history?.Next ?? null;
  }
}

/** The time is in UTC, because others read the plan too. */
function noteOf({ By: { Name, Accessor, Reason, Address } = {}, Time, After, ExpiresAt }: JournalRow): string {
  const who = Name ? ` by "${Name}"` : Accessor ? ` by the token ${Accessor}` : "";
  const when = `${Time.slice(0, 19).replace("T", " ")} UTC`;
  const what = ExpiresAt !== undefined ? "Given a TTL" : After === null ? "Deleted" : "Last changed";
  return `${what}${who}${Address ? ` from ${Address}` : ""} at ${when}${Reason ? ` (${Reason})` : ""}`;
}
