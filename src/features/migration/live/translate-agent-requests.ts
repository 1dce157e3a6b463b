// Translates the agent's own requests to Consul's HTTP API: those of DNS, anti-entropy, watches and alias checks. Each
// keeps its token, so Consul decides what it may do.
import type { Agent } from "../../../agent/agent.ts";
import { coordinateNode, coordinateUpdate } from "../../../endpoint/coordinate.ts";
import type { QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { healthChecks, healthNode, healthService, healthState } from "../../../endpoint/health.ts";
import { kvGet, kvList } from "../../../endpoint/kv.ts";
import { queryExecute, type QueryExecution } from "../../../endpoint/prepared-query.ts";
import { type Answer, currentAnswer, unshared } from "../../../rpc/answer.ts";
import type { CommandRequest, QueryRequest } from "../../../rpc/request.ts";
import { SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import type { CatalogDeregister, CatalogRegister } from "../../../state/commands/catalog.ts";
import type { InstanceHealth } from "../../../state/reads/results.ts";
import { OperationalError } from "../../../types/error.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { HealthCheck, KVEntry, Node, NodeService, PreparedQuery, UserMap } from "../../../types/records.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { healthIngress } from "../../mesh/endpoints/gateways.ts";
import { type ConsulCall, type ConsulReply, isMigrating } from "../agent-migration.ts";
import { checkFrom, instancesFrom, register, serviceFrom } from "./catalog-json.ts";
import { bodyOf, indexOf, jsonOf, putCall } from "./consul-api.ts";
import { serveEither } from "./agent-front.ts";
import { MOVED_CHECK } from "./compare-rows.ts";
import { RelayTarget } from "./request-url.ts";
import * as catalog from "../../../endpoint/catalog.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "Consul's keys have none" }>;

interface Translation<A, R, J> {
  /** The part after `/v1/`. */
  target(args: A): string;
  value(json: J): R;
}

type Row = readonly [string, Translation<unknown, unknown, unknown>];
type NodeJson = { Node: Node; Services: UserMap<NodeService> | null } | null;
type EntriesJson = (Omit<KVEntry, "Value"> & { Value: string | null })[] | null;

const row = <A, R, J>({ name }: QueryEndpoint<A, R>, target: (args: A) => string, value: (json: J) => R): Row => [
  name,
  { target, value },
];
const part = encodeURIComponent;
const keyPath = (key: string): string => `kv/${key.split("/").map(part).join("/")}`;
const checks = (json: HealthCheck[] | null): HealthCheck[] => (json ?? []).map(checkFrom);
const entries = (json: EntriesJson): KVEntry[] =>
  (json ?? []).map((entry) => ({ ...entry, Value: decodeBase64(entry.Value ?? "") }));

const servicePath = (kind: string, args: catalog.ServiceArgs & { passing: boolean }): string =>
  `health/${kind}/${part(args.service)}?passing=${args.passing}${args.tags.map((tag) => `&tag=${part(tag)}`).join("")}`;

/** Consul has already done the failover and chosen the order. Only the fields that DNS reads are filled. */
function execution(
  json: Pick<PreparedQuery, "DNS"> & { Service: string; Nodes: InstanceHealth[]; Datacenter: string },
): QueryExecution {
  const Failover = { NearestN: 0, Datacenters: null, Targets: null };
  const query = { Token: "", DNS: json.DNS, Service: { Service: json.Service, Near: "", Failover } } as PreparedQuery;
  return {
    query,
    nodes: instancesFrom(json.Nodes),
    sorted: true,
    elsewhere: { datacenter: json.Datacenter, failovers: 0 },
  };
}

const QUERIES: ReadonlyMap<string, Row[1]> = new Map([
  row(kvGet, keyPath, (json: EntriesJson) => entries(json)[0] ?? null),
  row(kvList, (prefix) => `${keyPath(prefix)}?recurse`, entries),
  row(healthService, (args) => servicePath(args.connect ? "connect" : "service", args), instancesFrom),
  row(healthIngress, (args) => servicePath("ingress", args), instancesFrom),
  row(healthChecks, ({ of }) => `health/checks/${part(of)}`, checks),
  row(healthState, ({ of }) => `health/state/${part(of)}`, checks),
  row(
    healthNode,
    ({ of }) => `health/node/${part(of)}`,
    // In Consul, a machine that has moved to Proconsul has `MOVED_CHECK` in place of `serfHealth`. Anti-entropy would
    // remove that check under any name but `serfHealth`.
    (json: HealthCheck[]) =>
      checks(json).map((one) => (one.CheckID === MOVED_CHECK ? { ...one, CheckID: SERF_HEALTH } : one)),
  ),
  row(
    catalog.catalogNodes,
    () => "catalog/nodes",
    (json: Node[]) => json,
  ),
  row(
    catalog.catalogServices,
    () => "catalog/services",
    (json: UserMap<string[]>) => new Map(Object.entries(json)),
  ),
  row(
    catalog.catalogNode,
    (node) => `catalog/node/${part(node)}`,
    (json: NodeJson) => json?.Node ?? null,
  ),
  row(
    catalog.catalogNodeByAddress,
    (address) => `catalog/nodes?filter=${part(`Address == ${JSON.stringify(address)}`)}`,
    (json: Node[]) => json[0] ?? null,
  ),
  row(
    catalog.catalogNodeServices,
    ({ node }) => `catalog/node/${part(node)}`,
    (json: NodeJson) =>
      json && {
        Node: json.Node,
        Services: Object.values(json.Services ?? {}).map((one) => serviceFrom(json.Node.Node, one)),
      },
  ),
  row(
    coordinateNode,
    (node) => `coordinate/node/${part(node)}`,
    () => [],
  ),
  row(queryExecute, ({ idOrName }) => `query/${part(idOrName)}/execute`, execution),
]);

/** Answers one of the agent's own queries. */
export async function ownQuery<A, R>(
  agent: Agent,
  request: QueryRequest<A, R>,
  here: () => Answer<R> | Promise<Answer<R>>,
): Promise<Answer<R>> {
  const { endpoint, args, read, token, datacenter } = request;
  const translation = QUERIES.get(endpoint.name);
  if (translation === undefined) return here();
  const { filter, node } = args as { filter?: string; node?: string };
  let target = new RelayTarget(`/v1/${translation.target(args)}`);
  if (filter) target = target.with("filter", filter);
  if (datacenter !== "") target = target.with("dc", datacenter);
  if (read.consistency !== "default") target = target.with(read.consistency, "");
  if (read.maxStaleMs !== undefined) target = target.with("max_stale", `${read.maxStaleMs}ms`);
  if (read.index > 0) target = target.with("index", String(read.index)).withWait(read.waitMs);
  const convert = (reply: ConsulReply): Answer<R> => {
    const json = reply.status === 404 && endpoint.name !== queryExecute.name ? null : jsonOf(reply);
    return currentAnswer(unshared({ value: translation.value(json) as R, index: indexOf(reply), topics: [] }));
  };
  // Anti-entropy must not compare with what this machine's Consul agent left behind, because that is about to go.
  const call = { method: "GET", target: target.text, node: node === agent.config.nodeName ? node : undefined };
  return serveEither(agent, {
    token,
    datacenter,
    call,
    startedMs: agent.timers.now,
    onGone: read.onGone,
    here,
    convert,
  });
}

/** Runs one of the agent's own commands. */
export async function ownCommand<A, R>(
  agent: Agent,
  request: CommandRequest<A, R>,
  here: () => R | Promise<R>,
): Promise<R> {
  const { endpoint, args, token, datacenter } = request;
  /** Returns null if the store has run the command. */
  const send = (call: ConsulCall): Promise<ConsulReply | null> =>
    serveEither<ConsulReply | null>(agent, {
      token,
      datacenter,
      call: { ...call, node: agent.config.nodeName },
      startedMs: agent.timers.now,
      here: async () => (await here(), null),
      convert: (reply) => reply,
    });
  let reply: ConsulReply | null = null;
  if (endpoint.name === catalog.catalogRegister.name) reply = await registerOwn(args as CatalogRegister, send);
  else if (endpoint.name === catalog.catalogDeregister.name) {
    const { node: Node, serviceId: ServiceID, checkId: CheckID } = args as CatalogDeregister;
    reply = await send(putCall("/v1/catalog/deregister", { Node, ServiceID, CheckID }));
  } else {
    try {
      return await here();
    } catch (error) {
      // Coordinates from this pool would mean nothing in Consul's.
      if (!isMigrating(error) || endpoint.name !== coordinateUpdate.name) throw error;
    }
  }
  if (reply !== null) bodyOf(reply);
  return true as R;
}

async function registerOwn(
  registration: CatalogRegister,
  send: (call: ConsulCall) => Promise<ConsulReply | null>,
): Promise<ConsulReply | null> {
  try {
    return await register(registration, send);
  } catch (error) {
    // An agent without services has no reason to warn that the copy is read-only.
    const isBare = registration.service === null && registration.checks.length === 0;
    if (isBare && error instanceof OperationalError && error.code === "conflict") return null;
    throw error;
  }
}
