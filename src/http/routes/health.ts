// /v1/health: https://developer.hashicorp.com/consul/api-docs/health.
import {
  type ChecksArgs,
  healthChecks,
  healthNode,
  healthService,
  type HealthServiceArgs,
  healthShape,
  healthState,
} from "../../endpoint/health.ts";
import type { InstanceHealth } from "../../state/reads/results.ts";
import { OperationalError } from "../../types/error.ts";
import type { HealthCheck } from "../../types/records.ts";
import { stringifyWithoutBytes } from "../../util/json.ts";
import type { Context } from "../handler-context.ts";
import { jsonEncoding } from "../json-encoding.ts";
import { merging, narrowingOf, serviceArgs } from "../filter-params.ts";
import type { Reply } from "../reply.ts";
import { LIST_PARAMS, type RouteRow } from "../route-table.ts";
import { instancesSeenFrom, withWanAddresses } from "../wan-addresses.ts";

/** The parameters of a service's health. */
export const SERVICE_PARAMS: readonly string[] = ["tag", "passing", "peer", "merge-central-config", ...LIST_PARAMS];

export const healthRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/health/node/*",
    tail: "node",
    params: LIST_PARAMS,
    summary: "Lists the checks of a node and its services",
    handle: (c) => c.readJson(healthNode, checksArgs(c, "Missing node name"), HEALTH),
  },
  {
    method: "GET",
    path: "/v1/health/checks/*",
    tail: "service",
    params: LIST_PARAMS,
    summary: "Lists the checks of a service's instances",
    handle: (c) => c.readJson(healthChecks, checksArgs(c, "Missing service name"), HEALTH),
  },
  {
    method: "GET",
    path: "/v1/health/service/*",
    tail: "service",
    params: SERVICE_PARAMS,
    summary: "Lists the instances of a service with their checks",
    handle: (c) => healthReply(c, false),
  },
  {
    method: "GET",
    path: "/v1/health/connect/*",
    tail: "service",
    params: SERVICE_PARAMS,
    summary: "Lists the mesh-capable instances of a service, with their checks",
    handle: (c) => healthReply(c, true),
  },
  {
    method: "GET",
    path: "/v1/health/state/*",
    tail: "state",
    params: LIST_PARAMS,
    summary: "Lists the checks in a state",
    handle: (c) => {
      const args = checksArgs(c, "Missing check state");
      return c.read(healthState, { ...args, of: args.of.toLowerCase() }, checks(c.pretty), HEALTH);
    },
  },
];

const HEALTH = { effectiveConsistency: true };

function checksArgs(c: Context, missing: string): ChecksArgs {
  return { of: c.requireTail(missing), ...narrowingOf(c) };
}

/** Parses the arguments of a service health request. */
export function healthArgs(c: Context, connect: boolean): HealthServiceArgs {
  if (c.query.text !== "") refuseSamenessGroup(c);
  return { ...serviceArgs(c, connect), passing: passingOf(c) };
}

function refuseSamenessGroup({ query }: Context): void {
  if (!query.get("sg") && !query.get("sameness-group")) return;
  if (query.get("peer"))
    throw new OperationalError("invalid-request", "peer-name and sameness-group are mutually exclusive");
  throw new OperationalError("refused", "sameness groups are a Consul Enterprise feature");
}

/** Replies with instances and their checks. */
export function healthReply(
  c: Context,
  connect: boolean,
  of: typeof healthService = healthService,
): Reply | Promise<Reply> {
  const args = healthArgs(c, connect);
  return c.read(merging(c, of, args), args, withWanAddresses(c, rows(c.pretty), instancesSeenFrom), HEALTH);
}

/** `?passing` takes either no value or a boolean in Go's syntax. */
function passingOf(c: Context): boolean {
  const passing = c.query.text === "" ? null : c.query.get("passing");
  if (passing === null) return false;
  if (passing === "" || /^(1|t|T|true|TRUE|True)$/.test(passing)) return true;
  if (/^(0|f|F|false|FALSE|False)$/.test(passing)) return false;
  throw new OperationalError("invalid-request", "Invalid value for ?passing");
}

const checks = jsonEncoding<readonly HealthCheck[]>("checks", stringifyWithoutBytes);

const rows = jsonEncoding<readonly InstanceHealth[]>("health", (value, pretty) =>
  stringifyWithoutBytes(value.map(healthShape), pretty),
);
