// An agent's calls to and from other agents: sealed on its own ports, and protected by a token at gateways.
import type { AgentConfig } from "../config/config-types.ts";
import type { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import { CallDrain } from "../rpc/call-drain.ts";
import { OpenAnswers } from "../rpc/call-pages.ts";
import { type CallServer, serveAction, serveCalls } from "../rpc/call-server.ts";
import { type GatewayCaller, GatewayDoor } from "../rpc/gateway-door.ts";
import { LEGACY_CALLS } from "../rpc/legacy-calls.ts";
import { PeerClient, PeerDoor } from "../rpc/peer-door.ts";
import { RequestIds, RequestOutcomes } from "../rpc/request-ids.ts";
import { memberMaintenance } from "./actions/maintenance.ts";
import { callableEndpoints, isAllowedAtGateway } from "./actions/registry.ts";
import type { Agent } from "./agent.ts";
import { Encryption } from "./keys/encryption.ts";
import { memberHandler, memberPeers } from "./pool/member-calls.ts";
import { BACKUP_PART_PATH } from "./serving/backups.ts";
import { serverAddress } from "./serving/server-role.ts";
import type { Logger } from "./telemetry/logs.ts";
import { gatewayPeers } from "./wan/gateway-tokens.ts";

/** The dependencies of `PeerNetwork`. */
export interface PeerNetworkOptions {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Answers a call on the path of a gossip pool. Returns null for any other path. */
  answerGossip(path: string, bytes: Uint8Array, from: string, isSealed: boolean): Promise<Uint8Array> | null;
}

/** The paths that a gateway serves, besides forwarded requests and pings. */
const GATEWAY_PATHS = [
  BACKUP_PART_PATH,
  ...LEGACY_CALLS.flatMap(({ path, isAtGateway }) => (isAtGateway ? [path] : [])),
];

/** Both directions of one agent's calls. */
export class PeerNetwork {
  readonly encryption: Encryption;
  readonly client: PeerClient;
  /** Calls members of the LAN pool at their gossip addresses. */
  readonly memberClient: PeerClient;
  /** Takes the calls that arrive on the server port. */
  readonly door: PeerDoor;
  readonly gateway: GatewayDoor;
  readonly drain: CallDrain;
  readonly #behindGateway: Record<GatewayCaller, PeerDoor>;
  readonly #memberDoor: PeerDoor;
  readonly #outcomes: RequestOutcomes;
  readonly #answers: OpenAnswers;
  #config: AgentConfig;

  constructor({ config, platform, timers, logger, answerGossip }: PeerNetworkOptions) {
    this.#config = config;
    this.encryption = new Encryption({
      config,
      platform,
      logger,
      handle: (path, bytes, from, isSealed) =>
        answerMember(path, bytes, from) ??
        answerGossip(path, bytes, from, isSealed) ??
        this.door.handle(path, bytes, from),
    });
    const { peers: others, refusals } = this.encryption;
    const identity = {
      id: config.nodeId,
      datacenter: config.datacenter,
      address: config.server ? serverAddress(config) : "",
    };
    const peers = gatewayPeers({
      others,
      platform,
      timers,
      config,
      remoteDatacenters: () => this.#config.remoteDatacenters,
    });
    this.client = new PeerClient(identity, peers, new RequestIds((length) => platform.random(length)));
    this.#outcomes = new RequestOutcomes(() => platform.now());
    this.#answers = new OpenAnswers(timers, (length) => platform.random(length), config.nodeId);
    this.drain = new CallDrain(timers);
    const bug = (error: unknown): void => logger.error("a call of another agent failed: this is a bug", { error });
    const refused = (from: string, why: string): void => refusals.note(from, why);
    const newDoor = (): PeerDoor => new PeerDoor(identity, bug, refused);
    this.door = newDoor();
    this.#behindGateway = { reader: newDoor(), writer: newDoor(), unchecked: newDoor() };
    this.#memberDoor = newDoor();
    const answerMember = memberHandler(this.#memberDoor, config.datacenter);
    this.memberClient = new PeerClient(
      identity,
      memberPeers(this.encryption, config.datacenter),
      this.client.requestIds.forMembers(),
    );
    this.gateway = new GatewayDoor({
      doors: this.#behindGateway,
      token: config.gatewayToken,
      paths: GATEWAY_PATHS,
      refusals,
    });
  }

  /** Starts answering the requests that other agents forward to this one. */
  serveRequests(agent: Agent): void {
    serveAction(this.#memberDoor, memberMaintenance, { route: agent.route, outcomes: this.#outcomes });
    if (!agent.config.server) return;
    const { route, server, gate, serverRole, datacenter } = agent;
    const host: CallServer = {
      route,
      server,
      gate,
      agent,
      endpoints: callableEndpoints,
      outcomes: this.#outcomes,
      drain: this.drain,
      answers: this.#answers,
    };
    serveCalls(this.door, host);
    serverRole.backups.serve(this.door);
    const servers = () => agent.lan.servers.filter(({ id }) => id !== this.#config.nodeId);
    const others = agent.platform.tables === undefined ? { client: this.client, servers } : undefined;
    for (const [caller, door] of Object.entries(this.#behindGateway)) {
      const admits: CallServer["admits"] = (request) => {
        if (caller !== "unchecked") this.gateway.guard?.check(request, caller === "writer");
        return isAllowedAtGateway(request, datacenter);
      };
      serveCalls(door, { ...host, admits, others });
      serverRole.backups.serve(door);
    }
  }

  reload(config: AgentConfig): void {
    this.#config = config;
    this.gateway.setToken(config.gatewayToken);
  }
}
