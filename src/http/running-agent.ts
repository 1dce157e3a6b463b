// A whole agent: the API on top of it, and the doors that a runtime calls.
import { Agent, type AgentOptions } from "../agent/agent.ts";
import type { PoolConstructors } from "../agent/pool/pool-constructors.ts";
import { bootstrapEntries } from "../agent/serving/bootstrap-config-entries.ts";
import { refuseUnsupported } from "../agent/unsupported-settings.ts";
import type { AgentConfig } from "../config/agent-config.ts";
import { HttpApp } from "./app.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { routes } from "./routes.ts";

/** A whole agent. Its doors are what a runtime calls; everything else is the agent's own business. */
export interface RunningAgent {
  readonly agent: Agent;
  /** Answers one API request with plain data; synchronous when the answer is at hand. */
  handle(request: HttpRequest): Reply | Promise<Reply>;
  /** The same for web requests. */
  fetch(request: Request, remoteAddress?: string): Promise<Response>;
  /** Answers one DNS message; null when there is nothing to answer. `from` is the asker's address. */
  dns(packet: Uint8Array, transport: "udp" | "tcp", from: string): Uint8Array | null | Promise<Uint8Array | null>;
  /**
   * Answers one call of another agent, as `Peers.call` of its platform sent it. Errors are answers too: it never rejects.
   * @param from the IP address that the call comes from.
   */
  peer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array>;
  /** Where datacenters call that know this one by one address alone: says who may come in, and answers. */
  readonly gateway: Agent["gateway"];
  /** The platform's timer has gone off. */
  wake(): void;
  /** Takes over what a reload may change. @throws OperationalError for a definition that cannot be. */
  reload(config: AgentConfig): void;
  /** Has another server lead, if this one does: for one that ends without leaving; `stop` comes after. */
  handOver(): Promise<void>;
  /** Leaves the datacenter gracefully; `stop` comes after. */
  leave(): Promise<void>;
  /** Ends everything at once; what was acknowledged is durable. */
  stop(): Promise<void>;
}

/**
 * Makes an agent and starts it.
 * @param ways how it can be in pools; null for one that is alone but for the sockets that its platform keeps
 * @throws OperationalError that says what is wrong and what to do.
 */
export async function startAgent(options: AgentOptions, ways: PoolConstructors | null): Promise<RunningAgent> {
  refuseUnsupported(options.config);
  // Servers write them; others are told as well what is wrong with their files.
  if (!options.config.server) bootstrapEntries(options.config);
  const agent = new Agent(options, ways);
  const app = new HttpApp(agent, routes);
  await agent.start();
  return {
    agent,
    handle: (request) => app.handle(request),
    fetch: (request, remoteAddress) => app.fetch(request, remoteAddress),
    dns: (packet, transport, from) => agent.dns(packet, transport, from),
    peer: (path, bytes, from) => agent.peer(path, bytes, from),
    gateway: agent.gateway,
    wake: () => agent.wake(),
    reload: (config) => {
      refuseUnsupported(config);
      agent.reload(config);
      app.reload(config);
    },
    handOver: () => agent.handOver(),
    leave: () => agent.leave(),
    stop: () => agent.stop(),
  };
}
