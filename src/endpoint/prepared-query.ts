// Prepared queries: https://developer.hashicorp.com/consul/api-docs/query.
import type { InstanceHealth, StoreRead } from "../state/reads/results.ts";
import { fold } from "../state/row-key.ts";
import type { StateStore } from "../state/store.ts";
import { coordinateTopic } from "../state/tables/coordinates.ts";
import { OperationalError, refused } from "../types/error.ts";
import type { PreparedQuery } from "../types/records.ts";
import { isUuid } from "../util/bytes.ts";
import { parseDuration } from "../util/duration.ts";
import { anyToken, type CommandEndpoint, keyOf, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import type { FailoverResult } from "./failover-messages.ts";
import { distancesFrom, hasMeta } from "./filter-and-sort.ts";
import { itself } from "./gateway-checks.ts";
import { hasName, isListed, queryNeeds, redacted, storedNeeds, withoutSecrets } from "./prepared-query-permissions.ts";
import { checkTemplate, renderTemplate } from "./prepared-query-template.ts";
import { redactEach, seesInstance, visibleAmong, withFields } from "./acl-filter.ts";

export type QueryDraft = Omit<PreparedQuery, "CreateIndex" | "ModifyIndex">;

/** Creates a query and returns its ID. */
export const queryCreate: CommandEndpoint<QueryDraft, string> = {
  kind: "command",
  name: "query.create",
  gateway: { route: "/v1/query", isWrite: true, values: null },
  usesPatterns: true,
  needs: (draft) => queryNeeds(draft, "write"),
  prepare(context, draft): Prepared<string> {
    if (draft.ID !== "") throw refused("ID must be empty when creating a new prepared query");
    checkQuery(draft);
    // A query without a name needs no permission, so a made-up session must not reach the log.
    if (draft.Name === "" && draft.Session !== "" && context.state.session(draft.Session).value === null)
      throw refused(`raft apply failed: invalid session ${JSON.stringify(draft.Session)}`);
    return setting({ ...draft, ID: context.newId() });
  },
};

/** Replaces an existing query. */
export const queryUpdate: CommandEndpoint<QueryDraft, string> = {
  kind: "command",
  name: "query.update",
  gateway: { route: "/v1/query/*", isWrite: true, values: null },
  usesPatterns: true,
  needs: (draft, state) => [...queryNeeds(draft, "write"), ...storedNeeds(state, draft.ID, "write")],
  prepare(context, draft): Prepared<string> {
    requireQuery(context.state, draft.ID);
    checkQuery(draft);
    return setting(draft);
  },
};

function setting(query: QueryDraft): Prepared<string> {
  return {
    command: { type: "query.set", query },
    reply(result) {
      if (!result.ok) throw refused(`raft apply failed: ${result.error.message}`);
      return result.value as string;
    },
  };
}

export const queryDelete: CommandEndpoint<string, true> = {
  kind: "command",
  name: "query.delete",
  gateway: { route: "/v1/query/*", subject: itself, isWrite: true, values: null },
  needs: (id, state) => storedNeeds(state, id, "write"),
  prepare(context, id): Prepared<true> {
    requireQuery(context.state, id);
    return { command: { type: "query.delete", id }, reply: () => true };
  },
};

function requireQuery(state: StateStore, id: string): void {
  if (!isUuid(id) || state.query(id).value === null)
    throw refused(`Cannot modify non-existent prepared query: '${id}'`);
}

function checkQuery(query: QueryDraft): void {
  const bad = (why: string): OperationalError => refused(`Invalid prepared query: ${why}`);
  const { Service, DNS } = query;
  if (query.Name === "" && query.Template.Type === "" && query.Session === "") throw bad("Must be bound to a session");
  if (query.Token === "<hidden>")
    throw bad("Bad Token '<hidden>': the query was read without acl:write, so give its real token or none");
  if (Service.Service === "") throw bad("Must provide a Service name to query");
  const { Failover } = Service;
  if (Failover.NearestN < 0) throw bad(`Bad NearestN '${Failover.NearestN}', must be >= 0`);
  if (
    Failover.Targets !== null &&
    Failover.Targets.length > 0 &&
    (Failover.NearestN !== 0 || (Failover.Datacenters?.length ?? 0) > 0)
  )
    throw bad("Targets cannot be populated with NearestN or Datacenters");
  if (DNS.TTL !== "") {
    let ttl: number;
    try {
      ttl = parseDuration(DNS.TTL);
    } catch (error) {
      throw bad(`Bad DNS TTL '${DNS.TTL}': ${(error as Error).message}`);
    }
    if (ttl < 0) throw bad(`DNS TTL '${DNS.TTL}', must be >=0`);
  }
  checkTemplate(query);
}

export const queryList: QueryEndpoint<null, readonly PreparedQuery[]> = {
  kind: "query",
  name: "query.list",
  gateway: { route: "/v1/query" },
  needs: anyToken,
  visible: (queries, rights) =>
    redactEach(queries, (query) => (isListed(query, rights) ? redacted(query, rights) : null)),
  isFiltered: (shown, whole) => shown.filter(hasName).length < whole.filter(hasName).length,
  run: (state) => state.queries(),
  key: () => "query.list",
};

/** One query, by ID. @throws OperationalError `not-found`. */
export const queryGet: QueryEndpoint<string, readonly PreparedQuery[]> = {
  kind: "query",
  name: "query.get",
  gateway: { route: "/v1/query/*", subject: itself },
  needs: (id, state) => storedNeeds(state, id, "read"),
  visible: (queries, rights) => redactEach(queries, (query) => redacted(query, rights)),
  isFiltered: () => false,
  run(state, id) {
    if (!isUuid(id))
      throw refused(`failed prepared query lookup: index error: UUID must be 36 characters: ${JSON.stringify(id)}`);
    const read = state.query(id);
    if (read.value === null) throw new OperationalError("not-found", "Query not found");
    return { ...read, value: [read.value] };
  },
  key: (id) => keyOf("query.get", id),
};

/** Resolves an ID or name to a query and renders its template. @throws OperationalError `not-found`. */
export const queryExplain: QueryEndpoint<string, PreparedQuery> = {
  kind: "query",
  name: "query.explain",
  gateway: { route: "/v1/query/*", subject: itself },
  usesPatterns: true,
  needs: (idOrName, state) => queryNeeds(state.queryResolve(idOrName).value?.query ?? null, "read"),
  visible: redacted,
  isFiltered: () => false,
  run(state, idOrName) {
    const read = state.queryResolve(idOrName);
    if (read.value === null) throw new OperationalError("not-found", "Query not found");
    const { query, template } = read.value;
    return { ...read, value: template ? renderTemplate(query, idOrName) : query };
  },
  key: (idOrName) => keyOf("query.explain", idOrName),
};

export interface QueryExecution {
  query: PreparedQuery;
  /** The matching healthy instances, not yet shuffled: in catalog order, or nearest first if `sorted`. */
  nodes: readonly InstanceHealth[];
  sorted: boolean;
  /** A rank for each of the sorted instances. Those of equal rank may be shuffled. Without it, the order is fixed. */
  ranks?: readonly number[];
  /** Set after a failover. Names the datacenter that supplied the instances. */
  elsewhere: Pick<FailoverResult, "datacenter" | "failovers"> | null;
}

export interface ExecuteArgs {
  idOrName: string;
  /** Sort by distance from this node. "" uses the query's own setting. */
  near: string;
  /** The requesting node, which `_agent` refers to. */
  agent: string;
  connect: boolean;
}

/** Runs a query in this datacenter. @throws OperationalError `not-found`. */
export const queryExecute: QueryEndpoint<ExecuteArgs, QueryExecution> = {
  kind: "query",
  name: "query.execute",
  gateway: { route: "/v1/query/*" },
  usesPatterns: true,
  needs: anyToken,
  storedToken: ({ idOrName }, state) => state.queryResolve(idOrName).value?.query.Token ?? "",
  visible(result, rights, { connect }, state) {
    const { Service, Connect } = result.query.Service;
    const whole = state.serviceNodes(Service, { connect: connect || Connect }).value;
    const nodes = visibleAmong(result.nodes, whole, (row) => seesInstance(rights, row));
    const shown = withFields(result, { query: withoutSecrets(result.query), nodes });
    if (nodes === result.nodes || result.ranks === undefined) return shown;
    return { ...shown, ranks: result.ranks.filter((_, at) => seesInstance(rights, result.nodes[at]!)) };
  },
  isFiltered: (shown, whole) => shown.nodes !== whole.nodes,
  run(state, { idOrName, near, agent, connect }) {
    const resolved = queryExplain.run(state, idOrName);
    const query = resolved.value;
    const read = instancesFor(state, query, connect);
    const topics = [...resolved.topics, ...read.topics];
    let from = near === "" ? query.Service.Near : near;
    if (from === "_agent") from = agent;
    // The client's address is not known here. `serving/prepared-query-failover.ts` finds its node and queries again.
    if (from === "_ip") from = "";
    // The order of a cached answer is valid only until the coordinates change.
    if (from !== "")
      for (const node of new Set([from, ...read.value.map((row) => row.Node.Node)])) topics.push(coordinateTopic(node));
    const order = from === "" ? { nodes: read.value, sorted: false } : nearestFirst(state, read.value, from);
    return {
      value: { query, ...order, elsewhere: null },
      index: Math.max(resolved.index, read.index),
      topics,
    };
  },
  key: ({ idOrName, near, agent, connect }) =>
    near === "" ? JSON.stringify(["query.execute", idOrName, agent, connect]) : null,
};

/** The instances on `from` itself come first, even without coordinates. */
function nearestFirst(
  state: StateStore,
  instances: readonly InstanceHealth[],
  from: string,
): Pick<QueryExecution, "nodes" | "sorted" | "ranks"> {
  const distanceOf = distancesFrom(state, from);
  const rows = instances
    .map((row) => ({ row, distance: fold(row.Node.Node) === fold(from) ? -1 : distanceOf(row.Node.Node) }))
    .sort((a, b) => (a.distance === b.distance ? 0 : a.distance - b.distance));
  let rank = -1;
  const ranks = rows.map(({ distance }, at) => (distance === rows[at - 1]?.distance ? rank : ++rank));
  return { nodes: rows.map(({ row }) => row), sorted: true, ranks };
}

/** The rank of each instance, or null if they are not sorted, so that all may be shuffled. */
export const ranksOf = ({ nodes, sorted, ranks }: QueryExecution): readonly number[] | null =>
  sorted ? (ranks ?? [...nodes.keys()]) : null;

/** The healthy instances that match a query, in catalog order. */
export function instancesFor(
  state: StateStore,
  { Service: wanted }: PreparedQuery,
  connect: boolean,
): StoreRead<readonly InstanceHealth[]> {
  const read = state.healthService(wanted.Service, { connect: connect || wanted.Connect });
  // Peering is not supported, and a query for a peer's instances must not return local ones.
  return { ...read, value: wanted.Peer === "" ? read.value.filter((row) => fits(row, wanted)) : [] };
}

function fits({ Node: node, Service: service, Checks }: InstanceHealth, wanted: PreparedQuery["Service"]): boolean {
  for (const { CheckID, Status } of Checks) {
    if (wanted.IgnoreCheckIDs?.includes(CheckID)) continue;
    if (Status === "critical" || (wanted.OnlyPassing && Status !== "passing")) return false;
  }
  for (const tag of wanted.Tags ?? []) {
    const excluded = tag.startsWith("!");
    const name = (excluded ? tag.slice(1) : tag).toLowerCase();
    if (service.Tags.some((own) => own.toLowerCase() === name) === excluded) return false;
  }
  return (
    hasMeta(node.Meta, Object.entries(wanted.NodeMeta ?? {})) &&
    hasMeta(service.Meta, Object.entries(wanted.ServiceMeta ?? {}))
  );
}
