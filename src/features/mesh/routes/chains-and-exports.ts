// /v1/discovery-chain and /v1/exported-services, which are computed from configuration entries, and virtual IPs:
// https://developer.hashicorp.com/consul/api-docs/discovery-chain
import { record, tenancy } from "../../../http/body-decoders.ts";
import type { Context } from "../../../http/handler-context.ts";
import { asIsInParts } from "../../../http/large-value.ts";
import type { Reply } from "../../../http/reply.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import type { Answer, QueryOptions } from "../../../rpc/answer.ts";
import { newRequest, READ_STALE } from "../../../rpc/request.ts";
import { list, string } from "../../../util/decode-json.ts";
import { caFirstTrustDomain } from "../../ca/actions.ts";
import { caRoots } from "../../ca/endpoints.ts";
import { virtualIpEnsure } from "../actions/virtual-ips.ts";
import type { ChainOverrides } from "../config-entry/chain-compiler.ts";
import { meshGatewayMode } from "../config-entry/field-rules.ts";
import { durationText, type EntryField, lowerText, struct, unknownKey } from "../config-entry/field-types.ts";
import { discoveryChain } from "../endpoints/chains-and-exports.ts";
import { exportedServiceList } from "../endpoints/exported-services.ts";
import { virtualIpSet } from "../endpoints/virtual-ip.ts";
import { withMesh } from "./settings.ts";

/** The most failover targets under `?bounded`. The web UI sends that, because it reads chains without being asked. */
const FAILOVERS_MAX = 5000;

const CHAIN = { path: "/v1/discovery-chain/*", tail: "service", params: ["compile-dc", "bounded", ...READ_PARAMS] };

/** The routes of discovery chains, exported services and virtual IPs. */
export const meshDataRoutes: readonly RouteRow[] = [
  { ...CHAIN, method: "GET", summary: "Compiles a service's discovery chain", handle: withMesh((c) => chain(c, {})) },
  {
    ...CHAIN,
    method: "POST",
    summary: "Compiles a service's discovery chain with overrides",
    handle: withMesh(async (c) => chain(c, await c.json(overridesOf, "Request decoding failed"))),
  },
  {
    method: "GET",
    path: "/v1/exported-services",
    params: ["filter", ...READ_PARAMS],
    summary: "Lists the services that the exported-services entry names",
    handle: (c) => c.read(exportedServiceList, c.query.get("filter") ?? "", asIsInParts(c.pretty)),
  },
  {
    method: "PUT",
    path: "/v1/internal/service-virtual-ip",
    params: [],
    summary: "Replaces the manual virtual IPs of a service",
    handle: withMesh(setVirtualIps),
  },
];

const virtualIpBody = record({ Service: string, ManualVIPs: list(string) }, tenancy);

async function setVirtualIps(c: Context): Promise<Reply> {
  const { Service: service, ManualVIPs: addresses } = await c.json(virtualIpBody);
  let outcome = await c.command(virtualIpSet, { service, addresses });
  if (!outcome.isFound) {
    // This may be the first use of virtual IPs.
    await c.act(virtualIpEnsure, service);
    outcome = await c.command(virtualIpSet, { service, addresses });
  }
  const UnassignedFrom = outcome.takenFrom.map((Name) => ({ ServiceName: { Name }, Peer: "" }));
  return c.reply({ Found: outcome.isFound, UnassignedFrom });
}

/** The body of a request for a discovery chain. */
export const overrideFields: EntryField = struct({
  OverrideProtocol: lowerText,
  OverrideConnectTimeout: durationText,
  OverrideMeshGateway: struct({ Mode: meshGatewayMode }),
});

function overridesOf(body: unknown): ChainOverrides {
  const unknown: string[] = [];
  const overrides = overrideFields.read(body, "", unknown);
  const faults = unknown.map(unknownKey);
  overrideFields.check(overrides, "", faults);
  if (faults.length > 0) throw new Error(faults.join("; "));
  return overrides as ChainOverrides;
}

async function chain(c: Context, overrides: ChainOverrides): Promise<Reply> {
  const service = c.requireTail("Missing chain name");
  const datacenter = c.query.get("compile-dc") || c.datacenter || c.agent.datacenter;
  const bound = c.query.has("bounded") && { failoversMax: FAILOVERS_MAX };
  let domain = await trustDomainOf(c);
  const ask = async (read: QueryOptions): Promise<Answer<object>> => {
    const trustDomain = domain.name;
    const request = { service, datacenter, trustDomain, overrides, ...bound };
    const answer = await c.ask(discoveryChain, request, { ...read, takesRest: true });
    // A restore may have brought another CA while the read waited. A server would also cache that reply.
    if (read.index > 0 || c.agent.config.server) domain = await trustDomainOf(c);
    return domain.name === trustDomain ? answer : ask({ ...read, index: 0 });
  };
  const reply = await c.readFrom(ask, asIsInParts(c.pretty));
  if (!domain.isFixed) c.kept = null;
  return reply;
}

/** The trust domain. Until there is a CA it is not fixed, because the CA may be created with another one. */
async function trustDomainOf(c: Context): Promise<{ name: string; isFixed: boolean }> {
  const roots = await c.agent.route.query(newRequest(caRoots, null, c, READ_STALE));
  const { TrustDomain } = roots.shared.read.value;
  return { name: TrustDomain || (await c.act(caFirstTrustDomain, null)), isFixed: TrustDomain !== "" };
}
