// Registers and deregisters nodes, services and checks, for both catalog commands and transactions
// (https://developer.hashicorp.com/consul/api-docs/catalog). A registration that matches the stored rows is a no-op.
// Rows are built and compared field by field, because a loop over util/catalog-fields.ts makes apply slower.

import type { HealthCheck, Node, NodeService, Unindexed } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { flag, list, nullable, text } from "../../util/shape-check.ts";
import { invalidateBoundSessions, serviceTopicsOfNode, writeCheck } from "./check.ts";
import { type CommandDescriptor, type Refusal, refuse } from "./descriptor.ts";
import { coordinatesRemove } from "./coordinate.ts";
import { sameData } from "../deep-equal.ts";
import { fold, isKeyPart, keyOf } from "../row-key.ts";
import { checkForm } from "../tables/checks.ts";
import { nodeForm } from "../tables/nodes.ts";
import { serviceForm } from "../tables/services.ts";
import type { Transaction } from "./in-progress.ts";
import { withVirtualIp } from "./virtual-ip.ts";

/** The check that the leader maintains for each member. It reserves the node's name unless it is critical. */
const SERF_HEALTH = "serfHealth";

function refuseNul(what: string): Refusal {
  return { code: "invalid-request", message: `Invalid ${what}: a name must not contain a NUL character` };
}

/** Prefixes a refusal's message with the step that failed. */
function within(what: string, refusal: Refusal): Refusal {
  return { code: refusal.code, message: `${what}: ${refusal.message}` };
}

// Nodes.

/**
 * Creates or replaces a node. A known ID with a new name is a rename, which deletes the old node and everything on it.
 */
export function ensureNode(tx: Transaction, input: Unindexed<Node>): Refusal | null {
  const { nodes } = tx.tables;
  if (input.Node === "") return refuse("Must provide node");
  if (![input.Node, input.ID, input.Address].every(isKeyPart)) return refuseNul("node");
  let known: Node | undefined;
  if (input.ID !== "") {
    known = nodes.byId(input.ID);
    const renamed = known !== undefined && fold(known.Node) !== fold(input.Node);
    if (known === undefined || renamed) {
      // A new ID may claim the name of a node that has no ID. This is how a node gets its ID later.
      const reserved = nameReserved(tx, input, known === undefined);
      const where = renamed ? ` (${input.Address})` : "";
      if (reserved !== null)
        return within(`Error while renaming Node ID: ${JSON.stringify(input.ID)}${where}`, reserved);
    }
    if (known !== undefined && renamed) nodeDelete(tx, known.Node);
  }
  const key = fold(input.Node);
  const before = nodes.records.get(key) ?? null;
  known ??= before ?? undefined;
  if (known !== undefined && sameNode(known, input)) return null;
  const after: Node = {
    ID: input.ID,
    Node: input.Node,
    Address: input.Address,
    Datacenter: input.Datacenter,
    TaggedAddresses: input.TaggedAddresses,
    Meta: input.Meta,
    CreateIndex: known?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  tx.write({ table: "nodes", key, before, after, concerns: serviceTopicsOfNode(tx.tables, input.Node) });
  return null;
}

/** Refuses the name if a live node with a different ID has it. */
function nameReserved(tx: Transaction, input: Unindexed<Node>, allowWithoutId: boolean): Refusal | null {
  const holder = tx.tables.nodes.get(input.Node);
  if (holder === undefined || fold(holder.ID) === fold(input.ID)) return null;
  if (holder.ID === "" && allowWithoutId) return null;
  // A node without this check was registered externally, so it is not known to be alive.
  const serf = tx.tables.checks.get(holder.Node, SERF_HEALTH);
  if (serf === undefined || serf.Status === "critical") return null;
  return refuse(
    `Node name ${input.Node} is reserved by node ${holder.ID} with name ${holder.Node} (${holder.Address})`,
  );
}

/** True if the registration matches the stored node. Names are compared case-insensitively. */
export function sameNode(existing: Node, input: Unindexed<Node>): boolean {
  return (
    fold(existing.Node) === fold(input.Node) &&
    existing.ID === input.ID &&
    existing.Address === input.Address &&
    existing.Datacenter === input.Datacenter &&
    sameData(existing.TaggedAddresses, input.TaggedAddresses) &&
    sameData(existing.Meta, input.Meta)
  );
}

const nameOf = ({ Service }: NodeService): string => fold(Service);

/** Removes a node with its services, checks and coordinates, and queues the sessions that end with it. */
export function nodeDelete(tx: Transaction, name: string): void {
  const node = tx.tables.nodes.get(name);
  if (node === undefined) return;
  // Delete in reverse order: removing from the end of a long index list does not shift its other entries.
  const services = tx.tables.services.onNode(name).toReversed();
  for (const service of services) {
    checksDelete(tx, service);
    tx.write({ table: "services", key: keyOf(service.Node, service.ID), before: service, after: null });
  }
  // Once for each name, so that a name makes one change.
  const lostTags = new Set(services.filter((each) => tx.tables.services.lacksTagOf(each)).map(nameOf));
  for (const name of new Set(services.map(nameOf))) tx.deriveName(name, lostTags.has(name));
  for (const check of tx.tables.checks.onNode(name).toReversed()) writeCheck(tx, check, null);
  coordinatesRemove(tx, name);
  tx.write({ table: "nodes", key: fold(node.Node), before: node, after: null, concerns: [] });
  for (const session of tx.tables.sessions.onNode(name)) if (session.OutlivesNode !== true) tx.doomed.push(session.ID);
}

// Services.

/** Creates or replaces a service instance. */
export function ensureService(tx: Transaction, input: Unindexed<NodeService>): Refusal | null {
  const node = tx.tables.nodes.get(input.Node);
  if (node === undefined) return refuse("Missing node registration");
  if (input.Service === "") return refuse("Must provide service name (Service.Service) when service ID is provided");
  const id = input.ID === "" ? input.Service : input.ID;
  const target = input.Proxy["DestinationServiceName"];
  const parts = [id, input.Service, input.Address, typeof target === "string" ? target : ""];
  if (!parts.every(isKeyPart)) return refuseNul("service");
  const key = keyOf(node.Node, id);
  const before = tx.tables.services.records.get(key) ?? null;
  const tagged = withVirtualIp(tx, input);
  if (before !== null && before.ID === id && sameService(before, tagged)) return null;
  tx.writeService(key, before, makeService(tagged, node.Node, id, before?.CreateIndex ?? tx.index, tx.index));
  return null;
}

/** True if the registration matches the stored service. */
export function sameService(existing: NodeService, input: Unindexed<NodeService>): boolean {
  return (
    existing.Service === input.Service &&
    existing.Port === input.Port &&
    existing.Address === input.Address &&
    existing.Kind === input.Kind &&
    existing.SocketPath === input.SocketPath &&
    existing.EnableTagOverride === input.EnableTagOverride &&
    existing.PeerName === input.PeerName &&
    sameData(existing.Tags, input.Tags) &&
    sameData(existing.Meta, input.Meta) &&
    sameData(existing.TaggedAddresses, input.TaggedAddresses) &&
    sameData(existing.Ports, input.Ports) &&
    sameData(existing.Weights, input.Weights) &&
    sameData(existing.Proxy, input.Proxy) &&
    sameData(existing.Connect, input.Connect) &&
    sameData(existing.Locality, input.Locality)
  );
}

function makeService(
  input: Unindexed<NodeService>,
  node: string,
  id: string,
  createIndex: number,
  modifyIndex: number,
): NodeService {
  return {
    Node: node,
    Kind: input.Kind,
    ID: id,
    Service: input.Service,
    Tags: input.Tags,
    Address: input.Address,
    TaggedAddresses: input.TaggedAddresses,
    Meta: input.Meta,
    Port: input.Port,
    Ports: input.Ports,
    SocketPath: input.SocketPath,
    Weights: input.Weights,
    EnableTagOverride: input.EnableTagOverride,
    Proxy: input.Proxy,
    Connect: input.Connect,
    Locality: input.Locality,
    PeerName: input.PeerName,
    CreateIndex: createIndex,
    ModifyIndex: modifyIndex,
  };
}

/** Removes an instance with its checks. */
export function serviceDelete(tx: Transaction, node: string, id: string): void {
  const service = tx.tables.services.get(node, id);
  if (service === undefined) return;
  checksDelete(tx, service);
  tx.writeService(keyOf(service.Node, service.ID), service, null);
}

function checksDelete(tx: Transaction, { Node, ID }: NodeService): void {
  for (const check of tx.tables.checks.ofInstance(Node, ID).slice()) writeCheck(tx, check, null);
}

// Checks.

/** Creates or replaces a check. A service check copies the current name and tags of its service. */
export function ensureCheck(tx: Transaction, input: Unindexed<HealthCheck>): Refusal | null {
  const node = tx.tables.nodes.get(input.Node);
  if (node === undefined) return refuse("Missing node registration");
  const id = input.CheckID === "" ? input.Name : input.CheckID;
  if (id === "") return refuse("Must provide check ID or name");
  const service = input.ServiceID === "" ? undefined : tx.tables.services.get(input.Node, input.ServiceID);
  if (input.ServiceID !== "" && service === undefined) return refuse("Missing service registration");
  const status = input.Status || "critical";
  if (![id, input.ServiceID, input.ServiceName, status].every(isKeyPart)) return refuseNul("check");
  const before = tx.tables.checks.get(input.Node, id) ?? null;
  const after: HealthCheck = {
    Node: node.Node,
    CheckID: id,
    Name: input.Name,
    Status: status,
    Notes: input.Notes,
    Output: input.Output,
    ServiceID: input.ServiceID,
    ServiceName: service === undefined ? input.ServiceName : service.Service,
    ServiceTags: service === undefined ? input.ServiceTags : service.Tags,
    Type: input.Type,
    Interval: input.Interval,
    Timeout: input.Timeout,
    ExposedPort: input.ExposedPort,
    Definition: input.Definition,
    CreateIndex: before?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  if (before === null || !sameCheck(before, after)) writeCheck(tx, before, after);
  // Sessions can bind to a critical check of type "session". Registering it as critical again invalidates them.
  else if (after.Status === "critical") invalidateBoundSessions(tx, after);
  return null;
}

/** True if two checks of one node match. */
export function sameCheck(a: HealthCheck, b: Unindexed<HealthCheck>): boolean {
  return (
    a.CheckID === b.CheckID &&
    a.Status === b.Status &&
    a.Output === b.Output &&
    a.Name === b.Name &&
    a.Notes === b.Notes &&
    a.ServiceID === b.ServiceID &&
    a.ServiceName === b.ServiceName &&
    a.Type === b.Type &&
    a.Interval === b.Interval &&
    a.Timeout === b.Timeout &&
    a.ExposedPort === b.ExposedPort &&
    sameData(a.ServiceTags, b.ServiceTags) &&
    sameData(a.Definition, b.Definition)
  );
}

/** Removes a check and queues the sessions bound to it for invalidation. */
export function checkDelete(tx: Transaction, node: string, checkId: string): void {
  const check = tx.tables.checks.get(node, checkId);
  if (check !== undefined) writeCheck(tx, check, null);
}

// The commands.

/**
 * Registers a node, at most one service on it, and checks, all or nothing. `checks[i].ServiceName` and `ServiceTags`
 * of a service's check are taken from the service. With `skipNodeUpdate` a node that exists is left as it is.
 * A `Node` of "" in the service or in a check means the node named in `node`.
 */
export interface CatalogRegister {
  type: "catalog.register";
  node: Unindexed<Node>;
  service: Unindexed<NodeService> | null;
  checks: Unindexed<HealthCheck>[];
  skipNodeUpdate: boolean;
}

/** Registers everything in the command, or refuses the whole command. */
export const registerCommand: CommandDescriptor<CatalogRegister, true> = {
  type: "catalog.register",
  formatVersion: 1,
  metric: ["register"],
  fields: { node: nodeForm, service: nullable(serviceForm), checks: list(checkForm), skipNodeUpdate: flag },
  apply(tx, { node, service, checks, skipNodeUpdate }) {
    const existing = tx.tables.nodes.get(node.Node);
    if (existing === undefined || !(skipNodeUpdate || sameNode(existing, node))) {
      const refusal = ensureNode(tx, node);
      if (refusal !== null) return within("failed inserting node", refusal);
    }
    if (service !== null) {
      const refusal = ensureService(tx, service.Node === node.Node ? service : { ...service, Node: node.Node });
      if (refusal !== null) return within("failed inserting service", refusal);
    }
    for (const check of checks) {
      const refusal = registerCheck(tx, node.Node, check.Node === "" ? { ...check, Node: node.Node } : check);
      if (refusal !== null) return refusal;
    }
    return true;
  },
};

function registerCheck(tx: Transaction, node: string, check: Unindexed<HealthCheck>): Refusal | null {
  const id = check.CheckID === "" ? check.Name : check.CheckID;
  if (fold(check.Node) !== fold(node)) {
    return refuse(`Node '${check.Node}' for check '${id}' doesn't match register request node '${node}'`);
  }
  if (check.ServiceID !== "" && tx.tables.services.get(node, check.ServiceID) === undefined) {
    return refuse(`Unknown service ID '${check.ServiceID}' for check ID '${id}'`);
  }
  const refusal = ensureCheck(tx, check);
  return refusal === null ? null : within(`failed inserting check on node ${JSON.stringify(node)}`, refusal);
}

/** Removes a service and its checks (`serviceId`), a check (`checkId`), or else the node and everything on it. */
export interface CatalogDeregister {
  type: "catalog.deregister";
  node: string;
  serviceId: string;
  checkId: string;
}

/**
 * Removes the service if one is named, otherwise the check, otherwise the node. A missing target is a no-op.
 * `URL_NODE` goes with its last URL.
 */
export const deregisterCommand: CommandDescriptor<CatalogDeregister, true> = {
  type: "catalog.deregister",
  formatVersion: 1,
  metric: ["deregister"],
  fields: { node: text, serviceId: text, checkId: text },
  apply(tx, { node, serviceId, checkId }) {
    if (serviceId !== "") serviceDelete(tx, node, serviceId);
    else if (checkId !== "") checkDelete(tx, node, checkId);
    else nodeDelete(tx, node);
    if (tx.changes.some(({ table }) => table === "urlChecks") && tx.tables.services.onNode(URL_NODE).length === 0)
      nodeDelete(tx, URL_NODE);
    return true;
  },
};
