// Starts an agent with its features, and gives a runtime the entry points: HTTP, DNS, other agents' calls and the
// timer.
import { memberMaintenance } from "./agent/actions/remote-maintenance.ts";
import type { CoreOptions } from "./agent/agent-options.ts";
import { Agent } from "./agent/agent.ts";
import type { PoolConstructors } from "./agent/pool/pool-constructors.ts";
import type { AgentRole } from "./agent/role.ts";
import { refuseUnsupported } from "./agent/unsupported-settings.ts";
import { ConfiguredWatches } from "./agent/watch/watches.ts";
import { refuseOldRuntime } from "./client/old-runtime.mjs";
import type { AgentConfig } from "./config/agent-config.ts";
import { loadPatterns } from "./filter/regex.ts";
import type { TlsConnection } from "./platform.ts";
import type { GatewayDispatcher } from "./rpc/wire/gateway-incoming.ts";
import { lazy } from "./util/lazy.ts";
import type { HeaderRoom } from "./http/body-budget.ts";
import { HttpApp } from "./http/app.ts";
import type { Api, Feature, FeaturePart } from "./http/feature.ts";
import { gatewayGuard } from "./http/gateway-guard.ts";
import type { Reply } from "./http/reply.ts";
import type { HttpRequest } from "./http/request.ts";
import type { RouteRow } from "./http/route-table.ts";
import { core, routesOf, withRest } from "./http/core-api.ts";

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
   * @param connection the one that the call came on, if it has a channel binding.
   */
  peer(path: string, bytes: Uint8Array, from: string, connection?: TlsConnection): Promise<Uint8Array>;
  /** Authorises and handles calls from datacenters that reach this one through a single address. */
  readonly gateway: GatewayDispatcher;
  /** For listeners that see headers arrive. */
  readonly headerRoom: HeaderRoom;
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

/** What an entry point builds its agents from. */
export interface AgentBuild<O> {
  /** Null if the agent's only links are the sockets that its platform holds. */
  readonly pools: PoolConstructors | null;
  readonly features: readonly Feature<O>[];
  /** Loads rarely used code on demand, where every start pays for it. An agent on a machine loads it at once. */
  readonly isLean?: boolean;
}

/** A client agent never loads Raft or the store. */
const loadServerRole = lazy(() => import("./agent/serving/server-role.ts"));
/** Nor does a Worker's start pay for what only a client agent needs. */
const loadClientRole = lazy(() => import("./agent/client-role.ts"));

async function roleMaker(
  { config, bootstrap }: CoreOptions,
  pools: PoolConstructors | null,
): Promise<(agent: Agent) => AgentRole> {
  if (!config.server) {
    const { ClientRole } = await loadClientRole();
    return (agent) => new ClientRole(agent);
  }
  const { ServerRole } = await loadServerRole();
  return (agent) => new ServerRole(agent, { bootstrap, pools });
}

/** Creates and starts an agent. @throws OperationalError that explains the problem and how to fix it. */
export async function startAgent<O>(
  options: CoreOptions & O,
  { pools, features, isLean = false }: AgentBuild<O>,
): Promise<RunningAgent> {
  refuseOldRuntime();
  refuseUnsupported(options.config, options.platform);
  for (const feature of features) await feature.validate?.(options.config);
  const agent = new Agent(options, pools, await roleMaker(options, pools));
  const { network, config, platform, timers, route, tokens, log: logger } = agent;
  // These use the agent's actions, so the agent cannot know them.
  network.memberActions.set(memberMaintenance.name, memberMaintenance);
  network.serveMembers(route);
  agent.add(
    new ConfiguredWatches({
      config,
      platform,
      timers,
      logger,
      source: { route, tokens, waitMs: config.defaultQueryTimeMs },
    }),
  );
  network.gateway.guard = gatewayGuard(config, features);
  const parts: FeaturePart[] = [];
  for (const feature of features) {
    const part = await feature.attach?.(agent, options);
    if (part) parts.push(part);
  }
  for (const part of parts) agent.add(part);
  const app = new HttpApp(agent, parts);
  const serve = (apis: readonly Api[], routes: readonly RouteRow[]): void => {
    for (const endpoint of apis.flatMap(({ endpoints = [] }) => endpoints))
      agent.endpoints.set(endpoint.name, endpoint);
    for (const action of apis.flatMap(({ memberActions = [] }) => memberActions))
      network.memberActions.set(action.name, action);
    app.serve(routes);
  };
  const first = [core, ...features];
  agent.loadRest = async () => {
    const whole = await withRest(first);
    if (agent.loadRest !== null) serve(whole, routesOf(whole));
    agent.loadRest = null;
  };
  // The route that merges watches must know them all.
  if (isLean)
    serve(
      first,
      routesOf(first).filter(({ path }) => path !== "/v1/watch"),
    );
  else await Promise.all([agent.loadRest(), loadPatterns()]);
  await agent.start();
  return {
    agent,
    handle: (request) => app.receive(request),
    fetch: (request, remoteAddress) => app.fetch(request, remoteAddress),
    dns: (packet, transport, from) => agent.dns.handle(packet, transport, from),
    peer: (...call) => network.peer(...call),
    gateway: network.gateway,
    headerRoom: app.bodies,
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
