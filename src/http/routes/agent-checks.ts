// /v1/agent/check…: https://developer.hashicorp.com/consul/api-docs/agent/check. The agent's own checks.
import {
  localCheckDeregister,
  localCheckList,
  localCheckRegister,
  localCheckUpdate,
} from "../../agent/actions/checks.ts";
import { isCheckStatus } from "../../check/status-and-thresholds.ts";
import { decodeCheckDefinition } from "../../config/definitions/service-definition.ts";
import { checkFields } from "../../filter/record-fields.ts";
import { OperationalError } from "../../types/error.ts";
import type { CheckStatus } from "../../types/records.ts";
import { raw, string } from "../../util/decode-json.ts";
import { record } from "../body-decoders.ts";
import type { Context } from "../handler-context.ts";
import { filteredMap } from "./agent-filter.ts";
import { emptyReply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

/** Builds the pass, warn and fail routes, which differ only in the status they set. */
const push = (verb: string, status: CheckStatus): RouteRow => ({
  method: "PUT",
  path: `/v1/agent/check/${verb}/*`,
  tail: "check",
  params: ["note"],
  summary: `Renews a TTL check as ${status}`,
  handle: (c) => c.replyOf(localCheckUpdate, { id: c.tail, status, output: c.query.get("note") ?? "" }),
});

export const agentCheckRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/checks",
    params: ["filter"],
    summary: "Lists the agent's checks, by ID",
    handle: (c) => filteredMap(c, localCheckList, checkFields),
  },
  {
    method: "PUT",
    path: "/v1/agent/check/register",
    params: [],
    summary: "Registers a check with the agent",
    handle: register,
  },
  {
    method: "PUT",
    path: "/v1/agent/check/deregister/*",
    tail: "check",
    params: [],
    summary: "Removes a check from the agent",
    handle: (c) => c.replyOf(localCheckDeregister, c.tail),
  },
  push("pass", "passing"),
  push("warn", "warning"),
  push("fail", "critical"),
  {
    method: "PUT",
    path: "/v1/agent/check/update/*",
    tail: "check",
    params: ["if-notes"],
    summary: "Renews a TTL check with a status and an output",
    handle: update,
  },
];

async function register(c: Context): Promise<Reply> {
  const body = await c.json(raw, "Request decode failed", c.agent.config.limits.httpRequestBytesMax);
  const definition = await c.converted(() => decodeCheckDefinition(body, { source: "http" }));
  return c.replyOf(localCheckRegister, definition);
}

const updateBody = record({ Status: string, Output: string });

async function update(c: Context): Promise<Reply> {
  const { Status, Output } = await c.json(
    updateBody,
    "Request decode failed",
    c.agent.config.limits.httpRequestBytesMax,
  );
  if (!isCheckStatus(Status)) throw new OperationalError("invalid-request", `Invalid check status: '${Status}'`);
  const ifNotes = c.query.get("if-notes") ?? undefined;
  await c.act(localCheckUpdate, { id: c.tail, status: Status, output: Output, ifNotes });
  // Consul ignores `?if-notes`, so a header tells the client that it was honoured here.
  return emptyReply(ifNotes === undefined ? [] : ["X-Proconsul-If-Notes", "true"]);
}
