// Keeps a client agent with its cluster. It learns the ID from its first servers, names it in every forwarded call,
// and advertises it in a tag, by which the pools of other clusters refuse it. It changes its cluster only when each of
// its servers answers for another one or has been silent for two minutes, or when a rebuild has replaced them.
// src/agent/DESIGN.md has the reasons.
import type { MemberView, Tags } from "../../gossip/types.ts";
import type { Timer } from "../../host/timers.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { askCluster, type Successor } from "../../rpc/servers/which-cluster.ts";
import { CLUSTER_WAIT_MS } from "../../types/cluster-pin.ts";
import { strayWarning } from "../../types/stray-server.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { Random } from "../../util/random.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { LanPools } from "./choose-lan-pool.ts";
import { CLUSTER_ID_BLOB, CLUSTER_TAG, ClusterId } from "./cluster-id.ts";
import { formerServerAddresses, serverWithId } from "./known-servers.ts";
import { memberTags } from "./member-tags.ts";
import { clientPauseMs, ServerSeeker } from "./rejoin-without-server.ts";
import { type RememberedServer, RememberedServers } from "./remembered-servers.ts";

/** The parts of the agent that `ClientCluster` uses. */
export interface ClusteredAgent extends AgentBasics {
  readonly log: Logger;
  readonly lan: LanPools;
  readonly network: { readonly client: PeerClient };
  readonly random: Random;
  readonly moreTags: ReadonlyMap<string, string>;
}

/**
 * The agent keeps asking an absent server which cluster it is in. The pause doubles, up to this many times
 * `clientPauseMs`.
 */
const PAUSES_MAX = 16;
/**
 * Before the agent moves to a rebuilt cluster, it asks its old servers once more, and waits this long for an answer.
 */
const LAST_QUESTION_MS = 1500;
const GONE = "this client's cluster is gone: it may now join another with the same datacenter name";
const STAYS =
  "retry_join leads to another cluster, but this agent stays with its own while one of its servers may have the data. " +
  `To move it on purpose, let it leave, delete the file ${CLUSTER_ID_BLOB} in its data directory, and start it again`;

/** Tracks a client agent's cluster and reconnects it to its servers. */
export class ClientCluster {
  readonly remembered: RememberedServers;
  readonly #agent: ClusteredAgent;
  readonly #changed: () => void;
  /**
   * The cluster ID in this agent's member tag. It is "" once the agent has given up waiting for its servers, so that
   * another cluster can get into the pool.
   */
  readonly #tag: ClusterId;
  readonly #seeker: ServerSeeker;
  /** The calls in flight that ask a server which cluster it is in, by address. */
  readonly #asking = new Map<string, Promise<void>>();
  /** The warnings that have been logged about this cluster. */
  readonly #warned = new Set<string>();
  /** When it began to wait for a cluster of which it knows no server. */
  #startedMs: number;
  /**
   * After this agent has moved to a rebuilt cluster: the gossip address of that cluster's server, until it is in the
   * pool.
   */
  #successors: readonly string[] = [];
  #absentTimer: Timer | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  /** @param changed called when `servers` may have changed. */
  constructor(agent: ClusteredAgent, changed: () => void) {
    const { platform, timers, log, lan, network } = agent;
    this.#agent = agent;
    this.#changed = changed;
    this.#startedMs = timers.now;
    this.remembered = new RememberedServers(agent);
    this.#tag = new ClusterId({
      blobs: platform.blobs,
      // The pool may have stopped.
      changed: () => void lan.pool.setTags(this.#tags).catch(() => {}),
      failed: (error) => log.error("failed to write the cluster's id", { error }),
    });
    this.#seeker = new ServerSeeker({
      timers,
      isFound: () => this.servers.length > 0,
      seek: () => this.#seek(),
      turnedAway: () => void (this.remembered.all.length > 0 || this.#giveUp("all known agents refuse it")),
      pauseMs: () => clientPauseMs(lan.size, agent.random),
    });
    network.client.cluster = () => this.remembered.cluster;
    network.client.misdirected = ({ address }) => void this.#askWhere((server) => server.address === address);
  }

  /** The servers to use. */
  get servers(): Peer[] {
    const { servers, serverMembers } = this.#agent.lan;
    const { cluster } = this.remembered;
    return servers.filter(({ id }) => cluster === "" || serverWithId(serverMembers, id)?.tags[CLUSTER_TAG] === cluster);
  }

  /** Loads what is stored. Returns the member tags, unless they are the configured ones. */
  async load(): Promise<Tags | undefined> {
    // A spoke only ever joins its hub, so it needs no cluster ID.
    if (this.#agent.lan.gossip !== null && (await this.#tag.load())) await this.remembered.load(this.#tag.value);
    return this.#tag.value === "" && this.#agent.moreTags.size === 0 ? undefined : this.#tags;
  }

  /** Starts looking for servers, once the pool has started. */
  start(): void {
    const { config, lan } = this.#agent;
    // An agent that has left, and is told to join nobody, stays out.
    if (config.retryJoin.addresses.length === 0 && lan.gossip?.staysOut === true) {
      // It forgets its servers, and so could not learn later that a cluster whose data was only in memory has ended. So
      // it drops the ID of such a cluster too.
      const { all } = this.remembered;
      if (all.length > 0 && all.every(({ isInMemory }) => isInMemory)) this.#tag.take("");
      this.remembered.reset(this.#tag.value);
    }
    this.serversChanged();
  }

  /** Called when a server joins, leaves, fails or changes its tags. */
  serversChanged(): void {
    if (this.#isStopped) return;
    if (this.#agent.lan.gossip !== null) this.#followPool();
    if (this.servers.length === 0) this.#seeker.lost();
    else this.#successors = [];
    this.#changed();
  }

  /** Moves to a cluster that replaces this agent's, once its own servers have failed. False if one still answers. */
  async follow({ cluster, gossipAddress, replaces, isConfirmed }: Successor): Promise<boolean> {
    const { log, timers, lan } = this.#agent;
    const { cluster: own, all } = this.remembered;
    if (cluster === own || !all.some(({ id = "" }) => replaces.includes(id))) return true;
    const said = all.map((server) => Promise.race([this.#clusterOf(server), timers.sleep(LAST_QUESTION_MS)]));
    if ((await Promise.all(said)).includes(own)) return false;
    // One unanswered question is not enough, so the pool must have failed them too.
    const isListed = this.remembered.all.some(({ heardMs }) => heardMs === Infinity);
    if (!isConfirmed || isListed || this.remembered.cluster !== own || this.#isStopped) return true;
    log.warn("this client's cluster is gone: it follows the rebuilt one", { cluster });
    this.#warned.clear();
    this.#startedMs = timers.now;
    this.#successors = [gossipAddress];
    // The new server may have the name of an old one.
    for (const { name } of all) lan.gossip?.replaced(name);
    this.remembered.reset(cluster);
    this.serversChanged();
    this.#seeker.hurry();
    return true;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#seeker.stop();
    this.#agent.timers.cancel(this.#timer);
    this.#agent.timers.cancel(this.#absentTimer);
    return this.remembered.saved();
  }

  get #tags(): Tags {
    const tags = memberTags(this.#agent.config, this.#agent.moreTags);
    if (this.#tag.value !== "") tags[CLUSTER_TAG] = this.#tag.value;
    return tags;
  }

  /** The live servers in the pool that belong to another cluster. */
  get #others(): MemberView[] {
    const { cluster } = this.remembered;
    const { serverMembers } = this.#agent.lan;
    return serverMembers.filter(({ status, tags }) => status === "alive" && (tags[CLUSTER_TAG] ?? cluster) !== cluster);
  }

  #followPool(): void {
    const { remembered } = this;
    if (remembered.cluster === "") this.#adopt(this.#others.map(({ tags }) => tags[CLUSTER_TAG]!));
    remembered.update(this.#agent.lan.serverMembers);
    this.#decide();
    if (this.#tag.value === "" && this.#others.length > 0) void this.#changeIfStillSilent();
    this.#watchAbsent(0);
  }

  /**
   * A server that has lost its data may return as part of another cluster. The pool refuses it, so this agent finds out
   * only by asking each absent server for its cluster ID.
   */
  #watchAbsent(round: number): void {
    const { timers, lan, random } = this.#agent;
    const isAbsent = ({ heardMs, isGone }: RememberedServer): boolean => heardMs < Infinity && !isGone;
    timers.cancel(this.#absentTimer);
    if (!this.remembered.all.some(isAbsent)) return;
    const pauseMs = clientPauseMs(lan.size, random);
    this.#absentTimer = timers.after(backoffMs(round, pauseMs, PAUSES_MAX * pauseMs), () => {
      void this.#askWhere(isAbsent);
      this.#watchAbsent(round + 1);
    });
  }

  /** Takes the cluster that has the most servers. */
  #adopt(ids: readonly string[]): void {
    const count = (id: string): number => ids.filter((each) => each === id).length;
    const [cluster] = ids.toSorted().sort((a, b) => count(b) - count(a));
    if (cluster === undefined) return;
    this.#agent.log.info("this client agent has joined a cluster", { cluster });
    this.#warned.clear();
    this.remembered.reset(cluster);
  }

  /** Holds on to the cluster, or lets go of it, by what has been heard of its servers. */
  #decide(): void {
    const { timers, lan } = this.#agent;
    const { cluster, all } = this.remembered;
    timers.cancel(this.#timer);
    if (cluster === "" || this.#isStopped) return;
    const awaited = all.length === 0 ? [this.#startedMs] : all.flatMap((each) => (each.isGone ? [] : each.heardMs));
    if (awaited.length === 0) return this.#giveUp("none of its servers has the data any more");
    const untilMs = Math.max(...awaited) + CLUSTER_WAIT_MS;
    if (timers.now >= untilMs) return this.#dropTag("no server was seen for two minutes");
    if (untilMs < Infinity) this.#timer = timers.at(untilMs, () => this.#decide());
    if (this.#tag.value === cluster) return;
    this.#tag.take(cluster);
    for (const { name } of this.#others) lan.gossip?.replaced(name);
  }

  /**
   * Asks the agent's own servers once more before it changes clusters. After a long partition they may be alive, and
   * another cluster's server may merely have been reached first.
   */
  async #changeIfStillSilent(): Promise<void> {
    await Promise.all(this.#asking.values());
    await this.#askWhere(() => true);
    if (this.#tag.value === "" && this.#others.length > 0) this.#giveUp("no server was seen for two minutes");
  }

  #dropTag(why: string): void {
    if (this.#tag.value === "") return;
    this.#agent.log.warn(GONE, { why });
    this.#tag.take("");
  }

  #giveUp(why: string): void {
    if (this.remembered.cluster === "" || this.#isStopped) return;
    this.remembered.reset("");
    this.#dropTag(why);
    this.serversChanged();
    this.#seeker.hurry();
  }

  async #seek(): ReturnType<LanPools["seek"]> {
    const { lan, config } = this.#agent;
    const own = this.remembered.all.map(({ gossipAddress }) => gossipAddress);
    const known = [...own, ...formerServerAddresses(lan.serverMembers)];
    void this.#askWhere(() => true);
    const result = await lan.seek([...new Set([...this.#successors, ...known, ...config.retryJoin.addresses])]);
    const others = result.failures.filter(({ address, reason }) => reason === "vetoed" && !known.includes(address));
    if (others.length > 0 && own.length > 0 && this.#tag.value !== "") this.#warn(STAYS, others[0]!.address);
    return result;
  }

  /** Asks some of the remembered servers which cluster they are in. */
  async #askWhere(isWanted: (server: RememberedServer) => boolean): Promise<void> {
    const ask = (server: RememberedServer): Promise<void> => {
      const { address } = server;
      return this.#asking.getOrInsertComputed(address, () =>
        this.#ask(server).finally(() => this.#asking.delete(address)),
      );
    };
    await Promise.all(this.remembered.all.filter(isWanted).map(ask));
  }

  async #ask(asked: RememberedServer): Promise<void> {
    const { timers, lan } = this.#agent;
    const { cluster } = this.remembered;
    const said = await this.#clusterOf(asked);
    if (this.#isStopped || this.remembered.cluster !== cluster) return;
    for (const server of this.remembered.all.filter(({ address }) => address === asked.address)) {
      const isListed = server.heardMs === Infinity;
      server.isGone = said === null ? server.isGone || (server.isInMemory && !isListed) : said !== cluster;
      if (said === cluster) server.heardMs = Math.max(server.heardMs, timers.now);
      else if (said !== null && isListed) lan.serverReplaced(server.address);
    }
    this.#decide();
    if (said && said !== cluster && this.remembered.cluster === cluster)
      this.#warn(strayWarning(asked.name), asked.address);
  }

  /** "" if the server has no cluster, and null if it is silent. */
  async #clusterOf({ address }: RememberedServer): Promise<string | null> {
    const said = await askCluster(this.#agent.network.client, address);
    return said === "silent" ? null : said.cluster;
  }

  #warn(message: string, address: string): void {
    if (!this.#warned.has(message)) this.#agent.log.warn(message, { address });
    this.#warned.add(message);
  }
}
