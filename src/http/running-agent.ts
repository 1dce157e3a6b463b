// Combines an agent with its HTTP API and exposes the entry points that a runtime calls.
import { Agent, type AgentOptions } from "../agent/agent.ts";
import type { PoolConstructors } from "../agent/pool/pool-constructors.ts";
import { bootstrapEntries } from "../agent/serving/bootstrap-config-entries.ts";
import { refuseUnsupported } from "../agent/unsupported-settings.ts";
import type { AgentConfig } from "../config/agent-config.ts";
import { READ_ONLY } from "../server/writes.ts";
import { HttpApp } from "./app.ts";
import { gatewayGuard } from "./gateway-guard.ts";
import { type Reply, textReply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import type { RouteRow } from "./route-table.ts";
import { routes } from "./routes.ts";

/** A started agent, as a runtime sees it. */
export interface RunningAgent {
  readonly agent: Agent;
  /** Handles one API request as plain data, synchronously if the reply is ready. */
  handle(request: HttpRequest): Reply | Promise<Reply>;
  /** Like `handle`, for a web `Request`. */
  fetch(request: Request, remoteAddress?: string): Promise<Response>;
  /** Answers one DNS message. Returns null if no response should be sent. `from` is the client's address. */
  dns(packet: Uint8Array, transport: "udp" | "tcp", from: string): Uint8Array | null | Promise<Uint8Array | null>;
  /**
   * Handles a call that another agent sent with `Peers.call`. Never rejects: errors are encoded in the reply.
   * @param from the caller's IP address.
   */
  peer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array>;
  /** Authorises and handles calls from datacenters that reach this one through a single address. */
  readonly gateway: Agent["gateway"];
  /** Called when the platform's timer fires. */
  wake(): void;
  /** Applies the reloadable settings. @throws OperationalError for an invalid definition. */
  reload(config: AgentConfig): void;
  /**
   * Transfers leadership, finishes the writes that other agents have forwarded, and refuses their further requests.
   * Call it before `stop` when shutting down without leaving.
   */
  handOver(): Promise<void>;
  /** Leaves the datacenter gracefully. Call `stop` afterwards. */
  leave(): Promise<void>;
  /** Stops immediately. Acknowledged writes are durable. */
  stop(): Promise<void>;
}

/**
 * Creates and starts an agent.
 * @param pools the gossip pool constructors, or null if the agent's only links are the sockets its platform holds.
 * @throws OperationalError that explains the problem and how to fix it.
 */
export async function startAgent(options: AgentOptions, pools: PoolConstructors | null): Promise<RunningAgent> {
  refuseUnsupported(options.config, options.platform);
  // Only servers write these entries, but client agents validate them too.
  if (!options.config.server) bootstrapEntries(options.config);
  const agent = new Agent(options, pools);
  agent.gateway.guard = gatewayGuard(agent.config);
  const app = new HttpApp(agent, options.backupStore === undefined ? routes : routes.map(readOnly));
  await (options.backupStore === undefined ? agent.start() : agent.startReadOnly(options.backupStore));
  return {
    agent,
    handle: (request) => app.handle(request),
    fetch: (request, remoteAddress) => app.fetch(request, remoteAddress),
    dns: (packet, transport, from) => agent.dns(packet, transport, from),
    peer: (path, bytes, from) => agent.peer(path, bytes, from),
    gateway: agent.gateway,
    wake: () => agent.wake(),
    reload: (config) => {
      refuseUnsupported(config, options.platform);
      agent.reload(config);
    },
    handOver: () => agent.handOver(),
    leave: () => agent.leave(),
    stop: async () => {
      await agent.stop();
      app.close();
    },
  };
}

/** A transaction may only read, so the server decides on it. A snapshot would reveal the secrets of tokens. */
function readOnly(route: RouteRow): RouteRow {
  const isAllowed = route.method === "GET" ? route.path !== "/v1/snapshot" : route.path === "/v1/txn";
  return isAllowed ? route : { ...route, handle: () => textReply(403, READ_ONLY) };
}
