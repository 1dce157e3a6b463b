// Web UI endpoints for gateways, intentions and topology. The answers come from the catalog and the configuration
// entries, not from observed traffic.
import { ALL_RIGHTS, type Rights, toRead } from "../../../acl/rights.ts";
import { keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { proxied } from "../../../endpoint/api-format.ts";
import { keep, seesService } from "../../../endpoint/acl-filter.ts";
import { itself } from "../../../endpoint/gateway-checks.ts";
import { type Shown, wideQuery } from "../../../endpoint/wide-reads.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { joined, type StoreRead } from "../../../state/reads/results.ts";
import { upstreamNames } from "../../../state/tables/services.ts";
import type { Intention } from "../../../types/intention.ts";
import { filtered, type Work } from "../../../util/interruptible-work.ts";
import { defaultProtocol } from "../../mesh/config-entry/opaque-config.ts";
import { type GatewayLink, GatewayLinks } from "../../mesh/endpoints/gateway-links.ts";
import {
  decidingIntention,
  fromSource,
  intentionsTo,
  intentionsToAny,
  seesIntention,
} from "../../mesh/endpoints/intention.ts";
import { catalogRows, CatalogView } from "./catalog-view.ts";
import { type ServiceSummary, Summaries } from "./service-summary.ts";

/** A gateway's links, and the services that they lead to. */
export interface GatewayServices {
  links: readonly GatewayLink[];
  services: readonly ServiceSummary[];
}

/** The services of a gateway. */
export const uiGatewayServices: QueryEndpoint<string, GatewayServices> = {
  kind: "query",
  name: "ui.gateway-services",
  gateway: { route: "/v1/internal/ui/gateway-services-nodes/*", subject: itself },
  needs: (gateway) => [toRead("service", gateway)],
  ...wideQuery<string, GatewayServices>({
    rows: (state, gateway) => catalogRows(state) + GatewayLinks.rows(state, gateway),
    read(state, gateway, rights) {
      const links = GatewayLinks.read(state, gateway);
      const view = CatalogView.of(state, links.value.services(), links.value);
      return joined(shownBehind(view.value, rights), view, links);
    },
  }),
  key: (gateway) => keyOf("ui.gateway-services", gateway),
};

function* shownBehind(view: CatalogView, rights: Rights): Work<Shown<GatewayServices>> {
  const links = yield* view.links.each();
  const whole = yield* servicesBehind(view, links, ALL_RIGHTS);
  const shown = rights === ALL_RIGHTS ? whole : yield* servicesBehind(view, links, rights);
  if (shown.links.length === links.length && sameData(shown.services, whole.services))
    return { value: whole, isFiltered: false };
  // As in Consul, a service is left out if it has instances and all of them are hidden.
  const running = new Set(whole.services.filter(({ InstanceCount }) => InstanceCount > 0).map(({ Name }) => Name));
  const services = shown.services.filter(({ Name, InstanceCount }) => InstanceCount > 0 || !running.has(Name));
  return { value: { ...shown, services }, isFiltered: true };
}

function* servicesBehind(view: CatalogView, all: readonly GatewayLink[], rights: Rights): Work<GatewayServices> {
  const wanted = new Set<string>();
  const links = yield* filtered(all, ({ gateway, service }) => {
    const isVisible = seesService(rights, gateway) && seesService(rights, service);
    if (isVisible) wanted.add(service);
    return isVisible;
  });
  const summaries = new Summaries();
  for (const service of wanted) {
    summaries.of(service);
    yield 1;
  }
  yield* view.visitInstances(rights, (instance) => {
    if (wanted.has(instance.Service.Service)) summaries.add(instance);
  });
  return { links, services: yield* summaries.list() };
}

/** The intentions whose destination is `*` or one of the gateway's services. */
export const uiGatewayIntentions: QueryEndpoint<string, readonly Intention[]> = {
  kind: "query",
  name: "ui.gateway-intentions",
  gateway: { route: "/v1/internal/ui/gateway-intentions/*", subject: itself },
  needs: (gateway) => [toRead("service", gateway)],
  visible: (rows, rights) => keep(rows, (row) => seesIntention(rights, row)),
  run(state, gateway) {
    const links = GatewayLinks.read(state, gateway);
    const services = links.value.services();
    if (services.size === 0) return { ...links, value: [] };
    const rules = intentionsToAny(state, services);
    return joined(rules.value, links, rules);
  },
  key: (gateway) => keyOf("ui.gateway-intentions", gateway),
};

/** An upstream or a downstream of a service. */
export interface TopologyService extends ServiceSummary {
  Source: string;
  Intention: {
    /** No intention matches. The API does not show this field. */
    isDefault?: true;
    DefaultAllow: boolean;
    Allowed: boolean;
    HasPermissions: boolean;
    ExternalSource: string;
    HasExact: boolean;
  };
}
/** The neighbours of a service. */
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
  gateway: { route: "/v1/internal/ui/service-topology/*", subject: itself },
  needs: (service) => [toRead("service", service)],
  ...wideQuery<string, ServiceTopology>({
    rows: catalogRows,
    read(state, service, rights) {
      const own = state.serviceNodes(service, { connect: true });
      const callers = state.downstreamProxies(service);
      const upstreams = new Set(own.value.flatMap(({ Service }) => (proxied(Service) ? upstreamNames(Service) : [])));
      const view = CatalogView.of(
        state,
        new Set([service, ...upstreams, ...callers.value.map(proxied)]),
        new GatewayLinks(),
      );
      const rules = new Map([...upstreams].map((name) => [name, intentionsTo(state, name, fromSource(service))]));
      rules.set(service, intentionsTo(state, service));
      const defaults = state.configEntry("service-defaults", service);
      const proxyDefaults = state.configEntry("proxy-defaults", "global");
      const protocol = (defaults.value?.["Protocol"] || defaultProtocol(proxyDefaults.value) || "tcp") as string;
      const mesh = { view: view.value, rules, protocol };
      return joined(shownTopology(mesh, service, rights), view, callers, defaults, proxyDefaults, ...rules.values());
    },
  }),
  key: (service) => keyOf("ui.service-topology", service),
};

/** What a topology is computed from. */
interface Mesh {
  readonly view: CatalogView;
  /** By destination. */
  readonly rules: ReadonlyMap<string, StoreRead<readonly Intention[]>>;
  readonly protocol: string;
}

function* shownTopology(mesh: Mesh, service: string, rights: Rights): Work<Shown<ServiceTopology>> {
  const whole = yield* topologyOf(mesh, service, ALL_RIGHTS);
  const shown = rights === ALL_RIGHTS ? whole : yield* topologyOf(mesh, service, rights);
  const isFiltered = !sameData(shown, whole);
  return { value: { ...shown, FilteredByACLs: isFiltered }, isFiltered };
}

function* topologyOf({ view, rules, protocol }: Mesh, service: string, rights: Rights): Work<ServiceTopology> {
  const summaries = new Summaries();
  const upstreams = new Set<string>();
  const downstreams = new Set<string>();
  yield* view.visitInstances(rights, (instance) => {
    summaries.add(instance);
    const target = proxied(instance.Service);
    for (const name of upstreamNames(instance.Service)) {
      if (target === service) upstreams.add(name);
      if (name === service && target !== "") downstreams.add(target);
    }
  });
  const all = new Map((yield* summaries.list()).map((summary) => [summary.Name, summary]));
  const rows = (names: Set<string>, decide: (name: string) => TopologyService["Intention"]): TopologyService[] =>
    [...names]
      .filter((name) => seesService(rights, name))
      .sort()
      .map((name) => ({
        ...(all.get(name) ?? new Summaries().of(name)),
        Source: "proxy-registration",
        Intention: decide(name),
      }));
  return {
    Protocol: protocol,
    TransparentProxy: all.get(service)?.TransparentProxy ?? false,
    Upstreams: rows(upstreams, (name) => decision(rules, service, name)),
    Downstreams: rows(downstreams, (name) => decision(rules, name, service)),
    FilteredByACLs: false,
  };
}

/**
 * Applies the matching intention with the highest precedence. If none matches, the result is "allowed" until
 * `withDefaultIntention` replaces it with the configured default.
 */
function decision(rules: Mesh["rules"], source: string, destination: string): TopologyService["Intention"] {
  const rule = decidingIntention(rules.get(destination)!.value, source);
  return {
    ...(rule === undefined ? { isDefault: true } : {}),
    DefaultAllow: true,
    Allowed: rule === undefined || rule.Action === "allow",
    HasPermissions: rule?.Permissions !== undefined,
    ExternalSource: "",
    HasExact: rule !== undefined && rule.SourceName === source && rule.DestinationName === destination,
  };
}

/** Applies the default intention, which comes from the servers' configuration and not from the store. */
export function withDefaultIntention(service: TopologyService, DefaultAllow: boolean): TopologyService {
  const { isDefault, ...decided } = service.Intention;
  return { ...service, Intention: { ...decided, DefaultAllow, Allowed: isDefault ? DefaultAllow : decided.Allowed } };
}
