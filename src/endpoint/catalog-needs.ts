// The permissions that changes to the catalog need. They depend on what is stored: replacing a service also needs
// write access to the service that had its ID.
import { type Need, toWrite } from "../acl/rights.ts";
import type { CatalogDeregister, CatalogRegister } from "../state/command.ts";
import { sameData } from "../state/equal.ts";
import { fold } from "../state/key.ts";
import type { StateStore } from "../state/store.ts";
import type { HealthCheck, Node, NodeService } from "../types/records.ts";
import { proxied } from "./ui-summary.ts";

type NamedService = Pick<NodeService, "ID" | "Service" | "Kind" | "Proxy">;

const storedService = (state: StateStore, node: string, id: string): NodeService | undefined =>
  state.nodeServices(node).value?.Services.find(({ ID }) => fold(ID) === fold(id));

const storedCheck = (state: StateStore, node: string, id: string): HealthCheck | undefined =>
  state.nodeChecks(node).value.find(({ CheckID }) => fold(CheckID) === fold(id));

/** A check belongs to its service if it has one, or else to its node. */
export const checkOwner = (check: Pick<HealthCheck, "Node" | "ServiceName">): Need =>
  check.ServiceName === "" ? toWrite("node", check.Node) : toWrite("service", check.ServiceName);

/** The needs of writing a node. A known ID under a new name renames the node that has it. */
export function nodeNeeds(state: StateStore, { Node: name, ID: id }: Pick<Node, "Node" | "ID">): Need[] {
  const renamed = id === "" ? null : state.node(id).value;
  return renamed === null ? [toWrite("node", name)] : [toWrite("node", name), toWrite("node", renamed.Node)];
}

/** The needs of writing a service. */
export function serviceNeeds(state: StateStore, node: string, service: NamedService): Need[] {
  const others = [proxied(service), storedService(state, node, service.ID || service.Service)?.Service ?? ""];
  return [service.Service, ...others.filter((name) => name !== "")].map((name) => toWrite("service", name));
}

/** The needs of writing a check. @param beside the service that is registered together with it. */
export function checkNeeds(
  state: StateStore,
  check: Pick<HealthCheck, "Node" | "CheckID" | "ServiceID">,
  beside: NamedService | null = null,
): Need[] {
  const { Node: node, CheckID, ServiceID } = check;
  const service =
    beside !== null && (beside.ID || beside.Service) === ServiceID ? beside : storedService(state, node, ServiceID);
  const owner = checkOwner({ Node: node, ServiceName: service?.Service ?? "" });
  const replaced = storedCheck(state, node, CheckID);
  return replaced === undefined ? [owner] : [owner, checkOwner(replaced)];
}

/** The needs of a registration. Sending a node again unchanged needs no permission. */
export function registerNeeds(request: CatalogRegister, state: StateStore): Need[] {
  const { node, service, checks } = request;
  return [
    ...(service === null ? [] : serviceNeeds(state, node.Node, service)),
    ...(changesNode(request, state.node(node.Node).value) ? nodeNeeds(state, node) : []),
    ...checks.flatMap((check) => checkNeeds(state, check, service)),
  ];
}

function changesNode({ node, skipNodeUpdate }: CatalogRegister, stored: Node | null): boolean {
  if (stored === null || fold(stored.Node) !== fold(node.Node)) return true;
  const fields = ["ID", "Node", "Address", "TaggedAddresses", "Meta"] as const;
  return !skipNodeUpdate && fields.some((name) => !sameData(node[name], stored[name]));
}

/** The needs of a deregistration. Write access to the node is enough for everything on it. */
export function deregisterNeeds({ node, serviceId, checkId }: CatalogDeregister, state: StateStore): Need[] {
  const onNode = toWrite("node", node);
  const service =
    serviceId === "" ? storedCheck(state, node, checkId)?.ServiceName : storedService(state, node, serviceId)?.Service;
  return [service === undefined || service === "" ? onNode : { ...toWrite("service", service), or: onNode }];
}
