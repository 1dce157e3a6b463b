// The data of a service mesh: configuration entries, intentions, discovery chains, gateways and virtual IPs.
// See DESIGN.md.
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Feature } from "../../http/feature.ts";
import { meshSettings } from "./actions/settings.ts";
import { virtualIpEnsure } from "./actions/virtual-ips.ts";
import { bootstrapEntries, writeBootstrapEntries } from "./bootstrap-entries.ts";
import { addLookups } from "./dns.ts";
import * as centralConfig from "./endpoints/central-config.ts";
import * as chainsAndExports from "./endpoints/chains-and-exports.ts";
import * as configEntry from "./endpoints/config-entry.ts";
import * as gateways from "./endpoints/gateways.ts";
import * as intentionWrite from "./endpoints/intention-write.ts";
import * as intention from "./endpoints/intention.ts";
import * as peering from "./endpoints/peering.ts";
import * as virtualIp from "./endpoints/virtual-ip.ts";
import { gatewayRoutes } from "./gateway-routes.ts";
import { withLocalDefaults } from "./local-proxies.ts";
import { meshDataRoutes } from "./routes/chains-and-exports.ts";
import { configRoutes } from "./routes/config-entries.ts";
import { federationStateRoutes } from "./routes/federation-states.ts";
import { gatewayServiceRoutes } from "./routes/gateways.ts";
import { intentionRoutes } from "./routes/intentions.ts";
import { peeringRoutes } from "./routes/peering.ts";

/** The feature. */
export const mesh: Feature = {
  routes: [
    ...configRoutes,
    ...intentionRoutes,
    ...meshDataRoutes,
    ...gatewayServiceRoutes,
    ...peeringRoutes,
    ...federationStateRoutes,
  ],
  endpoints: [
    ...endpointsIn(
      centralConfig,
      chainsAndExports,
      configEntry,
      gateways,
      intentionWrite,
      intention,
      peering,
      virtualIp,
    ),
    meshSettings,
    virtualIpEnsure,
  ],
  gatewayRoutes,
  // Only servers write these entries, but client agents validate them too.
  validate: (config) => void bootstrapEntries(config),
  attach(agent) {
    const { config, logs } = agent;
    const { server } = agent.role;
    addLookups(agent);
    agent.local.amend = (record) => withLocalDefaults(agent, record);
    server?.add({
      led: () => void writeBootstrapEntries(server, bootstrapEntries(config), logs.logger("agent.server")),
    });
    return null;
  },
};
