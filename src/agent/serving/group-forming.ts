// Forms a Raft group from the servers of the LAN pool, and keeps its cluster id, its level and its witness.
import { notLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient } from "../../rpc/peer-calls.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { ClusterId } from "../pool/cluster-id.ts";
import { serversOf, serverWithId } from "../pool/known-servers.ts";
import { serverAddress, splitHostPort } from "../pool/member-address.ts";
import { catalogMember } from "../pool/member-tags.ts";
import { ServerSeeker } from "../pool/rejoin-without-server.ts";
import { BootstrapDirectory } from "./bootstrap-polling.ts";
import { Founders } from "./founding-servers.ts";
import { GroupLevel, type LevelObstacle, wantedLevel } from "./group-level.ts";
import { WitnessEnlistment } from "./witness-enlistment.ts";

const LEVEL_ROUND_MS = 200;
const LEVEL_ROUNDS_MAX = 20;

/** The dependencies of `GroupForming`. */
export interface GroupFormingOptions extends Pick<ServerOptions, "log">, AgentBasics {
  readonly client: PeerClient;
  readonly lan: LanPools;
  readonly server: Server;
  clusterIdChanged(): void;
}

/** One server's part in that. */
export class GroupForming implements ServerPart {
  readonly cluster: ClusterId;
  readonly directory: BootstrapDirectory;
  readonly witness: WitnessEnlistment;
  readonly #options: GroupFormingOptions;
  readonly #founders: Founders;
  readonly #level: GroupLevel;
  readonly #seeker: ServerSeeker;

  constructor(options: GroupFormingOptions) {
    const { config, platform, timers, server, lan, log } = options;
    this.#options = options;
    const cluster = (this.cluster = new ClusterId({
      blobs: platform.blobs,
      changed: options.clusterIdChanged,
      failed: (error) => log("error", "failed to write the cluster's id", { error }),
    }));
    this.#founders = new Founders(platform.raftFiles ?? platform.blobs);
    this.#level = new GroupLevel(server, wantedLevel(config), uuid(platform.random(16)), log.bind(null, "info"));
    this.directory = new BootstrapDirectory({
      ...options,
      cluster,
      level: this.#level,
      founders: this.#founders,
      self: () => catalogMember(lan.pool.self),
      address: serverAddress(config),
      expect: config.readReplica ? 0 : config.bootstrapExpect,
      peers: () => this.#peers,
    });
    this.witness = new WitnessEnlistment({ ...options, address: config.witness?.address ?? null, cluster });
    this.#seeker = new ServerSeeker({
      timers,
      isFound: () => this.#isWithLeader,
      seek: () => lan.seek([...this.#groupHosts, ...config.retryJoin.addresses]),
      turnedAway: () => {},
    });
  }

  /** Reads what is stored, before the server starts. */
  async load(): Promise<void> {
    await this.cluster.load();
    await this.#founders.load();
  }

  started(): void {
    this.directory.start();
    // Until the others are up, a DNS name in `retry_join` may resolve to this server only.
    if (!this.#isWithLeader) this.seek();
  }

  led(): void {
    this.cluster.leading(this.#options.server.raft.configuration);
  }

  stop(): void {
    this.#seeker.stop();
  }

  /** Looks for the leader, which may be missing from the pool. */
  seek(): void {
    this.#seeker.lost();
  }

  /** A single server has no others to ask for their levels. */
  async raiseLevelIfAlone(): Promise<void> {
    if (this.#options.server.alone) await this.#level.heard(new Map());
  }

  /** Lets the level rise as soon as all servers support it, and does not wait for that. */
  wantLevel(level: number): Promise<void> {
    this.#level.want(level);
    return this.raiseLevelIfAlone();
  }

  /** Raises the group's level, as the leader. @throws OperationalError if a server is too old or does not answer. */
  async reachLevel(level: number, feature: string): Promise<void> {
    const { server } = this.#options;
    await this.wantLevel(level);
    for (let round = 0; server.state.level < level; round++) {
      if (round === LEVEL_ROUNDS_MAX)
        throw new OperationalError(
          "refused",
          `${feature} cannot start until all servers are up and support format version ${level}: see "proconsul members -detailed"`,
        );
      this.directory.memberChanged();
      await server.untilChange(LEVEL_ROUND_MS);
    }
  }

  /**
   * Like `reachLevel`, for a client's write. Clients come in numbers, so it gives up after the first round of polling
   * that finds a server in the way. @throws OperationalError with status 503 and that server's name.
   */
  async reachLevelForWrite(level: number, feature: string): Promise<void> {
    const { server } = this.#options;
    const earlier = this.#level.obstacle;
    const giveUp = this.#level.ask(level);
    try {
      // Without a live server to ask, there is no round of polling.
      if (server.alone || this.#peers.length === 0) await this.#level.heard(new Map());
      for (let round = 0; server.state.level < level; round++) {
        if (!server.leading) throw notLeader();
        const { obstacle } = this.#level;
        if (round === LEVEL_ROUNDS_MAX || (obstacle !== null && obstacle !== earlier)) {
          const needs = `${feature} cannot be used until all servers are up and support format version ${level}`;
          throw new OperationalError("refused", `${needs}, but ${this.#describe(obstacle)}`, { status: 503 });
        }
        this.directory.memberChanged();
        await server.untilChange(LEVEL_ROUND_MS);
      }
    } finally {
      giveUp();
    }
  }

  #describe(obstacle: LevelObstacle | null): string {
    if (obstacle === null) return 'not all have confirmed that: see "proconsul members -detailed", and try again';
    const name = serverWithId(this.#options.lan.serverMembers, obstacle.id)?.name ?? obstacle.id;
    return `the server ${name} ${obstacle.isOlder ? "runs an older version: upgrade it" : "does not answer: start or remove it"}`;
  }

  /** The other servers of the pool that can be called. */
  get #peers(): Peer[] {
    const { lan, config } = this.#options;
    return serversOf(lan.serverMembers, config.datacenter).filter(({ id }) => id !== config.nodeId);
  }

  /** True if this server leads, or the leader is a member of the pool. */
  get #isWithLeader(): boolean {
    const { leading, leaderPeer } = this.#options.server;
    return leading || (leaderPeer !== null && this.#peers.some(({ id }) => id === leaderPeer.id));
  }

  /** The hosts of the group's servers. They usually all use the same gossip port. */
  get #groupHosts(): string[] {
    const { servers } = this.#options.server.raft.configuration;
    return servers.flatMap(({ address, witness }) => (witness === true ? [] : [splitHostPort(address).host]));
  }
}
