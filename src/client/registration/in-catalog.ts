// A registration that is written to the catalog, under a node of its own.
//
// The catalog has no TTL, so it cannot tell a live copy from a dead predecessor. A new process therefore takes the
// service's name as its ID. If a live copy had it, that one moves to an ID of its own at its next heartbeat.
import type { CatalogArea } from "../api/catalog.ts";
import { inLane } from "../budget/budget.ts";
import type { RegistrationTarget, RegisteredService } from "./place.ts";
import { addressOf, idWith } from "./place.ts";
import type { ClientError } from "../transport.ts";

/** The node that the instance belongs to. */
export interface RegisteredNode {
  Node: string;
  Address: string;
  Meta?: Record<string, string>;
}

/** Each heartbeat writes the whole entry, which also restores one that was lost. */
export function inCatalog(
  catalog: CatalogArea,
  { Name, ...service }: RegisteredService,
  { Node, Address, Meta }: RegisteredNode,
): RegistrationTarget {
  const address = addressOf(service);
  const ownId = service.ID ?? idWith(Name, address || "0");
  let id = service.ID ?? Name;
  let isRegistered = false;

  const settle = async (signal: AbortSignal): Promise<void> => {
    if (id === ownId) return;
    const read = await catalog.node(Node, inLane("renewals", { signal })).catch((error: ClientError) => {
      if (error.status !== 403) throw error;
    });
    const services = new Map(Object.entries(read?.value?.Services ?? {}));
    const holder = services.get(Name);
    if (services.has(ownId) || (isRegistered && holder && addressOf(holder) !== address)) id = ownId;
  };

  return {
    get id() {
      return id;
    },
    async report(Status, Output, signal) {
      await settle(signal);
      const Check = { Node, CheckID: `service:${id}`, Name: `Service '${Name}' check`, ServiceID: id, Status, Output };
      const NodeMeta = { "external-node": "true", ...Meta };
      await catalog.register(
        { Node, Address, NodeMeta, Service: { ...service, ID: id, Service: Name }, Check },
        inLane("renewals", { signal }),
      );
      isRegistered = true;
    },
    async leave(signal) {
      // A write may have arrived although its reply did not.
      isRegistered = true;
      await settle(signal);
      await catalog.deregister({ Node, ServiceID: id }, inLane("renewals", { signal }));
    },
  };
}
