// The entry point of the migration's code. See ../DESIGN.md.
import type { Agent } from "../../../agent/agent.ts";
import type { Detour } from "../../../rpc/route/route.ts";
import type { MigrationCode } from "../agent-migration.ts";
import type { ConsulTransport } from "./consul-api.ts";
import { serveClient } from "./agent-front.ts";
import { ownCommand, ownQuery } from "./translate-agent-requests.ts";
import { ServerMigration } from "./server.ts";

/** @param transport null if the agent has no `migration` block. */
export function startMigration(agent: Agent, transport: ConsulTransport | null): MigrationCode {
  const detour: Detour = {
    query: (request, here) => ownQuery(agent, request, here),
    command: (request, here) => ownCommand(agent, request, here),
  };
  return {
    ...detour,
    server: agent.config.server ? new ServerMigration(agent, transport) : null,
    serve: (request) => serveClient(agent, request),
  };
}
