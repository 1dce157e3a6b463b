// The permissions that changes to the catalog need. They depend on what is stored: replacing a service also needs
// write access to the service that had its ID.
import { type Need, type Rights, toRegister, toWrite } from "../acl/rights.ts";
import type { CatalogDeregister, CatalogRegister } from "../state/commands/catalog.ts";
import { sameData } from "../state/deep-equal.ts";
import { fold } from "../state/row-key.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { HealthCheck, Node, NodeService, Unindexed } from "../types/records.ts";
import { proxied } from "./api-format.ts";

type NamedService = Pick<NodeService, "ID" | "Service" | "Kind" | "Proxy">;

/** A check belongs to its service if it has one, or else to its node. */
export const checkOwner = (check: Pick<HealthCheck, "Node" | "ServiceID" | "ServiceName">): Need =>
  check.ServiceID === "" ? toWrite("node", check.Node) : toWrite("service", check.ServiceName);

/**
 * The store ignores the case of node names, but ACL rules do not. A write needs permission for both the given and the
 * stored spelling, or it could bypass a rule.
 */
export function nodeSpellings(state: StateStore, name: string): string[] {
  const stored = state.node(name).value?.Node ?? name;
  return stored !== name && fold(stored) === fold(name) ? [name, stored] : [name];
}

/** The permissions needed to write a node. Sending an existing ID with a new name renames the node with that ID. */
export function nodeNeeds(state: StateStore, { Node: name, ID: id }: Pick<Node, "Node" | "ID">): Need[] {
  const renamed = id === "" ? null : state.nodeById(id);
  return [...nodeSpellings(state, name), ...(renamed === null ? [] : [renamed.Node])].map((each) =>
    toWrite("node", each),
  );
}

/** The permissions needed to write a service, or to delete it. */
export function serviceNeeds(state: StateStore, node: string, service: NamedService, isDeletion = false): Need[] {
  const destination = proxied(service);
  const replaced = state.instance(node, service.ID || service.Service);
  const names = destination === "" ? [service.Service] : [service.Service, destination];
  const needs = names.map((name) => (isDeletion ? toWrite("service", name) : toRegister(name)));
  return replaced === null ? needs : [...needs, toWrite("service", replaced.Service)];
}

/**
 * The permissions needed to write a check.
 * @param beside the services that the same request writes on the check's node.
 */
export function checkNeeds(state: StateStore, check: Unindexed<HealthCheck>, beside: readonly NamedService[]): Need[] {
  return [...placeNeeds(state, check.Node, check, beside), ...replacedNeeds(state, check.Node, check)];
}

/** What a check needs because of its node and its service. */
function placeNeeds(
  state: StateStore,
  node: string,
  { ServiceID, ServiceName }: Unindexed<HealthCheck>,
  beside: readonly NamedService[],
): Need[] {
  const service =
    beside.findLast(({ ID, Service }) => fold(ID || Service) === fold(ServiceID)) ?? state.instance(node, ServiceID);
  const needs = service === null ? nodeNeeds(state, { Node: node, ID: "" }) : [toWrite("service", service.Service)];
  // A node's check that names a service is listed among that service's checks.
  if (service === null && ServiceName !== "") needs.push(toRegister(ServiceName));
  return needs;
}

function replacedNeeds(state: StateStore, node: string, { CheckID, Name }: Unindexed<HealthCheck>): Need[] {
  const replaced = state.check(node, CheckID || Name).value;
  return replaced === null ? [] : [checkOwner(replaced)];
}

/** The permissions needed for a registration. Resending an unchanged node needs none. */
export function registerNeeds(request: CatalogRegister, state: StateStore): Need[] {
  const { node, service, checks } = request;
  const needs = [
    ...(service === null ? [] : serviceNeeds(state, node.Node, service)),
    ...(changesNode(request, state.nodeNamed(node.Node)) ? nodeNeeds(state, node) : []),
  ];
  const hasNode = checks.length > 0 && state.nodeNamed(node.Node) !== null;
  for (const [at, check] of checks.entries()) {
    // Thousands of checks in a row may belong to the same service or node. What that needs is added only once.
    const last = checks[at - 1];
    if (last === undefined || last.ServiceID !== check.ServiceID || last.ServiceName !== check.ServiceName)
      needs.push(...placeNeeds(state, node.Node, check, service === null ? [] : [service]));
    if (hasNode) needs.push(...replacedNeeds(state, node.Node, check));
  }
  return needs;
}

function changesNode({ node, skipNodeUpdate }: CatalogRegister, stored: Node | null): boolean {
  if (stored === null || fold(stored.Node) !== fold(node.Node)) return true;
  const fields = ["ID", "Node", "Address", "TaggedAddresses", "Meta"] as const;
  return !skipNodeUpdate && fields.some((name) => !sameData(node[name], stored[name]));
}

/** The permissions needed for a deregistration. Write access to the node is enough for everything on it. */
export function deregisterNeeds(request: CatalogDeregister, state: StateStore): Need[] {
  const owner = ownerOf(request, state);
  const onNode = nodeNeeds(state, { Node: request.node, ID: "" });
  return owner?.resource === "service" ? onNode.map((or) => ({ ...owner, or })) : onNode;
}

/** The permission needed to write the service or check being deregistered. Null if that record does not exist. */
function ownerOf({ node, serviceId, checkId }: CatalogDeregister, state: StateStore): Need | null {
  if (serviceId !== "") {
    const service = state.instance(node, serviceId);
    return service === null ? null : toWrite("service", service.Service);
  }
  if (checkId === "") return toWrite("node", node);
  const check = state.check(node, checkId).value;
  return check === null ? null : checkOwner(check);
}

/** As in Consul, an unknown ID does not get a 403, so an agent can tell that its service or check is already gone. */
export function refuseDeregister(rights: Rights, request: CatalogDeregister, state: StateStore): never {
  const { serviceId, checkId } = request;
  if (ownerOf(request, state) !== null)
    throw rights.refusal(deregisterNeeds(request, state).find((need) => !rights.meets(need))!);
  throw new OperationalError(
    "refused",
    serviceId === "" ? `Unknown check ID '${checkId}'` : `Unknown service ID '${serviceId}'`,
  );
}
