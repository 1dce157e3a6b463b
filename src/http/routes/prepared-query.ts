// /v1/query: https://developer.hashicorp.com/consul/api-docs/query.
import { executeQuery } from "../../agent/serving/prepared-query-failover.ts";
import { healthShape } from "../../endpoint/health.ts";
import {
  queryCreate,
  queryDelete,
  type QueryDraft,
  queryExecute,
  type QueryExecution,
  queryExplain,
  queryGet,
  queryList,
  queryUpdate,
  ranksOf,
} from "../../endpoint/prepared-query.ts";
import { newRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import type { PreparedQuery } from "../../types/records.ts";
import { bool, type Decoder, int, list, map, nullable, string } from "../../util/decode-json.ts";
import { plainAddress } from "../../util/ip-address.ts";
import { stringifyJson } from "../../util/json.ts";
import { shuffled } from "../../util/shuffle.ts";
import { indexes, noPeer, noSamenessGroup, record, tenancy } from "../body-decoders.ts";
import type { Context } from "../handler-context.ts";
import { jsonEncoding } from "../json-encoding.ts";
import { emptyReply, jsonReply, type Reply } from "../reply.ts";
import { READ_PARAMS, type RouteRow } from "../route-table.ts";
import { instancesSeenFrom, withWanAddresses } from "../wan-addresses.ts";

const CATALOG = { effectiveConsistency: true };

export const queryRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/query",
    params: READ_PARAMS,
    summary: "Lists prepared queries",
    handle: (c) => c.readJson(queryList, null, CATALOG),
  },
  {
    method: "POST",
    path: "/v1/query",
    params: [],
    summary: "Creates a prepared query",
    handle: create,
  },
  {
    method: "GET",
    path: "/v1/query/*",
    tail: "query",
    params: ["near", "limit", "connect", ...READ_PARAMS],
    summary: "Reads a prepared query, or runs (/execute) or renders it (/explain)",
    handle: get,
  },
  {
    method: "PUT",
    path: "/v1/query/*",
    tail: "query",
    params: [],
    summary: "Replaces a prepared query",
    handle: update,
  },
  {
    method: "DELETE",
    path: "/v1/query/*",
    tail: "query",
    params: [],
    summary: "Deletes a prepared query",
    handle: remove,
  },
];

/** A prepared query. */
export const queryBody: Decoder<QueryDraft> = record(
  {
    ID: string,
    Name: string,
    Session: string,
    Token: string,
    Template: record({ Type: string, Regexp: string, RemoveEmptyTags: bool }),
    Service: record(
      {
        Service: string,
        SamenessGroup: noSamenessGroup,
        Failover: record({
          NearestN: int,
          Datacenters: nullable(list(string)),
          Targets: nullable(list(record({ Peer: string, Datacenter: string }, tenancy))),
        }),
        OnlyPassing: bool,
        IgnoreCheckIDs: nullable(list(string)),
        Near: string,
        Tags: nullable(list(string)),
        NodeMeta: nullable(map(string)),
        ServiceMeta: nullable(map(string)),
        Connect: bool,
        Peer: noPeer,
      },
      tenancy,
    ),
    DNS: record({ TTL: string }),
  },
  indexes,
);

async function create(c: Context): Promise<Reply> {
  const draft = await c.json(queryBody);
  return c.reply({ ID: await c.command(queryCreate, draft) });
}

async function update(c: Context): Promise<Reply> {
  const draft = await c.json(queryBody);
  await c.command(queryUpdate, { ...draft, ID: c.tail });
  return emptyReply();
}

async function remove(c: Context): Promise<Reply> {
  await c.command(queryDelete, c.tail);
  return emptyReply();
}

const EXECUTE = "/execute";
const EXPLAIN = "/explain";

function get(c: Context): Reply | Promise<Reply> {
  const { tail } = c;
  if (tail.endsWith(EXECUTE)) return execute(c, tail.slice(0, -EXECUTE.length));
  if (tail.endsWith(EXPLAIN)) return c.read(queryExplain, tail.slice(0, -EXPLAIN.length), explained(c.pretty), CATALOG);
  return c.readJson(queryGet, tail, CATALOG);
}

/** The read metadata that execute and explain repeat in their bodies. */
const META = {
  Index: 1,
  LastContact: 0,
  KnownLeader: true,
  ConsistencyLevel: "leader",
  NotModified: false,
  Backend: 0,
  ResultsFilteredByACLs: false,
};

const explained = jsonEncoding<PreparedQuery>("explained", (Query, pretty) =>
  stringifyJson({ Query, ...META }, pretty),
);

function execute(c: Context, idOrName: string): Reply | Promise<Reply> {
  const limit = limitOf(c);
  const connect = boolOf(c, "connect");
  const args = { idOrName, near: c.query.get("near") ?? "", agent: c.agent.config.nodeName, connect };
  // Each reply is shuffled, so only the instances are cached, not the reply.
  return c.readFrom(
    (options) =>
      c.query.has("at")
        ? c.ask(queryExecute, args, options)
        : executeQuery(c.agent.route, newRequest(queryExecute, args, c, options), clientAddress(c)),
    withWanAddresses<QueryExecution>(
      c,
      {
        form: "",
        encode(execution, headers) {
          const ResultsFilteredByACLs = headers.includes("X-Consul-Results-Filtered-By-Acls");
          return jsonReply(
            stringifyJson({ ...executed(c, execution, limit), ResultsFilteredByACLs }, c.pretty),
            headers,
          );
        },
      },
      (execution, datacenter) => ({ ...execution, nodes: instancesSeenFrom(execution.nodes, datacenter) }),
    ),
    { ...CATALOG, shared: false, cacheControl: true },
  );
}

/** The client's address, taken from `X-Forwarded-For` if present. */
const clientAddress = ({ request }: Context): string =>
  plainAddress((request.header("x-forwarded-for")?.split(",")[0] || request.remoteAddress).trim());

function executed(c: Context, execution: QueryExecution, limit: number): object {
  const { query, nodes, elsewhere } = execution;
  const ranks = ranksOf(execution);
  const order = shuffled([...nodes.keys()], c.agent.random);
  if (ranks !== null) order.sort((a, b) => ranks[a]! - ranks[b]!);
  const shown = limit > 0 ? order.slice(0, limit) : order;
  return {
    Service: query.Service.Service,
    Nodes: shown.map((at) => healthShape(nodes[at]!)),
    DNS: query.DNS,
    Datacenter: elsewhere?.datacenter ?? (c.datacenter === "" ? c.agent.datacenter : c.datacenter),
    PeerName: "",
    Failovers: elsewhere?.failovers ?? 0,
    ...META,
  };
}

function limitOf(c: Context): number {
  const limit = c.query.get("limit");
  if (limit === null || limit === "") return 0;
  if (!/^\d{1,9}$/.test(limit))
    throw new OperationalError("refused", `Bad limit: strconv.Atoi: parsing ${JSON.stringify(limit)}: invalid syntax`);
  return Number(limit);
}

function boolOf(c: Context, name: string): boolean {
  const value = c.query.get(name);
  if (value === null) return false;
  if (/^(1|t|T|true|TRUE|True)$/.test(value)) return true;
  if (/^(0|f|F|false|FALSE|False)$/.test(value)) return false;
  throw new OperationalError(
    "refused",
    `Error parsing '${name}' value: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`,
  );
}
