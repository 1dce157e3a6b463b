// /v1/history: searches the journal, undoes changes and forgets values (docs/history.md). Consul has no such routes.
import { accessIn, isForced } from "../../../http/routes/snapshot.ts";
import { kvGet, kvList } from "../../../endpoint/kv.ts";
import { soon } from "../../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import type { Context } from "../../../http/handler-context.ts";
import { refuseBlocked } from "../../../http/access-guard.ts";
import { isHuge } from "../../../http/large-value.ts";
import { listReply } from "../../../http/long-list.ts";
import { type Reply, TRUE } from "../../../http/reply.ts";
import type { RouteRow } from "../../../http/route-table.ts";
import { rowWorth } from "../../../rpc/reads/answer-weight.ts";
import type { QueryOptions } from "../../../rpc/answer.ts";
import { READ_NOW } from "../../../rpc/request.ts";
import type { KeyRange } from "../../../state/command.ts";
import { OperationalError } from "../../../types/error.ts";
import type { History, HistorySubject, UndoPreview } from "../../../types/journal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { KVEntry } from "../../../types/records.ts";
import { equal } from "../../../util/bytes.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { historyAvailability } from "../availability/query.ts";
import { historyDeletions } from "../deletions/query.ts";
import {
  checkUndoSize,
  hasNewHolder,
  historyForget,
  historyRead,
  historyUndo,
  type KeyWrite,
} from "../endpoints/search-undo-forget.ts";
import { timeOf } from "../endpoints/journal-rows.ts";
import { keptKeys, type KeptKeys, skipTest } from "../endpoints/keys-for-undo.ts";
import { restoreUndo } from "../undo-restore.ts";
import { blockedPaths, isUnblocked, kindsOf, limitOf } from "./row-selection.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an undo takes such a key for absent" }>;

const LIMIT_DEFAULT = 100;

type HistoryAnswer = ReturnType<typeof historyRead.run>["value"];

const historyRow = (of: HistorySubject, tail: string, what: string): RouteRow => ({
  method: "GET",
  ...(of === "" ? { path: "/v1/history" } : { path: `/v1/history/${of}/*`, tail }),
  params: [...(of === "kv" ? ["recurse"] : []), "since", "until", "limit", "kind", "stale", "consistent"],
  summary: `Lists the changes to ${what}, newest first`,
  handle: (c) => read(c, of),
});

/** The routes of the history. */
export const historyRoutes: readonly RouteRow[] = [
  historyRow("", "", "the datacenter"),
  historyRow("kv", "key", "a key or a folder"),
  historyRow("health/service", "service", "a service's instances and their health"),
  historyRow("catalog/node", "node", "a node, its services and its checks"),
  historyRow("config", "entry", "configuration entries"),
  historyRow("session", "session", "sessions"),
  {
    method: "GET",
    path: "/v1/history/availability/*",
    tail: "service",
    params: ["node", "id", "stale", "consistent"],
    summary: "Sums up the health of a service or an instance over the last day and the last week",
    handle: availability,
  },
  {
    method: "GET",
    path: "/v1/history/deleted/kv/*",
    tail: "key",
    params: ["since", "until", "keys", "stale", "consistent"],
    summary: "Lists the recent deletions in a folder whose keys have not come back",
    handle: deletions,
  },
  {
    method: "DELETE",
    path: "/v1/history/kv/*",
    tail: "key",
    params: ["recurse"],
    summary: "Forgets the old values of a key or a folder",
    handle: forget,
  },
  {
    method: "GET",
    path: "/v1/history/undo/kv/*",
    tail: "key",
    params: ["to"],
    summary: "Lists what an undo of a folder would bring back, and the keys that it must skip",
    handle: previewUndo,
  },
  {
    method: "PUT",
    path: "/v1/history/undo/kv/*",
    tail: "key",
    params: ["recurse", "to", "cas"],
    summary: "Rolls a key or a folder back to a point in time",
    handle: undoKeys,
  },
  {
    method: "PUT",
    path: "/v1/history/undo/restore",
    params: ["of", "cas", "access", "force"],
    summary: "Brings back the state that the last restore replaced",
    handle: undoRestore,
  },
];

async function read(c: Context, of: HistorySubject): Promise<Reply> {
  const { query } = c;
  const recurse = of === "kv" && rangeOf(c).recurse;
  const name = of.includes("/") ? c.requireTail(`Missing ${of.split("/")[1]} name`) : c.tail;
  const bounds = { since: query.get("since") ?? "", until: query.get("until") ?? "", limit: limitOf(c, LIMIT_DEFAULT) };
  const parts = ({ rows, start, next, isThinned }: HistoryAnswer): History => ({
    Rows: rows.filter(isUnblocked(c)),
    Begins: { Index: start.index, Time: timeOf(start.atMs) },
    Next: next,
    ...(isThinned && { Thinned: true }),
  });
  return await c.read(
    historyRead,
    { of, name, recurse, kinds: kindsOf(c), ...bounds },
    {
      form: "",
      list: "rows",
      encode: (answer, headers) => c.reply(parts(answer), 200, headers),
      parts,
      // A config entry counts as one row, however large it is.
      isHuge: ({ rows }) => rows.some(({ Kind }) => Kind === "config") && isHuge(rows),
    },
    { shared: false },
  );
}

async function availability(c: Context): Promise<Reply> {
  const service = c.requireTail("Missing service name");
  const node = c.query.get("node") ?? "";
  const id = c.query.get("id") ?? "";
  if ((node === "") !== (id === ""))
    throw new OperationalError("invalid-request", "Set both ?node= and ?id= for one instance, or neither");
  // The sums are made of the rows that these paths would hide.
  for (const area of ["/v1/health/", "/v1/catalog/service"]) refuseBlocked(blockedPaths(c), area, true);
  return await c.read(
    historyAvailability,
    { service, node, id },
    { form: "", encode: (answer, headers) => c.reply(answer.availability, 200, headers) },
    { shared: false },
  );
}

async function deletions(c: Context): Promise<Reply> {
  const { query, tail: prefix } = c;
  refuseBlocked(blockedPaths(c), `/v1/kv/${prefix}`, true);
  return await c.read(
    historyDeletions,
    { prefix, since: query.get("since") ?? "", until: query.get("until") ?? "", hasAllKeys: query.has("keys") },
    { form: "", encode: (answer, headers) => c.reply(answer, 200, headers) },
    { shared: false },
  );
}

function rangeOf(c: Context): KeyRange {
  const recurse = c.query.has("recurse");
  return { key: recurse ? c.tail : c.requireTail("Missing key name"), recurse };
}

function indexIn({ query }: Context, name: string, meaning: string): number {
  const value = query.get(name) ?? "";
  if (/^\d{1,15}$/.test(value)) return Number(value);
  throw new OperationalError("invalid-request", `Set ?${name}= to ${meaning}`);
}

async function forget(c: Context): Promise<Reply> {
  const range = rangeOf(c);
  refuseBlocked(blockedPaths(c), `/v1/kv/${range.key}`, range.recurse);
  await c.command(historyForget, range);
  return TRUE;
}

/** How to read the range at the moment of an undo. */
function undoRead(c: Context, range: KeyRange): QueryOptions {
  refuseBlocked(blockedPaths(c), `/v1/kv/${range.key}`, range.recurse);
  const at = c.query.get("to");
  if (!at) throw new OperationalError("invalid-request", "Set ?to= to the moment to go back to");
  return { ...READ_NOW, at };
}

async function previewUndo(c: Context): Promise<Reply> {
  const { index, shared } = await c.ask(keptKeys, c.tail, undoRead(c, { key: c.tail, recurse: true }));
  const Skipped = shared.read.value.skipped.map(({ key, recurse }) => ({ Key: key, Recurse: recurse }));
  const encode = ({ entries }: KeptKeys): Reply =>
    c.reply({
      Index: index,
      Entries: entries.map((entry) => ({
        ...entry,
        Value: entry.Value.length === 0 ? null : entry.Value.toBase64(),
      })),
      Skipped,
    } satisfies UndoPreview);
  return await listReply(c, shared.read.value, { form: "", list: "entries", encode });
}

/** The range as it was. A folder may lack the keys in `skipped`. */
async function pastEntries(c: Context, range: KeyRange, options: QueryOptions): Promise<KeptKeys> {
  try {
    return { entries: (await entriesOf(c, range, options)).entries, skipped: [] };
  } catch (error) {
    if (!range.recurse || (error as OperationalError).status !== 410) throw error;
    return (await c.ask(keptKeys, range.key, options)).shared.read.value;
  }
}

async function undoKeys(c: Context): Promise<Reply> {
  const range = rangeOf(c);
  const past = undoRead(c, range);
  const cas = indexIn(c, "cas", "the X-Consul-Index of a read of the same key or folder");
  const then = await pastEntries(c, range, past);
  const now = await entriesOf(c, range, READ_NOW);
  // Expiring keys raise a folder's index too, so the journal decides.
  const isLater = range.recurse && now.index > cas;
  // Only the leader can tell whether a missing key has changed.
  if (isLater ? await hasChanged(c, range, cas) : now.index !== cas && now.entries.length > 0) return c.reply(false);
  const writes = await soon(turnsOf(c.agent.timers), undoWrites(now.entries, then), {
    token: c.token,
    name: historyUndo.name,
  });
  if (isLater && overwritesNewer(writes, now.entries, cas)) return c.reply(false);
  const headers = then.skipped.length === 0 ? [] : ["X-Proconsul-Skipped", String(then.skipped.length)];
  return c.reply(await c.command(historyUndo, { ...range, cas: isLater ? now.index : cas, writes }), 200, headers);
}

/** True if a lasting key of the range has changed after the index, or if the journal cannot tell. */
async function hasChanged(c: Context, { key, recurse }: KeyRange, index: number): Promise<boolean> {
  const args = { of: "kv", name: key, recurse, kinds: [], since: String(index), until: "", limit: 1 } as const;
  const { read: page, isFiltered } = (await c.ask(historyRead, args, READ_NOW)).shared;
  return page.value.rows.length > 0 || page.value.start.index > index || isFiltered === true;
}

function overwritesNewer(writes: readonly KeyWrite[], now: readonly KVEntry[], index: number): boolean {
  const written = new Set(writes.map(({ key }) => key));
  return now.some(({ Key, ModifyIndex }) => ModifyIndex > index && written.has(Key));
}

/** The writes that lead back. Both lists are sorted by key. @throws OperationalError `payload-too-large` */
function* undoWrites(now: readonly KVEntry[], { entries: then, skipped }: KeptKeys): Work<KeyWrite[]> {
  const isSkipped = skipTest(skipped);
  const deletions = [] as KeyWrite[];
  const sets = [] as KeyWrite[];
  for (let n = 0, t = 0; n < now.length || t < then.length;) {
    const key = t === then.length || (n < now.length && now[n]!.Key < then[t]!.Key) ? now[n]!.Key : then[t]!.Key;
    const present = now[n]?.Key === key ? now[n++] : undefined;
    const old = then[t]?.Key === key ? then[t++] : undefined;
    yield rowWorth(old);
    if (present !== undefined && (isSkipped(key) || hasNewHolder(present.Session, old?.Session))) continue;
    const isExpiring = present?.ExpiresAtMs !== undefined;
    if (old === undefined && isExpiring) continue;
    if (old === undefined) deletions.push({ key, value: null, flags: 0 });
    else if (!isExpiring && present?.Flags === old.Flags && equal(present.Value, old.Value)) continue;
    else sets.push({ key, value: old.Value, flags: old.Flags });
  }
  const writes = deletions.concat(sets);
  // The leader checks this too, but only after the writes have been sent to it.
  checkUndoSize(writes);
  return writes;
}

async function entriesOf(
  c: Context,
  { key, recurse }: KeyRange,
  options: QueryOptions,
): Promise<{ index: number; entries: readonly KVEntry[] }> {
  const { index, shared } = await (recurse ? c.ask(kvList, key, options) : c.ask(kvGet, key, options));
  if (shared.isFiltered === true)
    throw new OperationalError(
      "permission-denied",
      "Permission denied: an undo needs write access to the whole folder",
    );
  return { index, entries: ([] as KVEntry[]).concat(shared.read.value ?? []) };
}

async function undoRestore(c: Context): Promise<Reply> {
  refuseBlocked(blockedPaths(c), "/v1/snapshot", false);
  const of = indexIn(c, "of", "the index of the restore, from /v1/history?kind=restore");
  return c.reply(
    await c.act(restoreUndo, {
      of,
      access: accessIn(c),
      isForced: isForced(c),
      cas: indexIn(c, "cas", "the X-Consul-Index of /v1/history"),
    }),
  );
}
