// Makes the gateway obey what the HTTP port obeys: `block_endpoints`, `allow_write_http_from` and the limits on sizes.
// A call names an endpoint, not a path, so it is treated as a request to the route that serves that endpoint.
import type { AgentConfig } from "../config/config-types.ts";
import type { GatewayGuard } from "../rpc/gateway-incoming.ts";
import type { AnyRequest } from "../rpc/request.ts";
import { OperationalError } from "../types/error.ts";
import { BLOCKED, isBlocked, mayWriteFrom, refuseBlocked, RESTRICTED } from "./access-guard.ts";
import { BODY_FACTOR, checkValueSize } from "./routes/txn.ts";

/** A call's arguments are not checked yet, so any field may hold anything. */
export type CallArgs = Partial<Record<string, unknown>>;

/**
 * The route that serves the endpoints whose names match: a path without `/v1/`, or a function that returns a whole one.
 * `*` stands for the name that the arguments give: they are that name, or `nameIn` finds it. Each family of endpoints
 * has one field for it, because taking any field would let a caller add a harmless one.
 */
export type GatewayRoute = readonly [
  name: RegExp,
  path: string | ((args: CallArgs) => string),
  nameIn?: (args: CallArgs, endpoint: string) => unknown,
];

/** What a feature adds to the guard. */
export interface GuardedFeature {
  readonly gatewayRoutes?: readonly GatewayRoute[];
  /** Checks a call against `block_endpoints` once more. `route` may end in `*`. @throws OperationalError */
  checkAtGateway?(config: AgentConfig, request: AnyRequest, route: string, path: string): void;
}

/** The first row that matches applies. Endpoints that only agents use among themselves have none. */
const ROUTES: readonly GatewayRoute[] = [
  [/^kv\..*/, "kv/*", (args, name) => args[/^kv\.(?:put|put-expiring|delete|since)$/.test(name) ? "key" : "prefix"]],
  [/^txn\..*/, "txn"],
  [
    /^catalog\.node(-record|-by-address)?$/,
    "catalog/node/*",
    ({ node }, name) => (name === "catalog.node" ? node : null),
  ],
  [
    /^catalog\.service(-by-address)?$/,
    "catalog/service/*",
    ({ service }, name) => (name === "catalog.service" ? service : null),
  ],
  [/^(health)\.(.*)/, "$1/$2/*", (args, name) => args[/\.(?:node|checks|state)$/.test(name) ? "of" : "service"]],
  [/^session\.(destroy|renew|info|node)$/, "session/$1/*"],
  [/^coordinate\.node$/, "coordinate/node/*"],
  [/^query\.(create|list)$/, "query"],
  [/^query\..*/, "query/*"],
  [/^acl\.policy-list$/, "acl/policies"],
  [/^acl\.(page|digests)$/, "acl/tokens"],
  [/^acl\.(.*)-list$/, "acl/$1s"],
  [/^acl\.token-self$/, "acl/token/self"],
  [/^acl\.token-create$/, "acl/token"],
  [/^acl\.(.*)-set$/, "acl/$1"],
  [/^acl\.(.*)-(get|delete|update|clone|rules)$/, "acl/$1/*"],
  [/^acl\.authorize$/, "internal/acl/authorize"],
  [/^operator\.raft-remove-peer$/, "operator/raft/peer"],
  [/^operator\.autopilot-(?:set|allow)$/, "operator/autopilot/configuration"],
  [/^operator\.(raft|autopilot)-(.*)/, "operator/$1/$2"],
  [/^federation\.(seize|step-down)$/, "operator/primary"],
  [/^primary\.follow.*/, "operator/primary/follow"],
  [/^keyring\.lan-pool$/, "operator/keyring"],
  [/^snapshot\..*/, "snapshot"],
  [/^event\.fire$/, "event/fire/*"],
  [/^node\.maintenance$/, "agent/maintenance"],
  [/^(acl(?!\.resolve)|catalog|coordinate|operator|session)\.(.*)/, "$1/$2"],
];

/** Commands that change nothing, or only what the datacenters know about each other. */
const READING = /^(?:operator\..*(?:configuration|health)|federation\.(?:status|identify)|acl\.replication)$/;

/** The route of a call and the name that it gives, or null. The core's rows are wider, so they come last. */
export function routeOf(
  features: readonly GuardedFeature[],
  endpoint: string,
  args: CallArgs = {},
): { route: string; name: unknown } | null {
  const row = [...features.flatMap(({ gatewayRoutes = [] }) => gatewayRoutes), ...ROUTES].find(([pattern]) =>
    pattern.test(endpoint),
  );
  if (row === undefined) return null;
  const [pattern, path, nameIn] = row;
  return {
    route: typeof path === "string" ? `/v1/${endpoint.replace(pattern, path)}` : path(args),
    name: nameIn?.(args, endpoint),
  };
}

/** Builds the checks of an agent's gateway. */
export function gatewayGuard(config: AgentConfig, features: readonly GuardedFeature[]): GatewayGuard {
  const { blockEndpoints, allowWriteHttpFrom } = config.httpConfig;
  return {
    mayWrite: (address) => mayWriteFrom(allowWriteHttpFrom, address),
    check(request, mayWrite) {
      const args: CallArgs = Object(request.args);
      if (blockEndpoints.length > 0) checkPath(config, features, request, args);
      if (!mayWrite && isWrite(request, args)) throw new OperationalError("permission-denied", RESTRICTED);
      checkSizes(config, request.endpoint.name, args);
    },
  };
}

function isWrite({ endpoint }: AnyRequest, { operation }: CallArgs): boolean {
  if (endpoint.kind !== "action") return endpoint.kind === "command" && !READING.test(endpoint.name);
  return endpoint.isWrite || (endpoint.name === "keyring.lan-pool" && operation !== "list");
}

function checkPath(
  config: AgentConfig,
  features: readonly GuardedFeature[],
  request: AnyRequest,
  args: CallArgs,
): void {
  const found = routeOf(features, request.endpoint.name, args);
  if (found === null) return;
  const { route } = found;
  const name = typeof request.args === "string" ? request.args : found.name;
  const stem = route.replace(/\*$/, "").replace(/\/service\/$/, args["connect"] ? "/connect/" : "$&");
  const isNamed = route.endsWith("*") && typeof name === "string";
  const path = isNamed ? stem + name : stem;
  const { blockEndpoints } = config.httpConfig;
  if (isBlocked(blockEndpoints, path)) throw new OperationalError("permission-denied", BLOCKED);
  // Without a name, the call may be for anything below the route.
  if (route.endsWith("*") && !isNamed) refuseBlocked(blockEndpoints, path, true);
  for (const feature of features) feature.checkAtGateway?.(config, request, route, path);
}

function checkSizes({ kvMaxValueBytes, txnMaxRequestBytes }: AgentConfig, endpoint: string, args: CallArgs): void {
  if (endpoint !== "kv.put" && endpoint !== "kv.put-expiring" && endpoint !== "txn.apply") return;
  let bytes = 0;
  for (const write of endpoint === "txn.apply" && Array.isArray(args) ? args : [args]) {
    const { key, value }: CallArgs = Object(write);
    if (!(value instanceof Uint8Array)) continue;
    checkValueSize(String(key), value, kvMaxValueBytes);
    bytes += value.length;
  }
  const max = Math.max(kvMaxValueBytes, txnMaxRequestBytes) * BODY_FACTOR;
  if (bytes > max)
    throw new OperationalError("payload-too-large", `Transaction is too large (${bytes} > ${max} bytes)`);
}
