// Maps gateways to their services, based on the gateways' configuration entries:
// https://developer.hashicorp.com/consul/api-docs/catalog#list-services-for-gateway.
import { toRead } from "../../../acl/rights.ts";
import { keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { HealthServiceArgs } from "../../../endpoint/health.ts";
import { byDistance } from "../../../endpoint/filter-and-sort.ts";
import { keep, seesInstance, seesService, visibleAmong } from "../../../endpoint/acl-filter.ts";
import { type InstanceHealth, joined, type Read } from "../../../state/read-results.ts";
import type { StateStore } from "../../../state/store.ts";
import { linkTerm } from "../../../state/tables/config.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import { mergedHealth } from "./central-config.ts";

/** A service that a gateway's configuration entry lists, by name or through `*`. */
export interface GatewayLink {
  gateway: string;
  kind: "ingress-gateway" | "terminating-gateway";
  service: string;
  /** Ingress gateways only. */
  hosts: readonly string[];
  protocol: string;
  /** The listener's port; 0 for a terminating gateway. */
  port: number;
  isFromWildcard: boolean;
  /** Whether a terminating gateway replaces the `Host` header. */
  rewritesHost: boolean;
  /** The TLS files and server name that a terminating gateway uses to connect to the service. */
  tls: Partial<Record<"CAFile" | "CertFile" | "KeyFile" | "SNI", string>>;
}

interface NamedService {
  Name?: string;
  Hosts?: string[] | null;
  CAFile?: string;
  CertFile?: string;
  KeyFile?: string;
  SNI?: string;
  DisableAutoHostRewrite?: boolean;
}
type ShownLink = { Service: { Name: string } } & Record<string, unknown>;

interface Listener {
  Port: number;
  Protocol: string;
  Services: NamedService[] | null;
}

/** Lists the services of one gateway, or of all. A `*` excludes services that are also listed by name. */
export function gatewayLinks(state: StateStore, only?: string): Read<GatewayLink[]> {
  const entries = (kind: GatewayLink["kind"]): Read<readonly ConfigEntry[]> => {
    if (only === undefined) return state.configEntries(kind);
    const read = state.configEntry(kind, only);
    return { ...read, value: read.value?.Name === only ? [read.value] : [] };
  };
  const [ingress, terminating] = [entries("ingress-gateway"), entries("terminating-gateway")];
  let everything: Read<string[]> | null = null;
  const links: GatewayLink[] = [];
  const link = (gateway: string, kind: GatewayLink["kind"], listener: Listener): void => {
    const { Port: port, Protocol: protocol, Services } = listener;
    const named = new Set((Services ?? []).map(({ Name = "" }) => Name));
    for (const { Name = "", Hosts, CAFile, CertFile, KeyFile, SNI, DisableAutoHostRewrite } of Services ?? []) {
      const isFromWildcard = Name === "*";
      const names = isFromWildcard
        ? (everything ??= typicalServices(state)).value.filter((name) => !named.has(name))
        : [Name];
      const tls = { CAFile, CertFile, KeyFile, SNI };
      const rewritesHost = kind === "terminating-gateway" && !DisableAutoHostRewrite;
      for (const service of names)
        links.push({ gateway, kind, service, hosts: Hosts ?? [], protocol, port, isFromWildcard, rewritesHost, tls });
    }
  };
  for (const { Name, Listeners } of ingress.value)
    for (const listener of (Listeners ?? []) as Listener[]) link(Name, "ingress-gateway", listener);
  for (const { Name, Services } of terminating.value)
    link(Name, "terminating-gateway", { Port: 0, Protocol: "", Services: Services as NamedService[] | null });
  return joined(links, ingress, terminating, ...(everything === null ? [] : [everything]));
}

/** Expands `*` to all services except `consul`, proxies and gateways. */
export function typicalServices(state: StateStore): Read<string[]> {
  const names = state.typicalNames();
  return { ...names, value: names.value.filter((name) => name !== "consul") };
}

/** A gateway's services in the API's format, sorted by name and port. */
export const catalogGatewayServices: QueryEndpoint<string, readonly ShownLink[]> = {
  kind: "query",
  name: "catalog.gateway-services",
  needs: (gateway) => [toRead("service", gateway)],
  visible: (links, rights) => keep(links, ({ Service }) => seesService(rights, Service.Name)),
  run(state, gateway) {
    const links = gatewayLinks(state, gateway);
    const own = links.value.sort((a, b) =>
      a.service === b.service ? a.port - b.port : a.service < b.service ? -1 : 1,
    );
    const topics: string[] = [];
    const rows = own.map((each) => ({
      ...linkShape(each),
      ServiceKind: serviceKind(state, each, topics),
      AutoHostRewrite: each.rewritesHost || undefined,
    }));
    return state.alsoOn({ ...links, value: rows }, topics);
  },
  key: (gateway) => keyOf("catalog.gateway-services", gateway),
};

/**
 * Whether a terminating gateway leads to registered instances, or to the addresses in `service-defaults`.
 * @param topics receives what that depends on.
 */
function serviceKind(
  state: StateStore,
  { kind, service, isFromWildcard }: GatewayLink,
  topics: string[],
): string | undefined {
  if (kind !== "terminating-gateway") return undefined;
  if (isFromWildcard) return "service";
  const [registered, defaults] = [state.hasService(service), state.configEntry("service-defaults", service)];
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
function ingressGateways(state: StateStore, service: string): Read<string[]> {
  const listing = (...names: string[]): Read<string[]> => {
    const read = state.configEntriesWith("ingress-gateway", ...names.map(linkTerm));
    return { ...read, value: read.value.map(({ Name }) => Name) };
  };
  const [all, wildcards] = [listing(service, "*"), listing("*")];
  if (wildcards.value.length === 0) return all;
  const own = state.serviceNodes(service);
  const isTypical = own.value.some(({ Service }) => Service.Kind === "" && Service.Service !== "consul");
  return joined(isTypical ? all.value : service === "*" ? [] : listing(service).value, all, own);
}

/** The instances of the ingress gateways that offer a service, with their checks. */
export const healthIngress: QueryEndpoint<HealthServiceArgs, readonly InstanceHealth[]> = {
  kind: "query",
  name: "health.ingress",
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
