// /v1/internal/ui: the undocumented API that Consul's web UI and tools use.
import type { Context } from "../../../http/handler-context.ts";
import { type Encoding, jsonEncoding, shapeEncoding } from "../../../http/json-encoding.ts";
import { isHuge } from "../../../http/large-value.ts";
import type { Reply } from "../../../http/reply.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { OperationalError } from "../../../types/error.ts";
import { stringifyJson } from "../../../util/json.ts";
import type { GatewayLink } from "../../mesh/endpoints/gateway-links.ts";
import { meshSettingsOf } from "../../mesh/routes/settings.ts";
import {
  type CatalogOverview,
  type ListedService,
  type NodeInfo,
  nodeInfoShape,
  uiCatalogOverview,
  uiNode,
  uiNodes,
  uiServices,
} from "../endpoints/catalog.ts";
import { summaryShape } from "../endpoints/service-summary.ts";
import {
  type GatewayServices,
  type ServiceTopology,
  type TopologyService,
  uiGatewayIntentions,
  uiGatewayServices,
  uiServiceTopology,
  withDefaultIntention,
} from "../endpoints/topology.ts";

/** The routes that follow Consul's. */
export const consulUiRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/internal/ui/nodes",
    params: ["filter", ...READ_PARAMS],
    summary: "Lists nodes with their services and checks",
    handle: (c) => c.read(uiNodes, filterOf(c), nodes(c.pretty)),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/node/*",
    tail: "node",
    params: ["peer", ...READ_PARAMS],
    summary: "Reads a node with its services and checks",
    handle: (c) => c.read(uiNode, c.requireTail("Missing node name"), unlessPeer(c, node(c.pretty), null)),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/services",
    params: ["filter", "peer", ...READ_PARAMS],
    summary: "Lists services with counts of their checks",
    handle: (c) => c.read(uiServices, filterOf(c), unlessPeer(c, services(c.pretty), [])),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/catalog-overview",
    params: READ_PARAMS,
    summary: "Counts nodes, instances and checks by their health",
    handle: overview,
  },
  {
    method: "GET",
    path: "/v1/internal/ui/exported-services",
    params: ["peer"],
    summary: "Lists the services exported to a peer (always empty: peering is not supported)",
    handle(c) {
      if (!c.query.get("peer")) throw new OperationalError("refused", "must provide PeerName");
      return c.reply([]);
    },
  },
  {
    method: "GET",
    path: "/v1/internal/ui/gateway-services-nodes/*",
    tail: "gateway",
    params: READ_PARAMS,
    summary: "Lists the services of a gateway",
    handle: (c) => c.read(uiGatewayServices, c.requireTail("Missing gateway name"), gatewayServices(c)),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/gateway-intentions/*",
    tail: "gateway",
    params: READ_PARAMS,
    summary: "Lists the intentions for a gateway's services",
    handle: (c) => c.readJson(uiGatewayIntentions, c.requireTail("Missing gateway name")),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/service-topology/*",
    tail: "service",
    params: ["kind", ...READ_PARAMS],
    summary: "Lists a service's upstreams and downstreams",
    handle: serviceTopology,
  },
];

/** There are no peers, so a request for a peer's data gets `nothing`. */
const unlessPeer = <R>(c: Context, encoding: Encoding<R>, nothing: R): Encoding<R> =>
  c.query.get("peer") ? { form: "peer", encode: (_value, headers) => encoding.encode(nothing, headers) } : encoding;

const filterOf = (c: Context): string => c.query.get("filter") ?? "";

const nodes = shapeEncoding<readonly NodeInfo[]>("ui-nodes", (list, shaped) =>
  list.map((info) => nodeInfoShape(info, shaped)),
);
const node = shapeEncoding<NodeInfo | null>(
  "ui-node",
  (info, shaped) => nodeInfoShape(info as NodeInfo, shaped),
  (info) => info === null,
);
const services = shapeEncoding<readonly ListedService[]>("ui-services", (list) => list.map(summaryShape));

async function overview(c: Context): Promise<Reply> {
  const answer = await c.ask(uiCatalogOverview, null);
  const value: CatalogOverview = answer.shared.read.value;
  return c.reply(value);
}

async function serviceTopology(c: Context): Promise<Reply> {
  const service = c.requireTail("Missing service name");
  const kind = c.query.get("kind");
  if (kind === null) throw new OperationalError("invalid-request", "Missing service kind");
  if (kind !== "" && kind !== "ingress-gateway")
    throw new OperationalError("invalid-request", `Unsupported service kind ${JSON.stringify(kind)}`);
  const { defaultAllow } = await meshSettingsOf(c);
  return c.read(uiServiceTopology, service, topology(defaultAllow)(c.pretty));
}

function topology(defaultAllow: boolean): (pretty: boolean) => Encoding<ServiceTopology> {
  const shape = (service: TopologyService): unknown => summaryShape(withDefaultIntention(service, defaultAllow));
  return jsonEncoding(`topology:${defaultAllow}`, (value, pretty) =>
    stringifyJson(
      { ...value, Upstreams: value.Upstreams.map(shape), Downstreams: value.Downstreams.map(shape) },
      pretty,
    ),
  );
}

/** Encodes a gateway's services, adding their ingress addresses. */
function gatewayServices(c: Context): Encoding<GatewayServices> {
  const { config, datacenter } = c.agent;
  const domains = [config.domain, config.altDomain].filter((domain) => domain !== "");
  const addressesOf = ({ service, hosts, port }: GatewayLink): string[] => {
    const names =
      hosts.length > 0
        ? hosts
        : domains.map((domain) => `${service}.ingress.${datacenter}.${domain.replace(/\.$/, "")}.`);
    return names.map((name) => `${name}:${port}`);
  };
  const encoding = shapeEncoding<GatewayServices>("gateway-services", ({ links, services: list }, shaped) => {
    const listeners = new Map(list.map(({ Name }) => [Name, [] as GatewayLink[]]));
    for (const link of links) if (link.port > 0) listeners.get(link.service)?.push(link);
    return list.map((row) =>
      shaped(row, (summary) => {
        const Addresses = listeners.get(summary.Name)!.flatMap(addressesOf);
        return summaryShape(
          Addresses.length === 0 ? summary : { ...summary, GatewayConfig: { ...summary.GatewayConfig, Addresses } },
        );
      }),
    );
  });
  return { ...encoding(c.pretty), isHuge };
}
