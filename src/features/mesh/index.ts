// The data of a service mesh: configuration entries, intentions, discovery chains, gateways and virtual IPs.
import { meshSettings } from "../../agent/actions/mesh-settings.ts";
import { virtualIpEnsure } from "../../agent/actions/virtual-ips.ts";
import { bootstrapEntries, writeBootstrapEntries } from "../../agent/serving/bootstrap-config-entries.ts";
import { configRoutes } from "../../http/config.ts";
import type { Feature } from "../../http/feature.ts";
import { intentionRoutes } from "../../http/intentions.ts";
import { meshDataRoutes } from "../../http/mesh-data.ts";
import { peeringRoutes } from "../../http/peering.ts";

/** The feature. */
export const mesh: Feature = {
  routes: [...configRoutes, ...intentionRoutes, ...meshDataRoutes, ...peeringRoutes],
  endpoints: [meshSettings, virtualIpEnsure],
  attach({ config, logs, role: { server } }) {
    // Only servers write these entries, but client agents validate them too.
    const entries = bootstrapEntries(config);
    server?.add({ led: () => void writeBootstrapEntries(server, entries, logs.logger("agent.server")) });
    return null;
  },
};
