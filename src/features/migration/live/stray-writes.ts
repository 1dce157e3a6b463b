// After the switch, Proconsul is the source of truth, but a forgotten client may still write to Consul. This finds
// those "stray" writes, by comparing Consul's snapshot with the store. What Consul changes by itself, and what our
// leader copies there, does not count.
import { SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { fold, keyOf } from "../../../state/row-key.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { ConfigEntry, Indexed, KVEntry, Node, Session, UserMap } from "../../../types/records.ts";
import { equal } from "../../../util/bytes.ts";
import type { ConsulState } from "../consul/snapshot-to-rows.ts";
import { liveAgents, MOVED_CHECK, nodeNames, on, type RowsByTable, rowsOf, SERVER_SERVICE } from "./compare-rows.ts";
import type { Task } from "./leader-task.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out" }>;

/** Consul's rows (`theirs`), the store's (`ours`), and the index up to which the store has Consul's writes. */
interface Sides {
  readonly theirs: RowsByTable;
  readonly ours: RowsByTable;
  readonly since: number;
}

/** Descriptions of the stray writes. */
export interface StrayWriteReport {
  readonly all: string[];
  /** Those that `back` erases. It keeps the nodes of live Consul agents, and the records that only Consul has. */
  readonly erased: string[];
}

/** Consul's clock may be ahead, so a token counts as expired this much earlier. */
const CLOCK_MARGIN_MS = 60_000;

/**
 * Finds the stray writes.
 * @param mirrored the moved machines whose rows the leader had finished copying to Consul before the snapshot, and that
 * have not changed until this call.
 */
export async function strayWrites(
  task: Task,
  snapshot: RowsByTable,
  { foreignWrites }: ConsulState,
  since: number,
  mirrored: () => ReadonlySet<string>,
): Promise<StrayWriteReport> {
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
  const erased = [
    ...keys(sides, new Set(task.record.Locks)),
    ...external(sides, agents),
    ...onMovedMachines(sides, settled),
    ...sessions(sides),
    ...others(sides, task.agent.platform.wall()),
  ];
  const foreign = [...foreignWrites].flatMap(([what, index]) => (index > since ? [what] : []));
  return { erased, all: [...erased, ...onConsulAgents(sides), ...foreign] };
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

/** Names the rows that are old on both sides and still differ, as after a restore in Consul. */
function replaced<T extends Indexed>(
  theirs: readonly T[],
  ours: readonly T[],
  since: number,
  name: (row: T) => string,
  isSame: (a: T, b: T) => boolean = () => true,
): string[] {
  const old = new Map(ours.filter((row) => row.ModifyIndex <= since).map((row) => [name(row), row]));
  return theirs.flatMap((row) => {
    const own = row.ModifyIndex <= since ? old.get(name(row)) : undefined;
    return own === undefined || (own.ModifyIndex === row.ModifyIndex && isSame(own, row)) ? [] : [name(row)];
  });
}

/** Consul changes the keys that were locked when their sessions expire there. */
function keys(sides: Sides, locked: ReadonlySet<string>): Set<string> {
  const { theirs, ours, since } = sides;
  // Consul never had an expiring key, so it has not deleted one.
  const unlocked = ours.kv.filter(({ Key, ExpiresAtMs }) => !locked.has(Key) && ExpiresAtMs === undefined);
  return new Set([
    ...changed(
      theirs.kv,
      unlocked,
      since,
      ({ Key, Session }) => (Session === undefined && locked.has(Key) ? null : `key ${Key}`),
      ({ Key }) => Key,
    ),
    ...theirs.tombstones.flatMap(({ key, index }) => (index > since && !locked.has(key) ? `deleted key ${key}` : [])),
    ...replaced(theirs.kv, ours.kv, since, ({ Key }) => `key ${Key}`),
    ...lockedKeys(sides, locked),
  ]);
}

/** The end of a session only releases or deletes its keys. Any other change to them is stray. */
function lockedKeys({ theirs, ours, since }: Sides, locked: ReadonlySet<string>): string[] {
  const found = new Map(theirs.kv.filter(({ Key }) => locked.has(Key)).map((entry) => [entry.Key, entry]));
  const alive = new Set(theirs.sessions.map(({ ID }) => ID));
  const deleting = new Set(ours.sessions.flatMap(({ ID, Behavior }) => (Behavior === "delete" ? [ID] : [])));
  const isExpiry = (own: KVEntry, holder: string, entry: KVEntry | undefined): boolean =>
    entry === undefined
      ? deleting.has(holder)
      : entry.LockIndex === own.LockIndex && entry.Flags === own.Flags && equal(entry.Value, own.Value);
  return ours.kv.flatMap((own) => {
    if (own.Session === undefined || own.ModifyIndex > since) return [];
    const entry = found.get(own.Key);
    if (!locked.has(own.Key) || (entry !== undefined && entry.ModifyIndex <= since)) return [];
    if (!alive.has(own.Session) && isExpiry(own, own.Session, entry)) return [];
    return [`${entry === undefined ? "deleted " : ""}key ${own.Key}`];
  });
}

/** A session without a TTL ends by itself only if its node goes or one of its checks changes. */
function sessions({ theirs, ours, since }: Sides): string[] {
  const nodes = nodeNames(theirs.nodes);
  const steady = new Set(
    theirs.checks
      .filter(({ ModifyIndex }) => ModifyIndex <= since)
      .map(({ Node, CheckID }) => keyOf(Node, CheckID === MOVED_CHECK ? SERF_HEALTH : CheckID)),
  );
  const checksOf = ({ Checks, NodeChecks, ServiceChecks }: Session): string[] => [
    ...(Checks ?? []),
    ...(NodeChecks ?? []),
    ...(ServiceChecks ?? []).map(({ ID }) => ID),
  ];
  const lasting = ours.sessions.filter(
    (one) =>
      one.TTL === "" && nodes.has(fold(one.Node)) && checksOf(one).every((id) => steady.has(keyOf(one.Node, id))),
  );
  const name = ({ Name, Node }: Session): string => `session ${JSON.stringify(Name)} on ${Node}`;
  return changed(theirs.sessions, lasting, since, name, ({ ID }) => ID);
}

const serviceName = ({ ID, Node }: RowsByTable["services"][number]): string => `service ${ID} on ${Node}`;
const checkName = ({ CheckID, Node }: RowsByTable["checks"][number]): string => `check ${CheckID} on ${Node}`;

/** Only clients write to the nodes that have no agent. */
function external({ theirs, ours, since }: Sides, agents: ReadonlySet<string>): string[] {
  const off = <T extends { Node: string }>(rows: readonly T[]): T[] => on(rows, agents, false);
  return [
    ...changed(off(theirs.nodes), off(ours.nodes), since, ({ Node }) => `node ${Node}`),
    ...changed(off(theirs.services), off(ours.services), since, serviceName),
    ...changed(off(theirs.checks), off(ours.checks), since, checkName),
  ];
}

const isClients = ({ CheckID, ServiceID }: RowsByTable["checks"][number]): boolean =>
  CheckID !== MOVED_CHECK && CheckID !== SERF_HEALTH && ServiceID !== SERVER_SERVICE;

/** Consul's agents update the checks that they run. Only clients add services and checks, or report to a TTL check. */
function onConsulAgents({ theirs, since }: Sides): string[] {
  const agents = liveAgents(theirs);
  return [
    ...on(theirs.services, agents)
      .filter(({ ID, ModifyIndex }) => ID !== SERVER_SERVICE && ModifyIndex > since)
      .map(serviceName),
    ...on(theirs.checks, agents)
      .filter(isClients)
      .filter((one) => (one.Type === "ttl" && one.Status !== "critical" ? one.ModifyIndex : one.CreateIndex) > since)
      .map(checkName),
  ];
}

const sorted = (meta: UserMap<string> | null): unknown =>
  Object.entries(meta ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));

/** The leader writes to these nodes too, so a write is stray only if the store disagrees with it. */
function onMovedMachines({ theirs, ours, since }: Sides, nodes: ReadonlySet<string>): string[] {
  /** @param content the fields that every version of Consul stores as it gets them. */
  function disagreeing<T extends Indexed & { Node: string }>(
    rowsIn: (side: RowsByTable) => readonly T[],
    name: (row: T) => string,
    content: (row: T) => unknown[],
  ): string[] {
    const own = new Map(on(rowsIn(ours), nodes).map((row) => [fold(name(row)), row]));
    const written = on(rowsIn(theirs), nodes).filter((row) => {
      const mine = own.get(fold(name(row)));
      own.delete(fold(name(row)));
      return row.ModifyIndex > since && (mine === undefined || !sameData(content(mine), content(row)));
    });
    return [...written.map(name), ...Array.from(own.values(), (row) => `deleted ${name(row)}`)];
  }
  return [
    ...disagreeing(
      (side) => side.nodes,
      ({ Node }) => `node ${Node}`,
      ({ Address, Meta, TaggedAddresses }) => [Address, sorted(Meta), sorted(TaggedAddresses)],
    ),
    ...disagreeing(
      ({ services }) => services.filter(({ ID }) => ID !== SERVER_SERVICE),
      serviceName,
      ({ Kind, Service, Tags, Address, Port, Meta, Weights }) => [
        Kind,
        Service,
        Tags,
        Address,
        Port,
        sorted(Meta),
        Weights,
      ],
    ),
    ...disagreeing(
      ({ checks }) => checks.filter(isClients),
      checkName,
      ({ Name, Status, Output, Notes, ServiceID }) => [Name, Status, Output, Notes, ServiceID],
    ),
  ];
}

const entryName = ({ Kind, Name }: ConfigEntry): string => `config entry ${Kind}/${Name}`;
/** Before 1.9, each intention is a record of its own, so its deletion raises no index of its entry. */
const sourceCount = (entry: ConfigEntry): number => (entry["Sources"] as unknown[] | null | undefined)?.length ?? 0;

function others({ theirs, ours, since }: Sides, wallMs: number): string[] {
  const byId = ({ ID }: { ID: string }): string => ID;
  // A query ends with its session, and a token when its time is up.
  const alive = new Set(theirs.sessions.map(({ ID }) => fold(ID)));
  const queries = ours.queries.filter(({ Session }) => Session === "" || alive.has(fold(Session)));
  const tokens = ours.aclTokens.filter(({ ExpirationTime = Infinity }) => ExpirationTime > wallMs + CLOCK_MARGIN_MS);
  // Consul updates the rules of its built-in policies itself, but only clients rename them.
  const policyName = ({ ID, Name, Description }: RowsByTable["aclPolicies"][number]): string | null => {
    if (!ID.startsWith("00000000-")) return `policy ${Name}`;
    const own = ours.aclPolicies.find((policy) => policy.ID === ID && policy.ModifyIndex <= since);
    return own === undefined || (own.Name === Name && own.Description === Description) ? null : `policy ${Name}`;
  };
  return [
    ...changed(theirs.config, ours.config, since, entryName),
    ...replaced(theirs.config, ours.config, since, entryName, (a, b) => sourceCount(a) === sourceCount(b)),
    ...changed(theirs.queries, queries, since, ({ Name }) => `query ${JSON.stringify(Name)}`, byId),
    ...changed(theirs.aclTokens, tokens, since, ({ AccessorID }) => `token ${AccessorID}`),
    ...changed(theirs.aclPolicies, ours.aclPolicies, since, policyName, byId),
    ...changed(theirs.aclRoles, ours.aclRoles, since, ({ Name }) => `role ${Name}`, byId),
    ...changed(theirs.aclAuthMethods, ours.aclAuthMethods, since, ({ Name }) => `auth method ${Name}`),
    ...changed(theirs.aclBindingRules, ours.aclBindingRules, since, ({ ID }) => `binding rule ${ID}`),
    ...changed(theirs.autopilot, [], since, () => "autopilot configuration"),
  ];
}
