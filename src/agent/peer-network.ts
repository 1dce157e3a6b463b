// An agent's calls to and from other agents: sealed on its own ports, and protected by a token at gateways.
import type { AgentConfig } from "../config/config-types.ts";
import type { Peers, TlsConnection } from "../platform.ts";
import { CallDrain } from "../rpc/forward/drain-forwarded.ts";
import { serveAction } from "../rpc/forward/serve-forwarded.ts";
import { type GatewayCaller, GatewayDispatcher } from "../rpc/wire/gateway-incoming.ts";
import { PeerClient, PeerDispatcher } from "../rpc/wire/peer-calls.ts";
import { RequestIds, RequestOutcomes } from "../rpc/forward/deduplicate-commands.ts";
import type { AnyEndpoint } from "../rpc/request.ts";
import type { Route } from "../rpc/route/route.ts";
import type { AgentBasics } from "./agent-options.ts";
import { Encryption } from "./keys/encryption.ts";
import { memberHandler, memberPeers } from "./keys/member-calls.ts";
import type { Part } from "./agent-part.ts";
import { serverAddress } from "./pool/member-address.ts";
import type { Logger } from "./telemetry/logger.ts";
import { gatewayPeers } from "./wan/gateway-tokens.ts";

/** The dependencies of `PeerNetwork`. */
export interface PeerNetworkOptions extends AgentBasics {
  readonly logger: Logger;
  /** Answers a call on the path of a gossip pool. Returns null for any other path. */
  answerGossip(path: string, bytes: Uint8Array, from: string, isSealed: boolean): Promise<Uint8Array> | null;
}

/** Both directions of one agent's calls. */
export class PeerNetwork implements Part {
  /** The actions that other members of the LAN pool may call on this agent, by name. It is filled before the start. */
  readonly memberActions: Map<string, AnyEndpoint> = new Map();
  readonly encryption: Encryption;
  readonly client: PeerClient;
  /** Calls members of the LAN pool at their gossip addresses. */
  readonly memberClient: PeerClient;
  /** Takes the calls that arrive on the server port. */
  readonly dispatcher: PeerDispatcher;
  readonly gateway: GatewayDispatcher;
  readonly drain: CallDrain;
  /** Take the calls that arrive through the datacenter gateway, one dispatcher for each kind of caller. */
  readonly behindGateway: Record<GatewayCaller, PeerDispatcher>;
  readonly outcomes: RequestOutcomes;
  /**
   * By path, the handlers of calls from agents that have no gossip key yet. If a handler returns null, the call is
   * treated like any other, and goes to `encryption`.
   */
  readonly unsealed: Map<string, (bytes: Uint8Array, from: string) => Promise<Uint8Array> | null> = new Map();
  /** Set by a feature. Returns its own transport for an address in another datacenter, or null. */
  transportTo: (address: string, datacenter: string) => Peers | null = () => null;
  readonly #memberDispatcher: PeerDispatcher;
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
        this.dispatcher.handle(path, bytes, from),
    });
    const { peers: others, refusals } = this.encryption;
    const identity = {
      id: config.nodeId,
      datacenter: config.datacenter,
      address: config.server ? serverAddress(config) : "",
    };
    const usual = gatewayPeers({
      others,
      platform,
      timers,
      config,
      remoteDatacenters: () => this.#config.remoteDatacenters,
    });
    const peers: Peers = {
      call: (address, path, body, timeoutMs, sending, datacenter, tracker) =>
        ((datacenter && this.transportTo(address, datacenter)) || usual).call(
          address,
          path,
          body,
          timeoutMs,
          sending,
          datacenter,
          tracker,
        ),
    };
    this.client = new PeerClient(identity, peers, new RequestIds((length) => platform.random(length)), timers);
    this.outcomes = new RequestOutcomes(() => platform.now());
    this.drain = new CallDrain(timers);
    const bug = (error: unknown): void => logger.error("a call of another agent failed: this is a bug", { error });
    const refused = (from: string, why: string): void => refusals.note(from, why);
    const newDispatcher = (): PeerDispatcher => new PeerDispatcher(identity, bug, refused);
    this.dispatcher = newDispatcher();
    this.behindGateway = { reader: newDispatcher(), writer: newDispatcher(), unchecked: newDispatcher() };
    this.#memberDispatcher = newDispatcher();
    const answerMember = memberHandler(this.#memberDispatcher, config.datacenter);
    this.memberClient = new PeerClient(
      identity,
      memberPeers(this.encryption, config.datacenter),
      this.client.requestIds.forMembers(),
      timers,
    );
    this.gateway = new GatewayDispatcher({ dispatchers: this.behindGateway, token: config.gatewayToken, refusals });
  }

  /** Lets the members of the LAN pool call `memberActions`. */
  serveMembers(route: Route): void {
    serveAction(this.#memberDispatcher, this.memberActions, { route, outcomes: this.outcomes });
  }

  /** Answers a call from another agent. `from` is its IP address. Errors become replies, so it never rejects. */
  peer(path: string, bytes: Uint8Array, from: string, connection?: TlsConnection): Promise<Uint8Array> {
    return this.unsealed.get(path)?.(bytes, from) ?? this.encryption.peer(path, bytes, from, connection);
  }

  load(): Promise<void> {
    return this.encryption.start();
  }

  /** Finishes the writes that other agents have forwarded, and refuses their further requests. */
  handOver(): Promise<void> {
    return this.drain.start();
  }

  reload(config: AgentConfig): void {
    this.#config = config;
    this.gateway.setToken(config.gatewayToken);
  }
}
