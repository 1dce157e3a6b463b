// The move from a running Consul, and back. Most of its code is loaded on demand. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";
import { isConsulState } from "../../util/snapshot-tar.ts";
import { AgentMigration, type MigrationLoader, migrations } from "./agent-migration.ts";
import { relaying } from "./routes.ts";

/** The options of `createAgent` that this feature reads. */
export interface MigrationOptions {
  /** Set by a runtime that can migrate from Consul. */
  migration?: MigrationLoader | undefined;
}

const loadRestore = lazy(() => import("./restore.ts"));

/** The feature. */
export const migration: Feature<MigrationOptions> = {
  attach(agent, options) {
    const link = new AgentMigration(agent, options.migration);
    migrations.set(agent, link);
    if (link.isSupported) agent.route.detour = link;
    if (agent.config.server)
      agent.serverRole.restoreForeign = (state, origin, how) =>
        isConsulState(state) ? loadRestore().then((code) => code.restoreConsulState(agent, state, origin, how)) : null;
    return { start: () => link.start(), stop: () => link.stop(), wrap: (row) => relaying(agent, row) };
  },
};
