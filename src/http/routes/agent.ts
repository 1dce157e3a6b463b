// /v1/agent: https://developer.hashicorp.com/consul/api-docs/agent. The agent's details, membership and lifecycle.
import { toWrite } from "../../acl/rights.ts";
import { authorize } from "../../agent/actions/action.ts";
import {
  agentForceLeave,
  agentHost,
  agentJoin,
  agentLeave,
  agentLog,
  agentMembers,
  agentReload,
  agentSelf,
  agentSetToken,
} from "../../agent/actions/self.ts";
import { formatJson, formatText } from "../../agent/telemetry/logger.ts";
import { parseLogLevel } from "../../config/log-level.ts";
import { aclsDisabled } from "../../endpoint/acl/server-view.ts";
import { memberFields } from "../../filter/record-fields.ts";
import { OperationalError } from "../../types/error.ts";
import { object, string } from "../../util/decode-json.ts";
import { BUILD, CONSUL_VERSION } from "../../version.ts";
import { setMaintenance } from "./agent-services.ts";
import type { Context } from "../handler-context.ts";
import { filteredRows } from "./agent-filter.ts";
import { lineStream } from "../line-stream.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

export const agentRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/self",
    params: [],
    summary: "Reads the agent's configuration, member record and statistics",
    handle: (c) => c.replyOf(agentSelf, null),
  },
  {
    method: "GET",
    path: "/v1/agent/members",
    params: ["wan", "segment", "filter"],
    summary: "Lists the members of the LAN or WAN pool",
    handle: members,
  },
  {
    method: "GET",
    path: "/v1/agent/version",
    params: [],
    summary: "Reads the build's version",
    handle: (c) =>
      c.reply({
        SHA: "",
        BuildDate: "0001-01-01T00:00:00Z",
        HumanVersion: CONSUL_VERSION,
        FIPS: "",
        ConsulVersion: CONSUL_VERSION,
        ProconsulVersion: BUILD,
      }),
  },
  {
    method: "GET",
    path: "/v1/agent/host",
    params: [],
    summary: "Reads information about the host",
    handle: (c) => c.replyOf(agentHost, null),
  },
  {
    method: "GET",
    path: "/v1/agent/monitor",
    params: ["loglevel", "logjson"],
    summary: "Streams the agent's log",
    handle: monitor,
  },
  {
    method: "PUT",
    path: "/v1/agent/maintenance",
    params: ["enable", "reason", "node"],
    summary: "Enables or disables maintenance mode for the node",
    handle: (c) => setMaintenance(c, ""),
  },
  {
    method: "PUT",
    path: "/v1/agent/reload",
    params: [],
    summary: "Reloads the configuration files",
    handle: (c) => c.replyOf(agentReload, null),
  },
  {
    method: "PUT",
    path: "/v1/agent/join/*",
    tail: "address",
    params: ["wan"],
    summary: "Joins a pool through the agent at an address",
    handle: (c) => c.replyOf(agentJoin, { address: c.requireTail("Missing address"), wan: isWan(c) }),
  },
  {
    method: "PUT",
    path: "/v1/agent/leave",
    params: [],
    summary: "Leaves the datacenter and stops the agent",
    handle: (c) => c.replyOf(agentLeave, null),
  },
  {
    method: "PUT",
    path: "/v1/agent/force-leave/*",
    tail: "node",
    params: ["prune", "wan"],
    summary: "Marks a failed member as left",
    handle: (c) =>
      c.replyOf(agentForceLeave, {
        node: c.requireTail("Missing node name"),
        prune: c.query.has("prune"),
        wan: isWan(c),
      }),
  },
  {
    method: "PUT",
    path: "/v1/agent/token/*",
    tail: "kind",
    params: [],
    summary: "Sets one of the agent's ACL tokens",
    handle: setToken,
  },
];

const isWan = ({ query }: Context): boolean =>
  query.has("wan") && query.get("wan") !== "0" && query.get("wan") !== "false";

const tokenBody = object({ Token: string });

async function setToken(c: Context): Promise<Reply> {
  if (!c.agent.config.acl.enabled) throw aclsDisabled();
  await c.act(authorize, [toWrite("agent", c.agent.config.nodeName)]);
  const { Token } = await c.json(tokenBody);
  return c.replyOf(agentSetToken, { name: c.tail, token: Token });
}

async function members(c: Context): Promise<Reply> {
  const segment = c.query.get("segment");
  if (segment !== null && segment !== "" && segment !== "_all")
    throw new OperationalError("refused", "Network segments are not supported in this version of Consul");
  const listing = await c.act(agentMembers, { wan: isWan(c) });
  return c.reply(filteredRows(c, listing.rows, memberFields), 200, c.filterHeaders(listing));
}

/** How many lines are buffered for a slow reader before new ones are dropped. */
const MONITOR_LINES_MAX = 512;

async function monitor(c: Context): Promise<Reply> {
  const logs = await c.act(agentLog, null);
  const name = c.query.get("loglevel") || "INFO";
  const level = parseLogLevel(name);
  if (level === null) throw new OperationalError("invalid-request", `Unknown log level: ${name}`);
  const format = c.query.has("logjson") ? formatJson : formatText;
  return lineStream(c, agentLog, { type: "text/plain; charset=utf-8", linesMax: MONITOR_LINES_MAX }, (send) =>
    logs.follow(level, (event, wallMs) => send(() => format(event, wallMs))),
  );
}
