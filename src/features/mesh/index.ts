// The data of a service mesh: configuration entries, intentions, discovery chains, gateways and virtual IPs.
import type { Feature } from "../../http/feature.ts";
import { meshSettings } from "./actions/settings.ts";
import { virtualIpEnsure } from "./actions/virtual-ips.ts";
import { bootstrapEntries, writeBootstrapEntries } from "./bootstrap-entries.ts";
import { addLookups } from "./dns.ts";
import { meshDataRoutes } from "./routes/chains-and-exports.ts";
import { configRoutes } from "./routes/config-entries.ts";
import { intentionRoutes } from "./routes/intentions.ts";
import { peeringRoutes } from "./routes/peering.ts";
import { gatewayRoutes } from "./gateway-routes.ts";

/** The feature. */
export const mesh: Feature = {
  gatewayRoutes,
  routes: [...configRoutes, ...intentionRoutes, ...meshDataRoutes, ...peeringRoutes],
  endpoints: [meshSettings, virtualIpEnsure],
  attach(agent) {
    const { config, logs } = agent;
    const { server } = agent.role;
    addLookups(agent);
    // Only servers write these entries, but client agents validate them too.
    const entries = bootstrapEntries(config);
    server?.add({ led: () => void writeBootstrapEntries(server, entries, logs.logger("agent.server")) });
    return null;
  },
};
