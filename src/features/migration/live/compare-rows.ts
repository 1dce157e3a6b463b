// Converts and compares the rows of the store ("ours") and of Consul ("theirs"). They differ in two ways: each side has
// its own servers, and a machine that has moved to a Proconsul agent has another check in place of `serfHealth` in
// Consul.
import { SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { COPIED_TABLES, type CopiedRow } from "../../../state/commands/source-of-truth-fence.ts";
import { fold } from "../../../state/row-key.ts";
import { type ListedTable, type RowOf, TABLE_BY_NAME, type TableName, TABLES } from "../../../state/schema.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import type { StateStore } from "../../../state/store.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { HealthCheck, KVEntry, Node, Session } from "../../../types/records.ts";
import { equal } from "../../../util/bytes.ts";
import type { RowSet } from "../consul/row-set.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "compared" }>;

/** Replaces `serfHealth` in Consul, whose leader removes a node that has that check but is not in its pool. */
export const MOVED_CHECK = "proconsul";
/** The name of that check. */
export const MOVED_CHECK_NAME = "Proconsul Health Status";
/** The service of the servers. */
export const SERVER_SERVICE = "consul";
const ROWS_A_TURN = 16_384;

/** The rows of a store by table. Keys are in order. */
export type RowsByTable = { readonly [N in TableName]: readonly RowOf<N>[] } & {
  readonly tombstones: readonly { key: string; index: number }[];
};

/** Lists the rows that a store has at the time of the call. */
export async function rowsOf(store: StateStore, pause: () => Promise<void>): Promise<RowsByTable> {
  const rows: Record<string, object[]> = {
    tombstones: [],
    ...Object.fromEntries(TABLES.map(({ name }) => [name, []])),
  };
  let count = 0;
  for (const record of store.snapshot().records()) {
    rows[record.table]?.push("record" in record ? record.record : record);
    if (++count % ROWS_A_TURN === 0) await pause();
  }
  return rows as unknown as RowsByTable;
}

/** Lists the rows of Consul's snapshot. */
export function rowsFrom(set: RowSet): RowsByTable {
  return {
    ...Object.fromEntries(TABLES.map(({ name }) => [name, [...set.of(name).values()]])),
    // Consul orders keys by their UTF-8 bytes, which is almost the store's order.
    kv: [...set.of("kv").values()].sort((a, b) => (a.Key < b.Key ? -1 : 1)),
    tombstones: Array.from(set.tombstones, ([key, index]) => ({ key, index })),
  } as unknown as RowsByTable;
}

/** The rows in the form and order of a snapshot. */
export function* recordsOf(rows: RowsByTable): Generator<SnapshotRecord> {
  for (const { key, index } of rows.tombstones) yield { table: "tombstones", key, index };
  for (const { name } of TABLES) for (const record of rows[name]) yield { table: name, record } as SnapshotRecord;
}

/** The folded node names of some rows. */
export const nodeNames = (rows: readonly { Node: string }[]): Set<string> =>
  new Set(rows.map(({ Node }) => fold(Node)));

/** The nodes whose agent is alive. */
export const liveAgents = ({ checks }: RowsByTable): Set<string> =>
  nodeNames(checks.filter(({ CheckID, Status }) => CheckID === SERF_HEALTH && Status === "passing"));

/**
 * The nodes that do not move: Consul's servers, and its "link" agents, whose node meta has `proconsul = link`. A node
 * that applications use is not among them.
 */
export function infrastructure({ nodes, services, sessions }: RowsByTable): Set<string> {
  const used = nodeNames([...services.filter(({ ID }) => ID !== SERVER_SERVICE), ...sessions]);
  const servers = services.filter(({ ID }) => ID === SERVER_SERVICE);
  const links = nodes.filter(({ Meta }) => Meta?.["proconsul"] === "link");
  return nodeNames([...servers, ...links].filter(({ Node }) => !used.has(fold(Node))));
}

/** The rows that are on these nodes, or those that are not. */
export const on = <T extends { Node: string }>(rows: readonly T[], nodes: ReadonlySet<string>, isOn = true): T[] =>
  rows.filter(({ Node }) => nodes.has(fold(Node)) === isOn);

function rebound(session: Session, from: string, to: string): Session {
  const rename = (ids: string[]): string[] => ids.map((id) => (id === from ? to : id));
  const { Checks, NodeChecks } = session;
  return { ...session, ...(Checks && { Checks: rename(Checks) }), NodeChecks: NodeChecks && rename(NodeChecks) };
}

/** A check as Consul must have it. */
const checkForConsul = (check: HealthCheck): HealthCheck =>
  check.CheckID === SERF_HEALTH ? { ...check, CheckID: MOVED_CHECK, Name: MOVED_CHECK_NAME } : check;

/** Consul's rows as the store must have them. */
export function imported(theirs: RowsByTable): RowsByTable {
  const staying = infrastructure(theirs);
  const agents = nodeNames(theirs.checks.filter(({ CheckID }) => CheckID === SERF_HEALTH));
  return {
    ...theirs,
    nodes: on(theirs.nodes, staying, false),
    services: theirs.services.filter(({ ID }) => ID !== SERVER_SERVICE),
    checks: on(theirs.checks, staying, false).flatMap((check) => {
      if (check.CheckID !== MOVED_CHECK) return check.ServiceID === SERVER_SERVICE ? [] : [check];
      return agents.has(fold(check.Node)) ? [] : [{ ...check, CheckID: SERF_HEALTH, Name: "Serf Health Status" }];
    }),
    sessions: theirs.sessions.map((session) => rebound(session, MOVED_CHECK, SERF_HEALTH)),
  };
}

/** The store's rows as Consul must have them. Consul keeps its live agents and the tables that are not copied. */
export function exported(ours: RowsByTable, theirs: RowsByTable): RowsByTable {
  const agents = liveAgents(theirs);
  const merged = <T extends { Node: string }>(own: readonly T[], other: readonly T[]): T[] => [
    ...on(own, agents, false),
    ...on(other, agents),
  ];
  return {
    ...theirs,
    ...Object.fromEntries(COPIED_TABLES.map((name) => [name, ours[name]])),
    tombstones: ours.tombstones,
    autopilot: ours.autopilot,
    nodes: merged(ours.nodes, theirs.nodes),
    services: merged(
      ours.services.filter(({ ID }) => ID !== SERVER_SERVICE),
      theirs.services,
    ),
    checks: merged(
      ours.checks.filter(({ ServiceID }) => ServiceID !== SERVER_SERVICE).map(checkForConsul),
      theirs.checks,
    ),
    coordinates: on(theirs.coordinates, agents),
    sessions: ours.sessions.map((one) => (agents.has(fold(one.Node)) ? one : rebound(one, SERF_HEALTH, MOVED_CHECK))),
  };
}

/** The writes that turn `from` into `to`. Their order keeps references and unique names valid after each one. */
export async function difference(from: RowsByTable, to: RowsByTable, pause: () => Promise<void>): Promise<CopiedRow[]> {
  const removals: CopiedRow[][] = [];
  const writes: CopiedRow[] = [];
  for (const name of COPIED_TABLES) {
    const removed: CopiedRow[] = [];
    removals.unshift(removed);
    if (name === "kv") {
      await compareKeys(from.kv, to.kv, removed, writes, pause);
      continue;
    }
    const table = TABLE_BY_NAME.get(name) as ListedTable;
    const old = new Map<string, object>(from[name].map((row) => [table.key(row), row]));
    for (const row of to[name]) {
      const key = table.key(row);
      const before = old.get(key);
      old.delete(key);
      if (sameData(before, row)) continue;
      writes.push([name, key, row]);
      if (before === undefined) continue;
      // Another row may have taken this one's name or ID.
      if (name === "queries") removed.push([name, key, null]);
      if (name === "nodes" && (before as Node).ID !== (row as Node).ID)
        removed.push([name, key, { ...before, ID: "" }]);
    }
    for (const key of old.keys()) removed.push([name, key, null]);
  }
  return [...removals.flat(), ...writes];
}

/** Merges the two sorted lists, which is faster than a map. Writes are held meanwhile. */
async function compareKeys(
  from: readonly KVEntry[],
  to: readonly KVEntry[],
  removed: CopiedRow[],
  writes: CopiedRow[],
  pause: () => Promise<void>,
): Promise<void> {
  for (let i = 0, j = 0, count = 1; i < from.length || j < to.length; count++) {
    const before = from[i];
    const after = to[j];
    if (after === undefined || (before !== undefined && before.Key < after.Key)) {
      removed.push(["kv", (before as KVEntry).Key, null]);
      i++;
    } else {
      const isKnown = before?.Key === after.Key;
      if (!isKnown || !sameEntry(before, after)) writes.push(["kv", after.Key, after]);
      if (isKnown) i++;
      j++;
    }
    if (count % ROWS_A_TURN === 0) await pause();
  }
}

const sameEntry = (a: KVEntry, b: KVEntry): boolean =>
  a.ModifyIndex === b.ModifyIndex &&
  a.CreateIndex === b.CreateIndex &&
  a.LockIndex === b.LockIndex &&
  a.Flags === b.Flags &&
  a.Session === b.Session &&
  a.ExpiresAtMs === b.ExpiresAtMs &&
  equal(a.Value, b.Value);

/** The keys that are locked. */
export const lockedKeys = ({ kv }: RowsByTable): string[] =>
  kv.filter(({ Session }) => Session !== undefined).map(({ Key }) => Key);
