// Finds what clients have written to Consul since the switch. Consul's own changes and the leader's do not count.
import { SERF_HEALTH } from "../server/leader/reconcile.ts";
import { fold, keyOf } from "../state/key.ts";
import type { Indexed, Node } from "../types/records.ts";
import { MOVED_CHECK, nodeNames, on, type Rows, rowsOf } from "./rows.ts";
import type { Task } from "./task.ts";

/** The two sides, and the index up to which the store has Consul's writes. */
interface Sides {
  readonly theirs: Rows;
  readonly ours: Rows;
  readonly since: number;
}

/**
 * Describes each stray write.
 * @param mirrored the moved machines whose rows the leader had finished copying to Consul before the snapshot, and that
 * have not changed until this call.
 */
export async function strayWrites(
  task: Task,
  snapshot: Rows,
  since: number,
  mirrored: () => ReadonlySet<string>,
): Promise<string[]> {
  // The snapshots of old versions lack the indexes of nodes.
  const nodes = await task.consul.get<Node[]>("/v1/catalog/nodes?consistent");
  const indexes = new Map(nodes.map(({ Node, ModifyIndex }) => [fold(Node), ModifyIndex]));
  const dated = snapshot.nodes.map((node) => ({ ...node, ModifyIndex: indexes.get(fold(node.Node)) ?? 0 }));
  const settled = mirrored();
  const ours = await rowsOf(task.agent.server.state, task.pause);
  const sides = { theirs: { ...snapshot, nodes: dated }, ours, since };
  const agents = nodeNames([
    ...[...snapshot.checks, ...ours.checks].filter(({ CheckID }) => CheckID === SERF_HEALTH || CheckID === MOVED_CHECK),
    ...task.agent.lan.pool.members.map(({ name }) => ({ Node: name })),
  ]);
  return [
    ...keys(sides, new Set(task.record.Locks)),
    ...external(sides, agents),
    ...onMovedMachines(sides, settled),
    ...others(sides),
  ];
}

/**
 * Names the rows that are newer in Consul, and those that came from Consul but are now only in the store.
 * @param name must be equal on both sides, and returns null for a row that does not count.
 */
function changed<T extends Indexed>(
  theirs: readonly T[],
  ours: readonly T[],
  since: number,
  name: (row: T) => string | null,
  id: (row: T) => string | null = (row) => fold(name(row) ?? ""),
): string[] {
  const present = new Set(theirs.map(id));
  const gone = ours.filter((row) => row.CreateIndex <= since && !present.has(id(row)));
  return [
    ...theirs.flatMap((row) => (row.ModifyIndex > since ? (name(row) ?? []) : [])),
    ...gone.flatMap((row) => name(row) ?? []).map((text) => `deleted ${text}`),
  ];
}

/** Consul changes the keys that were locked when their sessions expire there. */
function keys({ theirs, ours, since }: Sides, locked: ReadonlySet<string>): Set<string> {
  const unlocked = ours.kv.filter(({ Key }) => !locked.has(Key));
  return new Set([
    ...changed(
      theirs.kv,
      unlocked,
      since,
      ({ Key, Session }) => (Session === undefined && locked.has(Key) ? null : `key ${Key}`),
      ({ Key }) => Key,
    ),
    ...theirs.tombstones.flatMap(({ key, index }) => (index > since && !locked.has(key) ? `deleted key ${key}` : [])),
  ]);
}

const serviceName = ({ ID, Node }: Rows["services"][number]): string => `service ${ID} on ${Node}`;
const checkName = ({ CheckID, Node }: Rows["checks"][number]): string => `check ${CheckID} on ${Node}`;

/** Only clients write to the nodes that have no agent. */
function external({ theirs, ours, since }: Sides, agents: ReadonlySet<string>): string[] {
  const off = <T extends { Node: string }>(rows: readonly T[]): T[] => on(rows, agents, false);
  return [
    ...changed(off(theirs.nodes), off(ours.nodes), since, ({ Node }) => `node ${Node}`),
    ...changed(off(theirs.services), off(ours.services), since, serviceName),
    ...changed(off(theirs.checks), off(ours.checks), since, checkName),
  ];
}

/** The leader writes to these nodes too, so a write is stray only if the store disagrees with it. */
function onMovedMachines({ theirs, ours, since }: Sides, nodes: ReadonlySet<string>): string[] {
  const services = new Set(ours.services.map(({ Node, ID }) => keyOf(Node, ID)));
  const checks = new Map(ours.checks.map(({ Node, CheckID, Status }) => [keyOf(Node, CheckID), Status]));
  const newer = <T extends Indexed & { Node: string }>(rows: readonly T[]): T[] =>
    on(rows, nodes).filter(({ ModifyIndex }) => ModifyIndex > since);
  return [
    ...newer(theirs.services)
      .filter(({ Node, ID }) => !services.has(keyOf(Node, ID)))
      .map(serviceName),
    ...newer(theirs.checks)
      .filter(({ CheckID }) => CheckID !== MOVED_CHECK && CheckID !== SERF_HEALTH)
      .filter(({ Node, CheckID, Status }) => checks.get(keyOf(Node, CheckID)) !== Status)
      .map(checkName),
  ];
}

function others({ theirs, ours, since }: Sides): string[] {
  const byId = ({ ID }: { ID: string }): string => ID;
  // Sessions, the queries that are bound to them, and tokens with a time limit end by themselves.
  const queries = ours.queries.filter(({ Session }) => Session === "");
  const tokens = ours.aclTokens.filter(({ ExpirationTime }) => ExpirationTime === undefined);
  // Consul updates its built-in policies itself.
  const policyName = ({ ID, Name }: Rows["aclPolicies"][number]): string | null =>
    ID.startsWith("00000000-") ? null : `policy ${Name}`;
  return [
    ...changed(theirs.sessions, [], since, ({ Name, Node }) => `session ${JSON.stringify(Name)} on ${Node}`),
    ...changed(theirs.config, ours.config, since, ({ Kind, Name }) => `config entry ${Kind}/${Name}`),
    ...changed(theirs.queries, queries, since, ({ Name }) => `query ${JSON.stringify(Name)}`, byId),
    ...changed(theirs.aclTokens, tokens, since, ({ AccessorID }) => `token ${AccessorID}`),
    ...changed(theirs.aclPolicies, ours.aclPolicies, since, policyName, byId),
    ...changed(theirs.aclRoles, ours.aclRoles, since, ({ Name }) => `role ${Name}`, byId),
    ...changed(theirs.aclAuthMethods, ours.aclAuthMethods, since, ({ Name }) => `auth method ${Name}`),
    ...changed(theirs.aclBindingRules, ours.aclBindingRules, since, ({ ID }) => `binding rule ${ID}`),
    ...changed(theirs.autopilot, [], since, () => "autopilot configuration"),
  ];
}
