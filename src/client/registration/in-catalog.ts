// A registration that is written to the catalog, under a node of its own.
//
// Consul's catalog has no TTL, so it cannot tell a live copy from a dead predecessor. A new process therefore takes the
// service's name as its ID. If a live copy had it, that one moves to an ID of its own at its next heartbeat.
import type { CatalogArea } from "../api/catalog.ts";
import { inLane } from "../budget/budget.ts";
import { isOutage } from "../outage.ts";
import { HEDGE_MS } from "../retries-and-timeouts.ts";
import type { RegistrationTarget, RegisteredService } from "./place.ts";
import { addressOf, idWith } from "./place.ts";
import type { ClientError, Transport } from "../transport.ts";

/** The node that the instance belongs to. */
export interface RegisteredNode {
  Node: string;
  Address: string;
  Meta?: Record<string, string>;
}

/**
 * Each heartbeat sends the whole entry, which also restores one that was lost.
 * @param check further fields of the check
 */
export function inCatalog(
  { transport, catalog }: { transport: Transport; catalog: CatalogArea },
  { Name, ...service }: RegisteredService,
  { Meta, ...node }: RegisteredNode & { NodeMeta?: object },
  check: object,
  ttlMs: number,
): RegistrationTarget {
  const { Node } = node;
  const address = addressOf(service);
  const ownId = service.ID ?? idWith(Name, address || "0");
  let id = service.ID ?? Name;
  let isRegistered = false;

  const settle = async (signal: AbortSignal, silenceMs?: number): Promise<void> => {
    if (id === ownId) return;
    const read = await catalog.node(Node, inLane("renewals", { signal, silenceMs })).catch((error: ClientError) => {
      if (error.status !== 403 && !(silenceMs && isOutage(error))) throw error;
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
      // An overloaded agent keeps reads waiting, but takes heartbeats. So once registered, this read gets little time.
      await settle(signal, isRegistered ? Math.max(ttlMs / 6, HEDGE_MS) : undefined);
      const entry = {
        ...node,
        NodeMeta: { "external-node": "true", ...node.NodeMeta, ...Meta },
        Service: { ...service, ID: id, Service: Name },
        Check: {
          Name: `Service '${Name}' check`,
          ...check,
          Node,
          CheckID: `service:${id}`,
          ServiceID: id,
          Status,
          Output,
        },
      };
      await transport.write("PUT", "catalog/register", inLane("renewals", { signal }), { heartbeat: true }, entry);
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
