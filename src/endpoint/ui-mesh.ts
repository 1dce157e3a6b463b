// Web UI endpoints for gateways, intentions and topology. Proconsul runs no mesh, so the answers come from the catalog
// and the configuration entries.
import { toRead } from "../acl/rights.ts";
import type { Read } from "../state/read.ts";
import type { StateStore } from "../state/store.ts";
import type { NodeService, UserMap } from "../types/records.ts";
import { keyOf, type QueryEndpoint } from "./endpoint.ts";
import { type GatewayLink, gatewayLinks } from "./gateways.ts";
import { allInstances, joined, proxied, type ServiceSummary, Summaries } from "./ui-summary.ts";
import { keep, seesService, withFields } from "./visible.ts";

export interface GatewayServices {
  links: readonly GatewayLink[];
  services: readonly ServiceSummary[];
}

/** The services of a gateway. */
export const uiGatewayServices: QueryEndpoint<string, GatewayServices> = {
  kind: "query",
  name: "ui.gateway-services",
  needs: (gateway) => [toRead("service", gateway)],
  visible: (found, rights) =>
    withFields(found, {
      links: keep(found.links, ({ service }) => seesService(rights, service)),
      services: keep(found.services, ({ Name }) => seesService(rights, Name)),
    }),
  run(state, gateway) {
    const links = gatewayLinks(state);
    const own = links.value.filter((each) => each.gateway === gateway);
    const summaries = new Summaries();
    for (const { service } of own) summaries.of(service);
    const instances = allInstances(state);
    const wanted = new Set(own.map(({ service }) => service));
    for (const instance of instances.value) if (wanted.has(instance.Service.Service)) summaries.add(instance);
    return joined({ links: own, services: summaries.finish() }, links, instances);
  },
  key: (gateway) => keyOf("ui.gateway-services", gateway),
};

/** One source of a `service-intentions` entry, with its destination. */
export interface IntentionRow {
  Description: string;
  SourceNS: string;
  SourceName: string;
  DestinationNS: string;
  DestinationName: string;
  SourceType: string;
  Action: string;
  Permissions?: unknown;
  Precedence: number;
  CreateIndex: number;
  ModifyIndex: number;
}

interface Source {
  Name: string;
  Action?: string;
  Permissions?: unknown[];
  Precedence: number;
  Type: string;
  Description?: string;
}

function intentions(state: StateStore): Read<IntentionRow[]> {
  const entries = state.configEntries("service-intentions");
  const rows = entries.value.flatMap((entry) =>
    ((entry["Sources"] ?? []) as Source[]).map((source) => ({
      Description: source.Description ?? "",
      SourceNS: "default",
      SourceName: source.Name,
      DestinationNS: "default",
      DestinationName: entry.Name,
      SourceType: source.Type,
      Action: source.Action ?? "",
      ...(source.Permissions === undefined ? {} : { Permissions: source.Permissions }),
      Precedence: source.Precedence,
      CreateIndex: entry.CreateIndex,
      ModifyIndex: entry.ModifyIndex,
    })),
  );
  rows.sort((a, b) => b.Precedence - a.Precedence);
  return joined(rows, entries);
}

/** The intentions whose destination is `*` or one of the gateway's services. */
export const uiGatewayIntentions: QueryEndpoint<string, readonly IntentionRow[]> = {
  kind: "query",
  name: "ui.gateway-intentions",
  needs: (gateway) => [toRead("service", gateway)],
  visible: (rows, rights) =>
    keep(rows, (row) => [row.SourceName, row.DestinationName].some((name) => rights.allows("intention", name, "read"))),
  run(state, gateway) {
    const [links, all] = [gatewayLinks(state), intentions(state)];
    const services = new Set(links.value.filter((each) => each.gateway === gateway).map(({ service }) => service));
    const rows =
      services.size === 0
        ? []
        : all.value.filter(({ DestinationName }) => DestinationName === "*" || services.has(DestinationName));
    return joined(rows, links, all);
  },
  key: (gateway) => keyOf("ui.gateway-intentions", gateway),
};

export interface TopologyService extends ServiceSummary {
  Source: string;
  Intention: {
    DefaultAllow: boolean;
    Allowed: boolean;
    HasPermissions: boolean;
    ExternalSource: string;
    HasExact: boolean;
  };
}
export interface ServiceTopology {
  Protocol: string;
  TransparentProxy: boolean;
  Upstreams: readonly TopologyService[];
  Downstreams: readonly TopologyService[];
  FilteredByACLs: boolean;
}

/** A service's upstreams and downstreams, according to proxy registrations. */
export const uiServiceTopology: QueryEndpoint<string, ServiceTopology> = {
  kind: "query",
  name: "ui.service-topology",
  needs: (service) => [toRead("service", service)],
  visible: (topology, rights) =>
    withFields(topology, {
      Upstreams: keep(topology.Upstreams, ({ Name }) => seesService(rights, Name)),
      Downstreams: keep(topology.Downstreams, ({ Name }) => seesService(rights, Name)),
    }),
  run(state, service) {
    const [instances, rules] = [allInstances(state), intentions(state)];
    const defaults = state.configEntry("service-defaults", service);
    const proxyDefaults = state.configEntry("proxy-defaults", "global");
    const summaries = new Summaries();
    const [upstreams, downstreams] = [new Set<string>(), new Set<string>()];
    for (const instance of instances.value) {
      summaries.add(instance);
      const target = proxied(instance.Service);
      for (const name of upstreamNames(instance.Service)) {
        if (target === service) upstreams.add(name);
        if (name === service && target !== "") downstreams.add(target);
      }
    }
    const all = new Map(summaries.finish().map((summary) => [summary.Name, summary]));
    const rows = (names: Set<string>, decide: (name: string) => TopologyService["Intention"]): TopologyService[] =>
      [...names].sort().map((name) => ({
        ...(all.get(name) ?? new Summaries().of(name)),
        Source: "proxy-registration",
        Intention: decide(name),
      }));
    const config = (proxyDefaults.value?.["Config"] ?? {}) as UserMap<unknown>;
    const value: ServiceTopology = {
      Protocol:
        ((defaults.value?.["Protocol"] as string | undefined) || (config["protocol"] as string | undefined)) ?? "tcp",
      TransparentProxy: all.get(service)?.TransparentProxy ?? false,
      Upstreams: rows(upstreams, (name) => decision(rules.value, service, name)),
      Downstreams: rows(downstreams, (name) => decision(rules.value, name, service)),
      FilteredByACLs: false,
    };
    return joined(value, instances, rules, defaults, proxyDefaults);
  },
  key: (service) => keyOf("ui.service-topology", service),
};

function upstreamNames({ Proxy: proxy }: NodeService): string[] {
  const list = (proxy["Upstreams"] ?? []) as { DestinationName?: string }[];
  return list.map(({ DestinationName }) => DestinationName ?? "").filter((name) => name !== "");
}

/** Applies the matching intention with the highest precedence. The default is to allow, because ACLs are off. */
function decision(rules: readonly IntentionRow[], source: string, destination: string): TopologyService["Intention"] {
  const rule = rules.find(
    ({ SourceName, DestinationName }) =>
      (SourceName === source || SourceName === "*") && (DestinationName === destination || DestinationName === "*"),
  );
  return {
    DefaultAllow: true,
    Allowed: rule === undefined || rule.Action === "allow",
    HasPermissions: rule?.Permissions !== undefined,
    ExternalSource: "",
    HasExact: rule !== undefined && rule.SourceName === source && rule.DestinationName === destination,
  };
}
