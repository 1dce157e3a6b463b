// /v1/session: https://developer.hashicorp.com/consul/api-docs/session.
import { healthService } from "../../endpoint/health.ts";
import {
  sessionCreate,
  sessionDestroy,
  type SessionDraft,
  sessionInfo,
  sessionList,
  sessionRenew,
  sessionsOfNode,
} from "../../endpoint/session.ts";
import { READ_NOW } from "../../rpc/request.ts";
import { SERF_HEALTH } from "../../server/leader/member-to-catalog.ts";
import { LOCK_DELAY_DEFAULT_NS } from "../../state/lock-delay-rules.ts";
import { OperationalError } from "../../types/error.ts";
import {
  bool,
  type Decoder,
  duration,
  list,
  madeOf,
  mapped,
  nullable,
  object,
  optional,
  string,
} from "../../util/decode-json.ts";
import type { Context } from "../handler-context.ts";
import { type Reply, TRUE } from "../reply.ts";
import { READ_PARAMS, type RouteRow } from "../route-table.ts";

export const sessionRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/session/create",
    params: [],
    summary: "Creates a session",
    takesIdempotencyKey: true,
    handle: create,
  },
  {
    method: "PUT",
    path: "/v1/session/destroy/*",
    tail: "session",
    params: [],
    summary: "Destroys a session",
    takesIdempotencyKey: true,
    handle: destroy,
  },
  {
    method: "PUT",
    path: "/v1/session/renew/*",
    tail: "session",
    params: [],
    summary: "Renews a session's TTL",
    handle: renew,
  },
  {
    method: "GET",
    path: "/v1/session/info/*",
    tail: "session",
    params: READ_PARAMS,
    summary: "Reads a session",
    handle: (c) => c.readJson(sessionInfo, c.requireTail("Missing session")),
  },
  {
    method: "GET",
    path: "/v1/session/node/*",
    tail: "node",
    params: READ_PARAMS,
    summary: "Lists a node's sessions",
    handle: (c) => c.readJson(sessionsOfNode, c.requireTail("Missing node name")),
  },
  {
    method: "GET",
    path: "/v1/session/list",
    params: READ_PARAMS,
    summary: "Lists all sessions",
    handle: (c) => c.readJson(sessionList, null),
  },
];

/** A lock delay below this value is read as seconds instead of nanoseconds. */
const SECONDS_BELOW_NS = 1000;

const lockDelay: Decoder<number | undefined> = optional(
  mapped(duration, (ns) => (ns > 0 && ns < SECONDS_BELOW_NS ? ns * 1e9 : ns)),
);

/** Null if the field is absent. As in Consul, an explicit null is an empty list, and so turns the default check off. */
const checkIds: Decoder<string[] | null> = madeOf({ list: string }, (value, path) =>
  value === undefined ? null : list(string)(value, path),
);

/** Unknown fields are ignored, as in Consul. */
const sessionBody = object({
  Name: string,
  Node: string,
  LockDelay: lockDelay,
  Behavior: string,
  TTL: string,
  Checks: checkIds,
  NodeChecks: checkIds,
  ServiceChecks: nullable(list(object({ ID: string, Namespace: string }))),
  OutlivesNode: bool,
  StrictTTL: bool,
});

async function create(c: Context): Promise<Reply> {
  const body = await c.optionalJson(sessionBody);
  const { Checks } = body;
  // An empty legacy `Checks` list disables the default check. A non-empty one adds to it.
  const NodeChecks = body.NodeChecks ?? (Checks !== null && Checks.length === 0 ? [] : [SERF_HEALTH]);
  const draft: SessionDraft = {
    Name: body.Name,
    Node: body.Node === "" ? await defaultNode(c) : body.Node,
    LockDelay: body.LockDelay ?? LOCK_DELAY_DEFAULT_NS,
    Behavior: body.Behavior,
    TTL: body.TTL,
    NodeChecks,
    ServiceChecks: body.ServiceChecks,
  };
  if (Checks !== null && !sameList(Checks, NodeChecks)) draft.Checks = Checks;
  if (body.OutlivesNode) draft.OutlivesNode = true;
  if (body.StrictTTL) draft.StrictTTL = true;
  return c.reply({ ID: await c.command(sessionCreate, draft) });
}

/** A session's default node: this agent's node, or in another datacenter one of that datacenter's servers. */
async function defaultNode(c: Context): Promise<string> {
  const { config, datacenter: own } = c.agent;
  if (c.datacenter === "" || c.datacenter === own) return config.nodeName;
  const args = { service: "consul", tags: [], connect: false, passing: true, nodeMeta: [], filter: "", near: "" };
  const { shared } = await c.ask(healthService, args, READ_NOW);
  const [server] = shared.read.value;
  // If ACLs hide the servers, return "" so that the leader picks the node.
  if (server === undefined && shared.isFiltered === true) return "";
  if (server === undefined)
    throw new OperationalError("refused", `no server of datacenter '${c.datacenter}' is healthy`);
  return server.Node.Node;
}

const sameList = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((item, at) => item === b[at]);

async function destroy(c: Context): Promise<Reply> {
  await c.command(sessionDestroy, c.requireTail("Missing session"));
  return TRUE;
}

async function renew(c: Context): Promise<Reply> {
  const id = c.requireTail("Missing session");
  const session = await c.command(sessionRenew, id);
  if (session === null) throw new OperationalError("not-found", `Session id '${id}' not found`);
  return c.reply([session]);
}
