// Answers that are derived from configuration entries: https://developer.hashicorp.com/consul/api-docs/discovery-chain
// and https://developer.hashicorp.com/consul/api-docs/exported-services.
import { toRead } from "../../../acl/rights.ts";
import { everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { compileFilter } from "../../../filter/filter.ts";
import { joined, type Read } from "../../../state/read-results.ts";
import { type ChainRequest, compileChain } from "../config-entry/chain-compiler.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import { items, WILDCARD } from "../config-entry/rule-helpers.ts";
import { exportedServiceFields } from "./filter-fields.ts";
import { typicalServices } from "./gateways.ts";

/** The compiled discovery chain of a service. */
export const discoveryChain: QueryEndpoint<ChainRequest, object> = {
  kind: "query",
  name: "mesh.discovery-chain",
  needs: ({ service }, state) =>
    ["service-defaults", "service-resolver", "service-router", "service-splitter"].flatMap((kind) =>
      storedEntryNeeds(state, kind, service, "read"),
    ),
  visible: everything,
  run(state, request) {
    const reads = new Map<string, Read<unknown>>();
    const chain = compileChain(request, (kind, name) => {
      const read = state.configEntry(kind, name);
      reads.set(keyOf(kind, name), read);
      return read.value;
    });
    const ips = state.virtualIp(request.service);
    const addresses = ips.value && { AutoVirtualIPs: [ips.value.Address], ManualVirtualIPs: ips.value.Manual };
    return joined({ Chain: { ...chain, ...addresses } }, ips, ...reads.values());
  },
  key: (request) => keyOf("mesh.discovery-chain", JSON.stringify(request)),
};

/** The services in the `exported-services` entry, with `*` expanded, sorted by name. Takes a filter. */
export const exportedServiceList: QueryEndpoint<string, { Service: string; Consumers: { Peers: string[] } }[]> = {
  kind: "query",
  name: "mesh.exported-services",
  needs: () => [toRead("mesh")],
  visible: everything,
  run(state, filter) {
    const [entry, all] = [state.configEntry("exported-services", "default"), typicalServices(state)];
    const peers = new Map<string, string[]>();
    for (const { Name, Consumers = [] } of items<{ Name: string; Consumers?: { Peer: string }[] }>(
      entry.value ?? {},
      "Services",
    ))
      for (const service of Name === WILDCARD ? all.value : [Name])
        peers.set(service, [...(peers.get(service) ?? []), ...Consumers.map(({ Peer }) => Peer)]);
    const rows = [...peers.keys()]
      .sort()
      .map((Service) => ({ Service, Consumers: { Peers: [...new Set(peers.get(Service))].sort() } }));
    return joined(filter ? rows.filter(compileFilter(filter, exportedServiceFields)) : rows, entry, all);
  },
  key: (filter) => keyOf("mesh.exported-services", filter),
};
