// The actions of a migration from Consul. Their work is done in src/features/migration/live.
import { toRead, toWrite } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import type { CallArgs } from "../../endpoint/gateway-checks.ts";
import { bodyTooLarge } from "../../types/error.ts";
import type { MigrationOutcome, MigrationStatus } from "../../types/migration.ts";
import {
  type ConsulCall,
  type ConsulReply,
  migrationOf,
  type MigrationServer,
  type StepArgs,
} from "./agent-migration.ts";

const STEP_TIMEOUT_MS = 10 * 60_000;
const RELAY_TIMEOUT_MS = 60_000;
/** The largest body that is passed on. Consul applies its own, lower limits. */
export const RELAYED_BYTES_MAX: number = 8 * 1024 * 1024;

const serverOf = async (agent: Agent): Promise<MigrationServer> =>
  (await migrationOf(agent).load()).server as MigrationServer;

/** Reports the phase and the progress. */
export const migrationStatus: AgentAction<{ refreshes: boolean } | null, MigrationStatus> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "migration.status",
  gateway: { route: "/v1/operator/migration", values: null },
  needs: () => [toRead("operator")],
  // The names of nodes and records in the status come from Consul's snapshot, so they need the same permission as a
  // snapshot.
  visible(status, rights) {
    if (rights.meets(toWrite("acl"))) return status;
    const hide = (): string => "<hidden>";
    return {
      ...status,
      Errors: status.Errors.map(hide),
      Unmoved: status.Unmoved.map(({ Locks }) => ({ Node: hide(), Locks })),
      StrayWrites: status.StrayWrites.map(hide),
      LeftOut: status.LeftOut.map(hide),
    };
  },
  run: async (agent, args) => (await serverOf(agent)).status(args?.refreshes !== false),
};

/** Takes a step of the migration, such as `switch` or `back`. It can replace all data and tokens on either side. */
export const migrationStep: AgentAction<StepArgs, MigrationOutcome> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "migration.step",
  gateway: { route: "/v1/operator/migration", values: null },
  needs: () => [toWrite("operator"), toWrite("acl")],
  timeoutMs: STEP_TIMEOUT_MS,
  isUnlimited: true,
  endsWithServer: true,
  run: async (agent, args) => (await serverOf(agent)).step(args),
};

/** The path of a relayed request, for the gateway's guard. */
function relayedPath({ target }: CallArgs): string {
  try {
    return decodeURIComponent(String(target).split("?")[0]!);
  } catch {
    return "/*";
  }
}

/** Passes a read to Consul, which checks the request's token. */
export const migrationRead: AgentAction<ConsulCall, ConsulReply | null> = {
  kind: "action",
  at: "server",
  isWrite: false,
  readsStore: true,
  name: "migration.read",
  gateway: { route: relayedPath, values: null },
  needs: noToken,
  timeoutMs: RELAY_TIMEOUT_MS,
  isUnlimited: true,
  endsWithServer: true,
  run: async (agent, call, { token }) => (await serverOf(agent)).read(call, token),
};

/** Passes a write to Consul. It runs on the leader, so that the switch can wait for it. */
export const migrationWrite: AgentAction<ConsulCall, ConsulReply | null> = {
  ...migrationRead,
  at: "leader",
  isWrite: true,
  name: "migration.write",
  gateway: { route: relayedPath, values: null, bytesMax: RELAYED_BYTES_MAX },
  async run(agent, call, { token }) {
    if ((call?.body?.length ?? 0) > RELAYED_BYTES_MAX) throw bodyTooLarge(RELAYED_BYTES_MAX);
    return (await serverOf(agent)).write(call, token);
  },
};

/** Tells the leader whether this server is still sending a snapshot to Consul. */
export const migrationRestoring: AgentAction<null, boolean> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "migration.restoring",
  gateway: { route: null, values: null },
  needs: noToken,
  timeoutMs: 3000,
  run: async (agent) => (await serverOf(agent)).isRestoring,
};

const RELAYED_PATHS =
  /^\/v1\/(?:kv|txn|session|catalog|health|query|config|coordinate|discovery-chain|watch|peerings?|(?:ex|im)ported-services|connect\/intentions|acl(?!\/explain)|internal\/(?:acl|ui(?!\/self|\/metrics-proxy)))(?:\/|$)/;

/**
 * True if Consul serves this path in the `front` phase, in which our agents pass their requests on to it. The other
 * paths concern an agent or the servers themselves.
 */
export function isRelayedPath(path: string): boolean {
  // Consul routes by the decoded path.
  const decoded = path.replaceAll(/%[0-7][\da-f]/gi, decodeURIComponent);
  return RELAYED_PATHS.test(path) && RELAYED_PATHS.test(decoded);
}
