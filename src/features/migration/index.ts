// The move from a running Consul, and back. Most of its code is loaded on demand. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { migrationRead, migrationRestoring, migrationStatus, migrationStep, migrationWrite } from "./actions.ts";
import { AgentMigration, type MigrationLoader, migrations } from "./link.ts";
import { migrationRoutes, relaying } from "./routes.ts";

/** The options of `createAgent` that this feature reads. */
export interface MigrationOptions {
  /** Set by a runtime that can migrate from Consul. */
  migration?: MigrationLoader | undefined;
}

/** The feature. */
export const migration: Feature<MigrationOptions> = {
  routes: migrationRoutes,
  endpoints: [migrationRead, migrationRestoring, migrationStatus, migrationStep, migrationWrite],
  attach(agent, options) {
    const link = new AgentMigration(agent, options.migration);
    migrations.set(agent, link);
    if (link.isSupported) agent.route.detour = link;
    return { start: () => link.start(), stop: () => link.stop(), wrap: (row) => relaying(agent, row) };
  },
};
