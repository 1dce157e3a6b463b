// A server's answers to the requests that other agents forward, on its own port and behind its gateway.
import { traitsOf } from "../../host/traits.ts";
import { OpenAnswers } from "../../rpc/forward/forward-in-pages.ts";
import type { CallServer } from "../../rpc/forward/received-call.ts";
import { serveCalls } from "../../rpc/forward/serve-forwarded.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import type { AnyRequest } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { Server } from "../../server/server.ts";
import type { AgentBasics } from "../agent-options.ts";
import { keyringInLanPool } from "../keys/keyring-calls.ts";
import type { PeerNetwork } from "../peer-network.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { replicaReadiness } from "./read-replica-readiness.ts";

/** The parts of the agent that answer. */
export interface CalledAgent extends AgentBasics {
  readonly datacenter: string;
  readonly lan: LanPools;
  readonly network: PeerNetwork;
  readonly links: { readonly isStarved: boolean };
  readonly route: Route;
  readonly gate: Gate;
  readonly endpoints: CallServer["endpoints"];
  readonly loadRest: (() => Promise<void>) | null;
}

/** Starts answering. */
export function serveForwarded(agent: CalledAgent, server: Server): void {
  const { config, datacenter, lan, platform, timers, network, route, gate, endpoints } = agent;
  const { outcomes, drain, gateway } = network;
  const answers = new OpenAnswers(timers, (length) => platform.random(length), config.nodeId);
  const loadRest: CallServer["loadRest"] = () => agent.loadRest?.();
  const ready = config.readReplica ? replicaReadiness(server, () => platform.now()) : undefined;
  const { cluster } = network.client;
  const host: CallServer = {
    route,
    server,
    cluster,
    gate,
    agent,
    endpoints,
    loadRest,
    outcomes,
    drain,
    answers,
    ready,
    isStarved: () => agent.links.isStarved,
    doubtsLeader: () => gate.isOn && !server.group.leaderHasAcls,
  };
  serveCalls(network.dispatcher, { ...host, isServer: (id) => server.group.servers.some((each) => each.id === id) });
  const servers = (): Peer[] => lan.servers.filter(({ id }) => id !== config.nodeId);
  const others = traitsOf(platform).isOnlyServer ? undefined : { client: network.client, servers };
  for (const [caller, dispatcher] of Object.entries(network.behindGateway)) {
    const admits: CallServer["admits"] = (request) => {
      if (caller !== "unchecked") gateway.guard?.check(request, caller === "writer");
      return isAllowedAtGateway(request, datacenter);
    };
    serveCalls(dispatcher, { ...host, admits, others });
  }
}

/** A call through the gateway of the datacenter `own` may access only that datacenter's gossip keys. */
function isAllowedAtGateway({ endpoint, datacenter }: AnyRequest, own: string): boolean {
  if (endpoint === keyringInLanPool) return datacenter === "" || datacenter === own;
  return endpoint.kind !== "action" || endpoint.isClosedAtGateway !== true;
}
