// Maps gateways to their services, based on the gateways' configuration entries:
// https://developer.hashicorp.com/consul/api-docs/catalog#list-services-for-gateway.
import { type Rights, toRead } from "../../../acl/rights.ts";
import { keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { itself } from "../../../endpoint/gateway-checks.ts";
import type { HealthServiceArgs } from "../../../endpoint/health.ts";
import { byDistance } from "../../../endpoint/filter-and-sort.ts";
import { seesInstance, seesService, visibleAmong } from "../../../endpoint/acl-filter.ts";
import { type Shown, shownRows, wideQuery } from "../../../endpoint/wide-reads.ts";
import { type InstanceHealth, joined, type StoreRead } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { linkTerm } from "../../../state/tables/config.ts";
import { sorted, type Work } from "../../../util/interruptible-work.ts";
import { mergedHealth } from "./central-config.ts";
import { type GatewayLink, GatewayLinks } from "./gateway-links.ts";

type ShownLink = { Service: { Name: string } } & Record<string, unknown>;

/** A gateway's services in the API's format, sorted by name and port. */
export const catalogGatewayServices: QueryEndpoint<string, readonly ShownLink[]> = {
  kind: "query",
  name: "catalog.gateway-services",
  gateway: { route: "/v1/catalog/gateway-services/*", subject: itself },
  needs: (gateway) => [toRead("service", gateway)],
  ...wideQuery<string, readonly ShownLink[]>({
    rows: (state, gateway) => GatewayLinks.rows(state, gateway),
    read(state, gateway, rights) {
      const links = GatewayLinks.read(state, gateway);
      const topics = [] as string[];
      const kinds = new Map<string, string | undefined>();
      for (const { kind, service } of links.value.gateways.flatMap(({ named }) => named))
        if (kind === "terminating-gateway") kinds.set(service, serviceKind(state, service, topics));
      return state.alsoOn({ ...links, value: shownLinks(links.value, kinds, rights) }, topics);
    },
  }),
  key: (gateway) => keyOf("catalog.gateway-services", gateway),
};

/** @param kinds the `ServiceKind` of each service that a terminating gateway names. */
function* shownLinks(
  links: GatewayLinks,
  kinds: ReadonlyMap<string, string | undefined>,
  rights: Rights,
): Work<Shown<ShownLink[]>> {
  const { value, isFiltered } = yield* shownRows(yield* links.each(), ({ service }) => seesService(rights, service));
  const rows: ShownLink[] = [];
  for (const link of yield* sorted(value, byServiceAndPort)) {
    const { kind, service, isFromWildcard, rewritesHost } = link;
    const ServiceKind = kind === "ingress-gateway" ? undefined : isFromWildcard ? "service" : kinds.get(service);
    rows.push({ ...linkShape(link), ServiceKind, AutoHostRewrite: rewritesHost || undefined });
    yield 1;
  }
  return { value: rows, isFiltered };
}

const byServiceAndPort = (a: GatewayLink, b: GatewayLink): number =>
  a.service === b.service ? a.port - b.port : a.service < b.service ? -1 : 1;

/**
 * Whether a terminating gateway leads to registered instances, or to the addresses in `service-defaults`.
 * @param topics receives what that depends on.
 */
function serviceKind(state: StateStore, service: string, topics: string[]): string | undefined {
  const registered = state.hasService(service);
  const defaults = state.configEntry("service-defaults", service);
  topics.push(...registered.topics, ...defaults.topics);
  if (registered.value) return "service";
  return defaults.value?.["Destination"] ? "destination" : undefined;
}

const linkShape = ({ gateway, service, kind, port, protocol, hosts, tls, isFromWildcard }: GatewayLink): ShownLink => ({
  Gateway: { Name: gateway },
  Service: { Name: service },
  GatewayKind: kind,
  ...(port === 0 ? {} : { Port: port }),
  ...(protocol === "" ? {} : { Protocol: protocol }),
  ...(hosts.length === 0 ? {} : { Hosts: hosts }),
  ...tls,
  ...(isFromWildcard ? { FromWildcard: true } : {}),
});

/** The names of the ingress gateways that offer a service, by name or through `*`. */
function ingressGateways(state: StateStore, service: string): StoreRead<string[]> {
  const listing = (...names: string[]): StoreRead<string[]> => {
    const read = state.configEntriesWith("ingress-gateway", ...names.map(linkTerm));
    return { ...read, value: read.value.map(({ Name }) => Name) };
  };
  const all = listing(service, "*");
  const wildcards = listing("*");
  if (wildcards.value.length === 0) return all;
  const own = state.serviceNodes(service);
  const isTypical = own.value.some(({ Service }) => Service.Kind === "" && Service.Service !== "consul");
  return joined(isTypical ? all.value : service === "*" ? [] : listing(service).value, all, own);
}

/** The instances of the ingress gateways that offer a service, with their checks. */
export const healthIngress: QueryEndpoint<HealthServiceArgs, readonly InstanceHealth[]> = {
  kind: "query",
  name: "health.ingress",
  gateway: { route: "/v1/health/ingress/*", subject: "service" },
  needs: ({ service }) => [toRead("service", service)],
  visible(rows, rights, args, state) {
    const whole = healthIngress.run(state, { ...args, tags: [], passing: false, nodeMeta: [], filter: "", near: "" });
    return visibleAmong(rows, whole.value, (row) => seesInstance(rights, row));
  },
  run(state, args) {
    const gateways = ingressGateways(state, args.service);
    const reads = gateways.value.map((service) => mergedHealth.run(state, { ...args, service, near: "" }));
    const instances = reads.flatMap(({ value }) => value);
    return joined(
      args.near === "" ? instances : byDistance(state, instances, args.near, (each) => each.Node.Node),
      gateways,
      ...reads,
    );
  },
  key: () => null,
};
