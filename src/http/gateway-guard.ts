// Makes the gateway obey what the HTTP port obeys: `block_endpoints`, `allow_write_http_from` and the limits on sizes.
// A call names an endpoint, not a path, so it is treated as a request to the route that serves that endpoint.
import type { AgentConfig } from "../config/config-types.ts";
import { AREAS, blockedHistories, blockedPaths, refuseBlocked } from "../features/history/routes/selection.ts";
import type { GatewayGuard } from "../rpc/gateway-door.ts";
import type { AnyRequest } from "../rpc/request.ts";
import { OperationalError } from "../types/error.ts";
import { BLOCKED, isBlocked, mayWriteFrom, RESTRICTED } from "./guard.ts";
import { BODY_FACTOR, checkValueSize } from "./txn.ts";

/**
 * The route of each endpoint, without `/v1/`. The first pattern that matches its name applies. `*` stands for the name
 * that the arguments give. Endpoints that only agents use among themselves have none.
 */
const ROUTES: readonly (readonly [name: RegExp, path: string])[] = [
  [/^kv\..*/, "kv/*"],
  [/^txn\..*/, "txn"],
  [/^catalog\.node(-record|-by-address)?$/, "catalog/node/*"],
  [/^catalog\.service(-by-address)?$/, "catalog/service/*"],
  [/^catalog\.(gateway-services)$/, "catalog/$1/*"],
  [/^(health)\.(.*)/, "$1/$2/*"],
  [/^session\.(destroy|renew|info|node)$/, "session/$1/*"],
  [/^session\.(expiry)$/, "internal/ui/session-$1"],
  [/^coordinate\.node$/, "coordinate/node/*"],
  [/^config-entry\.set$/, "config"],
  [/^config-entry\..*/, "config/*"],
  [/^query\.(create|list)$/, "query"],
  [/^query\..*/, "query/*"],
  [/^intention\.authorize$/, "agent/connect/authorize"],
  [/^intention\.(match|check)$/, "connect/intentions/$1"],
  [/^intention\.list$/, "connect/intentions"],
  [/^intention\..*/, "connect/intentions/exact"],
  [/^mesh\.discovery-chain$/, "discovery-chain/*"],
  [/^mesh\.(exported-services|imported-services|peerings)$/, "$1"],
  [/^ca\.roots$/, "connect/ca/roots"],
  [/^ca\.config-.*/, "connect/ca/configuration"],
  [/^ca\.sign$/, "agent/connect/ca/leaf/*"],
  [/^acl\.policy-list$/, "acl/policies"],
  [/^acl\.(page|digests)$/, "acl/tokens"],
  [/^acl\.(.*)-list$/, "acl/$1s"],
  [/^acl\.token-self$/, "acl/token/self"],
  [/^acl\.token-create$/, "acl/token"],
  [/^acl\.(.*)-set$/, "acl/$1"],
  [/^acl\.(.*)-(get|delete|update|clone|rules)$/, "acl/$1/*"],
  [/^acl\.authorize$/, "internal/acl/authorize"],
  [/^ui\.gateway-services$/, "internal/ui/gateway-services-nodes/*"],
  [/^ui\.(node|gateway-intentions|service-topology)$/, "internal/ui/$1/*"],
  [/^ui\.(.*)/, "internal/ui/$1"],
  [/^virtual-ip\.set$/, "internal/service-virtual-ip"],
  [/^operator\.raft-remove-peer$/, "operator/raft/peer"],
  [/^operator\.autopilot-(?:set|allow)$/, "operator/autopilot/configuration"],
  [/^operator\.(raft|autopilot)-(.*)/, "operator/$1/$2"],
  [/^federation\.(seize|step-down)$/, "operator/primary"],
  [/^(backup|keyring|migration)\.(status|lan-pool|step)$/, "operator/$1"],
  [/^snapshot\..*/, "snapshot"],
  [/^event\.fire$/, "event/fire/*"],
  [/^node\.maintenance$/, "agent/maintenance"],
  [/^history\.undo-restore$/, "history/undo/restore"],
  [/^history\.undo$/, "history/undo/kv/*"],
  [/^history\.(forget|kept-keys)$/, "history/kv/*"],
  [/^history\.read$/, "history"],
  [/^journal\..*/, "watch/changes"],
  [/^(acl(?!\.resolve)|catalog|coordinate|operator|session)\.(.*)/, "$1/$2"],
];

/** Commands that change nothing, or only what the datacenters know about each other. */
const READING = /^(?:operator\..*(?:configuration|health)|federation\.(?:status|identify)|acl\.replication)$/;

/** A call's arguments are not checked yet, so any field may hold anything. */
type Args = Partial<Record<string, unknown>>;

/** The route of an endpoint, or null. */
export function routeOf(name: string): string | null {
  const row = ROUTES.find(([pattern]) => pattern.test(name));
  return row === undefined ? null : `/v1/${name.replace(...row)}`;
}

/** Builds the checks of an agent's gateway. */
export function gatewayGuard(config: AgentConfig): GatewayGuard {
  const { blockEndpoints, allowWriteHttpFrom } = config.httpConfig;
  return {
    mayWrite: (address) => mayWriteFrom(allowWriteHttpFrom, address),
    check(request, mayWrite) {
      const args: Args = Object(request.args);
      if (blockEndpoints.length > 0) checkPath(config, request, args);
      if (!mayWrite && isWrite(request, args)) throw new OperationalError("permission-denied", RESTRICTED);
      checkSizes(config, request.endpoint.name, args);
    },
  };
}

function isWrite({ endpoint }: AnyRequest, { operation }: Args): boolean {
  if (endpoint.kind !== "action") return endpoint.kind === "command" && !READING.test(endpoint.name);
  return endpoint.isWrite || (endpoint.name === "keyring.lan-pool" && operation !== "list");
}

function checkPath(config: AgentConfig, request: AnyRequest, args: Args): void {
  const { endpoint, read } = request;
  // A migration relays whole HTTP requests.
  const route = /^migration\.(?:read|write)$/.test(endpoint.name) ? relayedPath(args) : routeOf(endpoint.name);
  if (route === null) return;
  const name = typeof request.args === "string" ? request.args : nameIn(endpoint.name, args);
  const stem = route.replace(/\*$/, "").replace(/\/service\/$/, args["connect"] ? "/connect/" : "$&");
  const isNamed = route.endsWith("*") && typeof name === "string";
  const path = isNamed ? stem + name : stem;
  const { blockEndpoints } = config.httpConfig;
  if (isBlocked(blockEndpoints, path)) throw new OperationalError("permission-denied", BLOCKED);
  // Without a name, the call may be for anything below the route.
  if (route.endsWith("*") && !isNamed) refuseBlocked(blockEndpoints, path, true);
  const asked = { agent: { config } };
  if (read.at !== undefined) refuseBlocked(blockedHistories(asked), path === "/v1/txn" ? "/v1/" : path, true);
  if (!/^(?:history|journal)\./.test(endpoint.name)) return;
  // The HTTP port leaves the blocked rows out. Here the rows pass unseen, so a call that may touch one is refused.
  const isOfKeys = endpoint.name === "history.read" && args["of"] === "kv";
  const areas = isOfKeys
    ? [AREAS.kv + String(args["name"])]
    : route.includes("/kv/")
      ? [AREAS.kv]
      : Object.values(AREAS);
  for (const area of areas) refuseBlocked(blockedPaths(asked), area, true);
}

/** Each family of endpoints has one field for it. Taking any field would let a caller add a harmless one. */
function nameIn(endpoint: string, args: Args): unknown {
  if (/^kv\.(?:put|delete|since)$/.test(endpoint)) return args["key"];
  if (endpoint.startsWith("kv.")) return args["prefix"];
  if (/^health\.(?:node|checks|state)$/.test(endpoint)) return args["of"];
  if (/^(?:health\.|catalog\.service$|mesh\.)/.test(endpoint)) return args["service"];
  if (endpoint === "config-entry.list") return args["kind"] || null;
  if (endpoint.startsWith("config-entry.")) return `${String(args["kind"])}/${String(args["name"])}`;
  return endpoint === "catalog.node" ? args["node"] : null;
}

function relayedPath({ target }: Args): string {
  try {
    return decodeURIComponent(String(target).split("?")[0]!);
  } catch {
    return "/*";
  }
}

function checkSizes({ kvMaxValueBytes, txnMaxRequestBytes }: AgentConfig, endpoint: string, args: Args): void {
  if (endpoint !== "kv.put" && endpoint !== "txn.apply") return;
  let bytes = 0;
  for (const write of endpoint === "txn.apply" && Array.isArray(args) ? args : [args]) {
    const { key, value }: Args = Object(write);
    if (!(value instanceof Uint8Array)) continue;
    checkValueSize(String(key), value, kvMaxValueBytes);
    bytes += value.length;
  }
  const max = Math.max(kvMaxValueBytes, txnMaxRequestBytes) * BODY_FACTOR;
  if (bytes > max)
    throw new OperationalError("payload-too-large", `Transaction is too large (${bytes} > ${max} bytes)`);
}
