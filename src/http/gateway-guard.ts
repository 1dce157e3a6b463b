// A datacenter gateway takes calls from other datacenters, which do not pass through the HTTP API and its checks. This
// makes it obey the same settings: `block_endpoints`, `allow_write_http_from` and the limits on sizes. A call names an
// endpoint, not a path, so it is treated as a request to the route that the endpoint declares.
import type { AgentConfig } from "../config/config-types.ts";
import type { ActionChecks, CallArgs, GatewayRoute } from "../endpoint/gateway-checks.ts";
import type { GatewayGuard } from "../rpc/wire/gateway-incoming.ts";
import type { AnyEndpoint, AnyRequest } from "../rpc/request.ts";
import { bodyTooLarge, OperationalError } from "../types/error.ts";
import { BLOCKED, isBlocked, mayWriteFrom, refuseBlocked, RESTRICTED } from "./access-guard.ts";
import { BODY_BYTES_MAX, isLargerThan } from "./body-limits.ts";
import { BODY_FACTOR, checkValueSize } from "./routes/txn.ts";

/** What a feature adds to the guard. */
export interface GuardedFeature {
  /** Checks a call against `block_endpoints` once more. @throws OperationalError */
  checkAtGateway?(config: AgentConfig, request: AnyRequest, path: string): void;
}

type Checks = GatewayRoute & Partial<ActionChecks> & { readonly isWrite?: boolean };

/** The default of `max_header_bytes`. A call also carries its URL, and the defaults that its route added. */
const HEAD_BYTES = 1024 * 1024;

const checksOf = (endpoint: AnyEndpoint): Checks => endpoint.gateway;

/** The route of a call, which may end in `*`. Null if it has none. */
export function routeOf(endpoint: AnyEndpoint, args: unknown): string | null {
  const { route } = checksOf(endpoint);
  return typeof route === "function" ? route(Object(args)) : route;
}

/** Builds the checks of an agent's gateway. */
export function gatewayGuard(config: AgentConfig, features: readonly GuardedFeature[]): GatewayGuard {
  const { blockEndpoints, allowWriteHttpFrom } = config.httpConfig;
  return {
    mayWrite: (address) => mayWriteFrom(allowWriteHttpFrom, address),
    check(request, mayWrite) {
      if (blockEndpoints.length > 0) checkPath(config, features, request);
      if (!mayWrite && isWrite(request)) throw new OperationalError("permission-denied", RESTRICTED);
      const { values } = checksOf(request.endpoint);
      if (values) checkSizes(config, values(request.args));
      if (isWrite(request)) checkWhole(config, request);
    },
  };
}

function isWrite({ endpoint, args }: AnyRequest): boolean {
  const checks = checksOf(endpoint);
  if (endpoint.kind !== "action") return endpoint.kind === "command" && checks.isWrite !== false;
  return endpoint.isWrite || checks.writesIf?.(Object(args)) === true;
}

function checkPath(config: AgentConfig, features: readonly GuardedFeature[], request: AnyRequest): void {
  const { endpoint, args } = request;
  const { blockEndpoints } = config.httpConfig;
  const { subject, alsoBlockedBy } = checksOf(endpoint);
  if (alsoBlockedBy !== undefined) refuseBlocked(blockEndpoints, alsoBlockedBy, false);
  const route = routeOf(endpoint, args);
  if (route === null) return;
  const name: unknown = typeof subject === "string" ? Object(args)[subject] : subject?.(args);
  const stem = route.replace(/\*$/, "");
  const isNamed = route.endsWith("*") && typeof name === "string";
  const path = isNamed ? stem + name : stem;
  if (isBlocked(blockEndpoints, path)) throw new OperationalError("permission-denied", BLOCKED);
  // Without a name, the call may be for anything below the route.
  if (route.endsWith("*") && !isNamed) refuseBlocked(blockEndpoints, path, true);
  for (const feature of features) feature.checkAtGateway?.(config, request, path);
}

function checkSizes(config: AgentConfig, writes: readonly unknown[]): void {
  let bytes = 0;
  for (const write of writes) {
    const { key, value }: CallArgs = Object(write);
    if (!(value instanceof Uint8Array)) continue;
    checkValueSize(String(key), value, config.kvMaxValueBytes);
    bytes += value.length;
  }
  const max = txnBytesMax(config);
  if (bytes > max)
    throw new OperationalError("payload-too-large", `Transaction is too large (${bytes} > ${max} bytes)`);
}

/** The most bytes that the values in one call may have together. */
const txnBytesMax = ({ kvMaxValueBytes, txnMaxRequestBytes }: AgentConfig): number =>
  Math.max(kvMaxValueBytes, txnMaxRequestBytes) * BODY_FACTOR;

/** Refuses a write that no request to its route could have held. */
function checkWhole(config: AgentConfig, { endpoint, args }: AnyRequest): void {
  const { route, values, bytesMax = values ? txnBytesMax(config) : BODY_BYTES_MAX } = checksOf(endpoint);
  if (route !== null && isLargerThan(args, bytesMax + Math.max(HEAD_BYTES, config.httpConfig.headerBytesMax)))
    throw bodyTooLarge(bytesMax);
}
