// The endpoints behind /v1/internal/ui, each of which serves one view. They follow the undocumented API of Consul's web
// UI: https://developer.hashicorp.com/consul/docs/fundamentals/interface/ui.
import { itself } from "../../../endpoint/gateway-checks.ts";
import type { Shaped } from "../../../http/json-encoding.ts";
import { requireRoomForTags } from "../../../state/storage/room-for-tags.ts";
import { permissionDenied } from "../../../acl/permission-denied.ts";
import { type Rights, toRead } from "../../../acl/rights.ts";
import { anyToken, everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { healthShape } from "../../../endpoint/health.ts";
import { nodeServiceShape } from "../../../endpoint/api-format.ts";
import { keep, seesNode, seesService, visibleChecks, withFields } from "../../../endpoint/acl-filter.ts";
import { type Shown, wideQuery } from "../../../endpoint/wide-reads.ts";
import { fieldSet, type FieldSet, list, map, object, string } from "../../../filter/field-types.ts";
import { checkFields, checkServiceNodeFields, nodeServiceFields } from "../../../filter/record-fields.ts";
import { compileFilter } from "../../../filter/filter.ts";
import type { CatalogSnapshot } from "../../../state/reads/catalog-snapshot.ts";
import { type InstanceHealth, joined } from "../../../state/reads/results.ts";
import { SERVICES_TOPIC } from "../../../state/tables/services.ts";
import type { HealthCheck, Node, NodeService } from "../../../types/records.ts";
import { filtered, sorted, type Work } from "../../../util/interruptible-work.ts";
import { GatewayLinks } from "../../mesh/endpoints/gateway-links.ts";
import { CATALOG_TOPICS, catalogRows, CatalogView } from "./catalog-view.ts";
import { type ServiceSummary, Summaries } from "./service-summary.ts";

/** A node with its services and checks. */
export interface NodeInfo {
  Node: Node;
  Services: readonly NodeService[];
  Checks: readonly HealthCheck[];
}

/** A node in the format that the UI expects. */
export const nodeInfoShape = (
  { Node: node, Services, Checks }: NodeInfo,
  shaped: Shaped = (record, shape) => shape(record),
): Record<string, unknown> => ({
  ID: node.ID,
  Node: node.Node,
  Address: node.Address,
  TaggedAddresses: node.TaggedAddresses,
  Meta: node.Meta,
  Services: Services.map((service) => shaped(service, nodeServiceShape)),
  Checks,
});

function visibleInfo(info: NodeInfo | null, rights: Rights): NodeInfo | null {
  if (info === null || !seesNode(rights, info.Node.Node)) return null;
  const Services = keep(info.Services, ({ Service }) => seesService(rights, Service));
  return withFields(info, { Services, Checks: visibleChecks(info.Checks, rights) });
}

/** All nodes, sorted by name. @param filter an expression, "" for none. */
export const uiNodes: QueryEndpoint<string, readonly NodeInfo[]> = {
  kind: "query",
  name: "ui.nodes",
  gateway: { route: "/v1/internal/ui/nodes" },
  needs: anyToken,
  ...wideQuery<string, readonly NodeInfo[]>({
    rows: catalogRows,
    read(state, filter, rights) {
      const read = state.catalogSnapshot(...CATALOG_TOPICS);
      return { ...read, value: listNodes(read.value, matcher(filter, nodeInfoFields, nodeInfoShape), rights) };
    },
  }),
  key: (filter) => keyOf("ui.nodes", filter),
};

function matcher<T>(filter: string, fields: FieldSet, shape: (row: T) => object): (row: T) => boolean {
  if (filter === "") return () => true;
  const matches = compileFilter(filter, fields);
  return (row) => matches(shape(row));
}

function* listNodes(
  catalog: CatalogSnapshot,
  matches: (info: NodeInfo) => boolean,
  rights: Rights,
): Work<Shown<NodeInfo[]>> {
  const value: NodeInfo[] = [];
  let isFiltered = false;
  for (const node of catalog.nodes()) {
    const Services = catalog.servicesOn(node.Node).sort((a, b) => (a.ID < b.ID ? -1 : 1));
    const whole = { Node: node, Services, Checks: catalog.checksOn(node.Node) };
    const info = visibleInfo(whole, rights);
    isFiltered ||= info !== whole;
    if (info !== null && matches(info)) value.push(info);
    yield 1 + Services.length + whole.Checks.length;
  }
  return { value, isFiltered };
}

/** One node, or null. */
export const uiNode: QueryEndpoint<string, NodeInfo | null> = {
  kind: "query",
  name: "ui.node",
  gateway: { route: "/v1/internal/ui/node/*", subject: itself },
  needs: anyToken,
  visible: visibleInfo,
  run(state, name) {
    const found = state.nodeServices(name);
    if (found.value === null) return joined(null, found);
    const checks = state.nodeChecks(found.value.Node.Node);
    return joined({ ...found.value, Checks: checks.value }, found, checks);
  },
  key: (name) => keyOf("ui.node", name),
};

// -------------------------------------------------------------------------------------------------------- services

/** A service, and how the mesh reaches it. */
export interface ListedService extends ServiceSummary {
  ConnectedWithProxy: boolean;
  ConnectedWithGateway: boolean;
}

/** All services, sorted by name. @param filter an expression over instances, "" for none. */
export const uiServices: QueryEndpoint<string, readonly ListedService[]> = {
  kind: "query",
  name: "ui.services",
  gateway: { route: "/v1/internal/ui/services" },
  needs: anyToken,
  ...wideQuery<string, readonly ListedService[]>({
    rows: (state) => catalogRows(state) + GatewayLinks.rows(state),
    read(state, filter, rights) {
      requireRoomForTags(state);
      const view = CatalogView.read(state);
      return { ...view, value: listServices(view.value, matcher(filter, checkServiceNodeFields, healthShape), rights) };
    },
  }),
  key: (filter) => keyOf("ui.services", filter),
};

function* listServices(
  view: CatalogView,
  matches: (instance: InstanceHealth) => boolean,
  rights: Rights,
): Work<Shown<ListedService[]>> {
  const summaries = new Summaries();
  const hidesInstances = yield* view.visitInstances(rights, (instance) => {
    if (matches(instance)) summaries.add(instance);
  });
  const list = yield* summaries.list();
  const { linkCounts, behindGateway, hidesLinks } = yield* countLinks(view.links, rights, summaries);
  const value: ListedService[] = [];
  for (const summary of list) {
    const { Name, InstanceCount } = summary;
    if (linkCounts.has(Name)) summary.GatewayConfig.AssociatedServiceCount = linkCounts.get(Name)!;
    const ConnectedWithGateway = InstanceCount > 0 && behindGateway.has(Name);
    if (seesService(rights, Name))
      value.push({ ...summary, ConnectedWithProxy: summaries.hasProxy(Name), ConnectedWithGateway });
    yield 1;
  }
  return { value, isFiltered: hidesLinks || hidesInstances };
}

/**
 * A link says that a gateway serves a service. This counts the links of which the token may see both ends, without
 * expanding each `*` into all services.
 */
function* countLinks(
  { gateways, typical }: GatewayLinks,
  rights: Rights,
  summaries: Summaries,
): Work<{ linkCounts: Map<string, number>; behindGateway: Set<string>; hidesLinks: boolean }> {
  const isVisible = (service: string): boolean => seesService(rights, service);
  const visible = new Set(yield* filtered(typical, isVisible));
  const linkCounts = new Map<string, number>();
  const behindGateway = new Set<string>();
  let hidesLinks = false;
  let isAllBehind = false;
  for (const { name, named, wildcards } of gateways) {
    const hasTypical = wildcards.length > 0 && typical.length > 0;
    if (!isVisible(name)) {
      hidesLinks ||= named.length > 0 || hasTypical;
      continue;
    }
    const own = yield* filtered(named, ({ service }) => isVisible(service));
    hidesLinks ||= own.length < named.length || (hasTypical && visible.size < typical.length);
    let count = own.length;
    for (const except of wildcards) {
      count += visible.size - visible.intersection(except).size;
      yield 1 + except.size / 8;
    }
    if (count === 0) continue;
    linkCounts.set(name, (linkCounts.get(name) ?? 0) + count);
    if (summaries.of(name).InstanceCount === 0) continue;
    isAllBehind ||= hasTypical;
    for (const { service } of own) behindGateway.add(service);
  }
  if (isAllBehind) for (const service of visible) behindGateway.add(service);
  return { linkCounts, behindGateway, hidesLinks };
}

// -------------------------------------------------------------------------------------------------------- overview

/** Counts by health status. */
export interface HealthSummary {
  Name?: string;
  Total: number;
  Passing: number;
  Warning: number;
  Critical: number;
}
/** The health of all nodes, of each service, and of the checks of each name. */
export interface CatalogOverview {
  Nodes: HealthSummary[];
  Services: HealthSummary[];
  Checks: HealthSummary[];
}

/** Counts nodes, instances and checks by health status. */
export const uiCatalogOverview: QueryEndpoint<null, CatalogOverview> = {
  kind: "query",
  name: "ui.catalog-overview",
  gateway: { route: "/v1/internal/ui/catalog-overview" },
  needs: () => [toRead("operator")],
  denied() {
    // Consul names no token on this route.
    throw permissionDenied("", toRead("operator"));
  },
  ...wideQuery<null, CatalogOverview>({
    rows: catalogRows,
    read(state) {
      const read = state.catalogSnapshot(SERVICES_TOPIC, ...CATALOG_TOPICS);
      return { ...read, value: overviewOf(read.value) };
    },
  }),
  visible: everything,
  key: () => "ui.catalog-overview",
};

function* overviewOf(catalog: CatalogSnapshot): Work<Shown<CatalogOverview>> {
  const ofNodes = newSummary();
  const services = new Map<string, HealthSummary>();
  const byName = new Map<string, HealthSummary>();
  for (const node of catalog.nodes()) {
    const checks = catalog.checksOn(node.Node);
    addTally(ofNodes, worst(checks.filter(({ ServiceID }) => ServiceID === "")));
    for (const check of checks) addTally(summaryOf(byName, check.Name), check.Status);
    yield 1 + checks.length;
  }
  for (const { Service, Checks } of catalog.instances()) {
    addTally(summaryOf(services, Service.Service), worst(Checks));
    yield 1 + Checks.length;
  }
  const value = { Nodes: [ofNodes], Services: yield* byNames(services), Checks: yield* byNames(byName) };
  return { value, isFiltered: false };
}

const newSummary = (): HealthSummary => ({ Total: 0, Passing: 0, Warning: 0, Critical: 0 });

function summaryOf(summaries: Map<string, HealthSummary>, name: string): HealthSummary {
  let summary = summaries.get(name);
  if (summary === undefined) summaries.set(name, (summary = { Name: name, ...newSummary() }));
  return summary;
}

const byNames = (summaries: Map<string, HealthSummary>): Work<HealthSummary[]> =>
  sorted([...summaries.values()], (a, b) => (a.Name! < b.Name! ? -1 : 1));

function addTally(summary: HealthSummary, status: HealthCheck["Status"]): void {
  summary.Total += 1;
  if (status === "passing") summary.Passing += 1;
  else if (status === "warning") summary.Warning += 1;
  else summary.Critical += 1;
}

/** The worst status among the checks, or passing if there are none. */
function worst(checks: readonly HealthCheck[]): HealthCheck["Status"] {
  let status: HealthCheck["Status"] = "passing";
  for (const { Status } of checks) {
    if (Status === "critical") return "critical";
    if (Status === "warning") status = "warning";
  }
  return status;
}

/** The selectors of `/v1/internal/ui/nodes`. */
export const nodeInfoFields: FieldSet = fieldSet({
  ID: string,
  Node: string,
  Partition: string,
  PeerName: string,
  Address: string,
  TaggedAddresses: map(string),
  Meta: map(string),
  Services: list(object(nodeServiceFields)),
  Checks: list(object(checkFields)),
});
