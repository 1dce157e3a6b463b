// Forms a Raft group from the servers of the LAN pool, and keeps its cluster id, its level and its witness.
import type { AgentConfig } from "../../config/config-types.ts";
import { notLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient } from "../../rpc/peer-calls.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import { IDEMPOTENCY_LEVEL } from "../../version.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { ClusterId } from "../pool/cluster-id.ts";
import { serversOf, serverWithId } from "../pool/known-servers.ts";
import { serverAddress, splitHostPort } from "../pool/member-address.ts";
import { catalogMember } from "../pool/member-tags.ts";
import { ServerSeeker } from "../pool/rejoin-without-server.ts";
import { BootstrapDirectory } from "./bootstrap-polling.ts";
import { Founders } from "./founding-servers.ts";
import { GroupLevel, type LevelHold, type LevelNeed, type LevelObstacle, wantedLevel } from "./group-level.ts";
import { StrayServers } from "./stray-servers.ts";
import { WitnessEnlistment } from "./witness-enlistment.ts";

const LEVEL_ROUND_MS = 200;
const LEVEL_ROUNDS_MAX = 20;
/** A log begins with the first configuration, and the first leader writes the next entry. */
const FIRST_LEADERS_INDEX = 2;
const RECOVER_ID_MS = 1000;

/** The dependencies of `GroupForming`. */
export interface GroupFormingOptions extends Pick<ServerOptions, "log" | "failed">, AgentBasics {
  readonly client: PeerClient;
  readonly lan: LanPools;
  readonly server: Server;
  clusterIdChanged(): void;
}

/** One server's part in that. */
export class GroupForming implements ServerPart {
  readonly cluster: ClusterId;
  readonly directory: BootstrapDirectory;
  readonly strays: StrayServers;
  readonly witness: WitnessEnlistment;
  readonly #options: GroupFormingOptions;
  readonly #founders: Founders;
  readonly #level: GroupLevel;
  readonly #seeker: ServerSeeker;
  /** The warnings about holds that have been logged. */
  readonly #warned = new Set<string>();

  constructor(options: GroupFormingOptions) {
    const { config, platform, timers, server, lan, log } = options;
    this.#options = options;
    const cluster = (this.cluster = new ClusterId({
      blobs: platform.blobs,
      changed: options.clusterIdChanged,
      failed: (error) => log("error", "failed to write the cluster's id", { error }),
    }));
    const strays = (this.strays = new StrayServers({ ...options, cluster }));
    options.client.cluster = () => cluster.value;
    options.client.misdirected = (peer) => void (peer.address.includes("://") || strays.check(peer));
    this.#founders = new Founders(platform.raftFiles ?? platform.blobs);
    this.#level = new GroupLevel(server, wantedLevel(config), uuid(platform.random(16)), log.bind(null, "info"));
    this.#level.configure(config);
    this.directory = new BootstrapDirectory({
      ...options,
      cluster,
      accepts: (other) => strays.accepts(other),
      newId: () => uuid(platform.random(16)),
      level: this.#level,
      levelsHeard: () => this.#warnOfHolds(),
      founders: this.#founders,
      self: () => catalogMember(lan.pool.self),
      address: serverAddress(config),
      expect: config.readReplica ? 0 : config.bootstrapExpect,
      isDev: config.dev && !config.readReplica,
      peers: () => this.peers,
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

  /** Applies `min_format_version` and `max_format_version`. */
  reload(config: AgentConfig): void {
    if (!this.#level.configure(config)) return;
    this.#warned.clear();
    this.#warnOfHolds();
    // After a failure, the leader's next pass over the members tries again.
    this.raiseLevelIfAlone().catch(() => {});
  }

  foundEmpty(): void {
    // The ID belongs to the log. A server that kept it could found another cluster under it.
    if (this.cluster.value !== "") this.cluster.take("");
    // No server can join a Durable Object, so the level keeps no older one out.
    if (this.#options.platform.tables !== undefined && (this.#level.limit || Infinity) >= IDEMPOTENCY_LEVEL)
      this.#level.want({ level: IDEMPOTENCY_LEVEL, feature: "a new Worker" });
  }

  /** True from this server's pledge until it has a log. */
  get hasPledged(): boolean {
    return this.#founders.pledge.length > 0;
  }

  started(): void {
    this.#nameIfAlone();
    this.directory.start();
    // Until the others are up, a DNS name in `retry_join` may resolve to this server only.
    if (!this.#isWithLeader) this.seek();
  }

  led(): void {
    const { first, proposal } = this.#founders;
    const { raft } = this.#options.server;
    const agreed = first === null ? "" : proposal;
    const isFirstLeader = raft.termAt(FIRST_LEADERS_INDEX) === raft.term;
    this.#nameIfAlone();
    if (agreed !== "" || isFirstLeader) this.cluster.leading(raft.configuration, agreed);
    else void this.#recoverId(raft.term);
  }

  /** An earlier leader may have chosen an ID that this server lacks. A second ID would split the cluster. */
  async #recoverId(term: number): Promise<void> {
    const { server, timers, log } = this.#options;
    const isWanted = (): boolean => this.cluster.value === "" && server.leading && server.raft.term === term;
    while (isWanted()) {
      const isUnnamed = await this.strays.isGroupUnnamed();
      if (!isWanted()) return;
      if (isUnnamed) {
        this.cluster.leading(server.raft.configuration, "");
        return log("warn", "no server has told this leader the cluster's ID, so it chooses a new one", {
          cluster: this.cluster.value,
        });
      }
      await timers.sleep(RECOVER_ID_MS);
    }
  }

  /** A group of one has nobody to agree with, so it has its ID before it answers a call. */
  #nameIfAlone(): void {
    const { server, config, platform } = this.#options;
    const isAlone = server.alone && server.group.servers[0]?.id === config.nodeId;
    if (isAlone && this.cluster.value === "") this.cluster.take(uuid(platform.random(16)));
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
  wantLevel(level: number, feature: string = "a datacenter from init"): Promise<void> {
    this.#level.want({ level, feature });
    this.#warnOfHolds();
    return this.raiseLevelIfAlone();
  }

  /**
   * Raises the group's level, as the leader.
   * @param subject starts the refusal after which the level still rises as soon as it can.
   * @throws OperationalError if a server is too old, does not answer, or holds the level.
   */
  async reachLevel(level: number, feature: string, subject: string = feature): Promise<void> {
    const { server } = this.#options;
    const need = { level, feature };
    const earlier = this.#level.othersHold;
    this.#level.want(need);
    await this.raiseLevelIfAlone();
    for (let round = 0; server.state.level < level; round++) {
      const held = this.#whyHeld(need, earlier);
      if (held !== null) {
        // Otherwise the level would rise when the operator removes the setting, as they must before a downgrade.
        this.#level.withdraw(need);
        throw new OperationalError("refused", held);
      }
      if (round === LEVEL_ROUNDS_MAX)
        throw new OperationalError(
          "refused",
          `${subject} cannot start until all servers are up and support format version ${level}: see "proconsul members -detailed"`,
        );
      this.directory.memberChanged();
      await server.untilChange(LEVEL_ROUND_MS);
    }
  }

  /**
   * Like `reachLevel`, for a client's write. Clients come in numbers, so it gives up after the first round of polling
   * that finds a server in the way. @throws OperationalError with status 503 and that server's name.
   */
  async reachLevelForWrite(level: number, feature: string, accessor: string = ""): Promise<void> {
    const { server } = this.#options;
    const earlier = this.#level.obstacle;
    const earlierHold = this.#level.othersHold;
    const need = { level, feature, ...(accessor !== "" && { accessor }) };
    const giveUp = this.#level.ask(need);
    try {
      // Without a live server to ask, there is no round of polling.
      if (server.alone || this.peers.length === 0) await this.#level.heard(new Map());
      for (let round = 0; server.state.level < level; round++) {
        if (!server.leading) throw notLeader();
        const held = this.#whyHeld(need, earlierHold);
        if (held !== null) throw new OperationalError("refused", held, { status: 503 });
        const { obstacle } = this.#level;
        if (round === LEVEL_ROUNDS_MAX || (obstacle !== null && obstacle !== earlier)) {
          const needs = `${feature} cannot be used until all servers are up and support format version ${level}`;
          throw new OperationalError("refused", `${needs}, but ${this.#describe(obstacle)}`, {
            status: 503,
            subcode: "not-yet-usable",
          });
        }
        this.directory.memberChanged();
        await server.untilChange(LEVEL_ROUND_MS);
      }
    } finally {
      giveUp();
    }
  }

  /** Null if no hold is in the way. @param stale was found before the request, and may have been lifted since. */
  #whyHeld({ level, feature }: LevelNeed, stale: LevelHold | null): string | null {
    const { ownHold, othersHold } = this.#level;
    const hold = [ownHold, othersHold].find((each) => each !== null && each !== stale && each.level < level);
    if (!hold) return null;
    return (
      `${feature}: format version ${level} is needed, but max_format_version on the server ${this.#nameOf(hold.id)} ` +
      `allows only ${hold.level}. Raise or remove that setting once you no longer need to downgrade`
    );
  }

  /** Logs what no request would report: a feature that waits in the background, and a limit that came too late. */
  #warnOfHolds(): void {
    const { server, log } = this.#options;
    const { limit, waiting } = this.#level;
    const warnings = server.leading ? waiting.map((need) => this.#whyHeld(need, null)) : [];
    if (limit > 0 && limit < server.state.level)
      warnings.push(
        `max_format_version is ${limit}, but the servers already use format version ${server.state.level}, which never decreases`,
      );
    for (const warning of warnings) {
      if (warning === null || this.#warned.has(warning)) continue;
      this.#warned.add(warning);
      log("warn", warning);
    }
  }

  #nameOf(id: string): string {
    const { config, lan } = this.#options;
    return id === config.nodeId ? config.nodeName : (serverWithId(lan.serverMembers, id)?.name ?? id);
  }

  #describe(obstacle: LevelObstacle | null): string {
    if (obstacle === null) return 'not all have confirmed that: see "proconsul members -detailed", and try again';
    const name = this.#nameOf(obstacle.id);
    return `the server ${name} ${obstacle.isOlder ? "runs an older version: upgrade it" : "does not answer: start or remove it"}`;
  }

  /** The other servers of the pool that can be called. */
  get peers(): Peer[] {
    const { lan, config } = this.#options;
    return serversOf(lan.serverMembers, config.datacenter).filter(({ id }) => id !== config.nodeId);
  }

  /** True if this server leads, or the leader is a member of the pool. */
  get #isWithLeader(): boolean {
    const { leading, leaderPeer } = this.#options.server;
    return leading || (leaderPeer !== null && this.peers.some(({ id }) => id === leaderPeer.id));
  }

  /** The hosts of the group's servers. They usually all use the same gossip port. */
  get #groupHosts(): string[] {
    const { servers } = this.#options.server.raft.configuration;
    return servers.flatMap(({ address, witness }) => (witness === true ? [] : [splitHostPort(address).host]));
  }
}
