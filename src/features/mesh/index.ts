// The data of a service mesh: configuration entries, intentions, discovery chains, gateways and virtual IPs.
// See DESIGN.md.
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Feature } from "../../http/feature.ts";
import { NO_GATEWAYS } from "../../types/no-gateways.ts";
import { lazy } from "../../util/lazy.ts";
import { addLookups } from "./dns.ts";
import * as centralConfig from "./endpoints/central-config.ts";
import { ExposedChecks } from "./exposed-checks.ts";
import { withLocalDefaults } from "./local-proxies.ts";

const loadBootstrap = lazy(() => import("./bootstrap-entries.ts"));

/** The feature. */
export const mesh: Feature = {
  // These replace queries of the core, so they cannot come later.
  endpoints: endpointsIn(centralConfig),
  // Only servers write these entries, but client agents validate them too.
  async validate(config) {
    if (config.configEntries.length > 0) (await loadBootstrap()).bootstrapEntries(config);
  },
  async attach(agent) {
    const { config, logs } = agent;
    const { server } = agent.role;
    addLookups(agent);
    agent.local.amend = (record) => withLocalDefaults(agent, record);
    agent.local.state.subscribe((change) => {
      if (change.type === "service-set" && change.record.service.Kind.endsWith("-gateway"))
        agent.log.warn(`no proxy runs for a service, because ${NO_GATEWAYS}`, { service: change.id });
    });
    // A hosted agent has no gRPC port, and so no sidecars.
    const exposed = traitsOf(agent.platform).isHosted ? null : new ExposedChecks(agent);
    const part = exposed && { stop: () => exposed.stop() };
    if (server === null || config.configEntries.length === 0) return part;
    const { bootstrapEntries, writeBootstrapEntries } = await loadBootstrap();
    server.add({
      led: () => void writeBootstrapEntries(server, bootstrapEntries(config), logs.logger("agent.server")),
    });
    return part;
  },
};
