// /v1/agent/service…: https://developer.hashicorp.com/consul/api-docs/agent/service. The agent's own services.
import { nodeMaintenance } from "../../agent/actions/remote-maintenance.ts";
import {
  localHealthById,
  localHealthByName,
  localMaintenance,
  localServiceDeregister,
  localServiceGet,
  localServiceList,
  localServiceRegister,
} from "../../agent/actions/services.ts";
import { dnsConfig } from "../../agent/dns/dns-settings.ts";
import { healthStatusCode, type LocalServiceHealth, worstHealth } from "../../agent/local/local-api-replies.ts";
import { decodeServiceDefinition } from "../../config/definitions/service-definition.ts";
import { longestTtlSeconds } from "../../dns/ttl.ts";
import { nodeServiceFields } from "../../filter/record-fields.ts";
import { READ_NOW } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import { AGENT_HEADER, DNS_TTL_HEADER } from "../../types/instance-headers.ts";
import { raw } from "../../util/decode-json.ts";
import { stringifyJson } from "../../util/json.ts";
import type { Context } from "../handler-context.ts";
import { filteredMap } from "./agent-filter.ts";
import { requireEnable } from "../query-values.ts";
import { localWaitOf } from "../blocking-and-consistency.ts";
import { emptyReply, headerValue, jsonReply, reply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";
import { withSenderAddress } from "./sender-address.ts";

export const agentServiceRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/services",
    params: ["filter"],
    summary: "Lists the agent's services, by ID",
    handle: (c) => filteredMap(c, localServiceList, nodeServiceFields),
  },
  {
    method: "GET",
    path: "/v1/agent/service/*",
    tail: "service",
    params: ["hash", "wait"],
    summary: "Reads one of the agent's services; with ?hash, blocks until it changes",
    handle: read,
  },
  {
    method: "PUT",
    path: "/v1/agent/service/register",
    params: ["replace-existing-checks", "if-notes", "prefer-servers", "take-over"],
    summary: "Registers a service and its checks with the agent",
    handle: register,
  },
  {
    method: "PUT",
    path: "/v1/agent/service/deregister/*",
    tail: "service",
    params: ["prefer-servers"],
    summary: "Removes a service from the agent",
    handle: (c) => c.replyOf(localServiceDeregister, c.tail),
  },
  {
    method: "PUT",
    path: "/v1/agent/service/maintenance/*",
    tail: "service",
    params: ["enable", "reason", "node", "prefer-servers"],
    summary: "Enables or disables maintenance mode for a service",
    handle: (c) => setMaintenance(c, c.requireTail("Missing service ID")),
  },
  {
    method: "GET",
    path: "/v1/agent/health/service/name/*",
    tail: "name",
    params: ["format", "reconnect"],
    summary: "Reports the health of a service's local instances in the body and the status code",
    handle: healthByName,
  },
  {
    method: "GET",
    path: "/v1/agent/health/service/id/*",
    tail: "service",
    params: ["format", "reconnect"],
    summary: "Reports the health of a local service in the body and the status code",
    handle: healthById,
  },
];

async function register(c: Context): Promise<Reply> {
  const body = await c.json(raw, "Request decode failed", c.agent.config.limits.httpRequestBytesMax);
  const given = await c.converted(() => decodeServiceDefinition(body, { source: "http" }));
  const { isHub } = c.agent.timers.traits;
  const [definition, warning] = isHub ? withSenderAddress(given, c.request.remoteAddress) : [given, ""];
  // As in Consul, only these two values turn the option on.
  const replace = ["", "true"].includes(c.query.get("replace-existing-checks") ?? "false");
  const ifNotes = c.query.get("if-notes") ?? undefined;
  await c.act(localServiceRegister, { definition, replaceChecks: replace, ifNotes });
  return emptyReply(warning === "" ? [] : ["X-Proconsul-Warning", headerValue(warning)]);
}

/** Sets the maintenance mode of a service, or of the node if `id` is empty. `?node=` names another agent. */
export async function setMaintenance(c: Context, id: string): Promise<Reply> {
  const node = c.query.get("node");
  // The admin client recognizes support for `node` by this error.
  if (node === "") throw new OperationalError("invalid-request", "Missing node name");
  const args = { id, enable: requireEnable(c), reason: c.query.get("reason") ?? "" };
  const { nodeName, datacenter } = c.agent.config;
  if (node === null || (node === nodeName && (c.datacenter || datacenter) === datacenter))
    return c.replyOf(localMaintenance, args);
  await c.act(nodeMaintenance, { ...args, node });
  return emptyReply();
}

/** Reads a service. If `?hash=` matches its content hash, waits for a change (Consul's hash-based blocking). */
async function read(c: Context): Promise<Reply> {
  const hash = c.query.get("hash") ?? "";
  const service = await c.act(localServiceGet, { id: c.tail, hash }, hash === "" ? READ_NOW : localWaitOf(c));
  return c.reply(service, 200, ["X-Consul-Contenthash", service.ContentHash]);
}

/** Replies with text if requested, or else JSON. `X-Consul-Reason` explains the status code. */
function health(c: Context, status: number, word: string, value: unknown, more: readonly string[]): Reply {
  // Only the first type in `Accept` is considered.
  const asText = c.query.get("format") === "text" || /^text\/plain/i.test(c.request.header("accept") ?? "");
  const reason = ["X-Consul-Reason", headerValue(word), ...more];
  if (asText) return reply(status, ["Content-Type", "text/plain", ...reason], word);
  return jsonReply(stringifyJson(value, c.pretty), reason, status);
}

async function healthById(c: Context): Promise<Reply> {
  const id = c.requireTail("Missing serviceID");
  const found = await c.act(localHealthById, id);
  if (found !== null) return instanceHealthReply(c, found, agentHeaders(c));
  const nothing = { AggregatedStatus: "critical", Checks: null, Service: null };
  return health(c, 404, `ServiceId ${id} not found`, nothing, agentHeaders(c));
}

/** The reply about one instance's health. The status code tells the health too. */
export const instanceHealthReply = (c: Context, found: LocalServiceHealth, headers: readonly string[] = []): Reply =>
  health(c, healthStatusCode(found.AggregatedStatus), found.AggregatedStatus, found, headers);

async function healthByName(c: Context): Promise<Reply> {
  const name = c.requireTail("Missing service Name");
  const found = await c.act(localHealthByName, name);
  const headers = [...agentHeaders(c), DNS_TTL_HEADER, String(longestTtlSeconds(dnsConfig(c.agent.config), name))];
  if (found.length === 0) return health(c, 404, `ServiceName ${name} Not Found`, [], headers);
  const worst = worstHealth(found);
  return health(c, healthStatusCode(worst), worst, found, headers);
}

/** The reply may go to a caller without rights, so it has only the end of the node's ID. */
function agentHeaders({ agent, query }: Context): string[] {
  if (agent.timers.traits.isHub) return [];
  return [AGENT_HEADER, agent.config.nodeId.slice(-8), ...(query.has("reconnect") ? ["Connection", "close"] : [])];
}
