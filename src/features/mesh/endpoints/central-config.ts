// Reads the central defaults of proxies, for `?merge-central-config` and `enable_central_service_config`.
import {
  type catalogNodeServices,
  type catalogServiceNodes,
  nodeServicesWith,
  serviceNodesWith,
} from "../../../endpoint/catalog.ts";
import { everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { type healthService, healthServiceWith } from "../../../endpoint/health.ts";
import { joined, type StoreRead, type ServiceInstance } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import {
  MergeBudget,
  type ProxyDefaults,
  proxyNames,
  type ProxyNames,
  upstreamOverrides,
  withProxyDefaults,
} from "../config-entry/proxy-merge.ts";

/** The defaults that apply to one proxy. */
export const proxyDefaultsGet: QueryEndpoint<ProxyNames, ProxyDefaults> = {
  kind: "query",
  name: "mesh.proxy-defaults",
  gateway: { route: null },
  needs: ({ service }, state) => storedEntryNeeds(state, "service-defaults", service, "read"),
  visible: everything,
  run(state, { service, upstreams }) {
    const global = state.configEntry("proxy-defaults", "global");
    const own = state.configEntry("service-defaults", service);
    const names = [...upstreams, ...upstreamOverrides(own.value).map(({ Name }) => String(Name))];
    const reads = names.map((name) => state.configEntry("service-defaults", name));
    const protocols = reads.flatMap(({ value }, at) =>
      value?.Protocol ? [[names[at]!, String(value.Protocol)] as const] : [],
    );
    return joined({ global: global.value, own: own.value, protocols }, global, own, ...reads);
  },
  key: ({ service, upstreams }) => keyOf("mesh.proxy-defaults", service, ...upstreams),
};

/** Applies the defaults to the proxies and gateways in a read, which then also depends on the config entries. */
function withCentralConfig<T extends Pick<ServiceInstance, "Service">>(
  state: StateStore,
  read: StoreRead<readonly T[]>,
): StoreRead<readonly T[]> {
  const budget = new MergeBudget();
  const defaults = new Map<string | null, StoreRead<ProxyDefaults>>();
  const rows = read.value.map((row) => {
    const names = proxyNames(row.Service);
    if (names === null) return row;
    const key = proxyDefaultsGet.key(names);
    if (!defaults.has(key)) defaults.set(key, proxyDefaultsGet.run(state, names));
    return { ...row, Service: withProxyDefaults(row.Service, defaults.get(key)!.value, budget) };
  });
  return joined(rows, read, ...defaults.values());
}

/** Takes the place of the core's `health.service`. */
export const mergedHealth: typeof healthService = healthServiceWith(withCentralConfig);

/** Takes the place of the core's `catalog.service`. */
export const mergedServiceNodes: typeof catalogServiceNodes = serviceNodesWith(withCentralConfig);

/** Takes the place of the core's `catalog.node`. */
export const mergedNodeServices: typeof catalogNodeServices = nodeServicesWith(withCentralConfig);
