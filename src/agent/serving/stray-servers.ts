// Tells the servers of this cluster from those of another. The others get no say in Raft, count as failed in the pool,
// and are named in the log.
import { decode, encode } from "../../codec/value.ts";
import { wrongServer } from "../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/peer-calls.ts";
import { type Affiliation, askCluster, CLUSTER_PATH, countsOn, isAffiliation } from "../../rpc/which-cluster.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import { strayRemedy, strayWarning } from "../../types/stray-server.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { CLUSTER_TAG, type ClusterId } from "../pool/cluster-id.ts";
import { serverWithId } from "../pool/known-servers.ts";
import { serverAddress } from "../pool/member-address.ts";

/** The least time between two questions to one address. */
const ASK_MS = 1000;
/** A warning is repeated this often while its cause lasts. */
const WARN_MS = 600_000;
/** Far above any real number of servers. */
const KEPT_MAX = 256;

/** The dependencies of `StrayServers`. */
export interface StrayServersOptions extends Pick<ServerOptions, "log" | "failed">, AgentBasics {
  readonly client: PeerClient;
  readonly lan: LanPools;
  readonly server: Server;
  readonly cluster: ClusterId;
}

const lists = (servers: readonly Peer[], id: string): boolean => servers.some((each) => each.id === id);
const listEachOther = (a: Affiliation, b: Affiliation): boolean => lists(a.servers, b.id) && lists(b.servers, a.id);

/** One server's view of that. */
export class StrayServers implements ServerPart {
  /** The last server of another cluster that has this one in its Raft configuration. */
  claimant: Peer | null = null;
  readonly #options: StrayServersOptions;
  /** By address: when it may be asked again, and the node ID that was last found there to be of this cluster. */
  readonly #asked = new TwoGenerationCache<string, { nextMs: number; fellowId: string | null }>(KEPT_MAX);
  readonly #warnedMs = new TwoGenerationCache<string, number>(KEPT_MAX);

  constructor(options: StrayServersOptions) {
    this.#options = options;
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(CLUSTER_PATH, (_from, body) => {
      const asker = decode(body);
      // Client agents may call this too, so a question leads to a warning at most.
      if (isAffiliation(asker) && this.isForeign(asker)) this.#report(asker);
      return encode(this.own);
    });
  }

  /** Takes note of what a server says of itself. Returns false if it belongs to another cluster. */
  accepts(other: Affiliation): boolean {
    const { cluster, lan } = this.#options;
    const own = this.own;
    if (!this.isForeign(other)) {
      if (listEachOther(own, other)) cluster.heard(other.cluster);
      return true;
    }
    lan.serverReplaced(other.address);
    this.#report(other);
    if (other.isLeading === true && lists(other.servers, own.id)) this.#resign(other);
    return false;
  }

  /** Two leaders of a new group may each have chosen an ID. Servers that list each other settle that, and stay one. */
  isForeign(other: Affiliation): boolean {
    const own = this.own;
    if (other.cluster === "" || own.cluster === "" || other.cluster === own.cluster) return false;
    return !listEachOther(own, other);
  }

  /** Finds out who is at a server's address now. */
  async check({ address }: Peer): Promise<void> {
    const { client, timers } = this.#options;
    const asked = this.#asked.get(address) ?? { nextMs: 0, fellowId: null };
    if (timers.now < asked.nextMs) return;
    asked.nextMs = Infinity;
    this.#asked.set(address, asked);
    const said = await askCluster(client, address, this.own);
    asked.nextMs = timers.now + ASK_MS;
    if (said !== "silent") asked.fellowId = this.accepts(said) ? said.id : null;
  }

  /** Asks the other servers for the ID, and adopts it. True if the answers show that the group has none. */
  async isGroupUnnamed(): Promise<boolean> {
    const { client, cluster, config, server } = this.#options;
    const others = server.group.servers.filter(({ id, witness }) => id !== config.nodeId && witness !== true);
    const answers = await Promise.all(
      others.map(async ({ address }) => {
        const said = await askCluster(client, address, this.own);
        if (typeof said !== "string") this.accepts(said);
        return said;
      }),
    );
    if (cluster.value !== "") return false;
    // A stray or empty server knows nothing of the group's ID.
    const hasMemberAnswered = answers.some((said) => said !== "silent" && listEachOther(this.own, said));
    return hasMemberAnswered || !answers.includes("silent");
  }

  /**
   * Raft's messages name no cluster, and the logs of two clusters can match in index and term. So a sender outside the
   * configuration must be known to share the ID. @throws OperationalError `unreachable` until then.
   */
  guard(from: Peer): void {
    const { server, cluster, lan } = this.#options;
    if (cluster.value === "" || lists(server.group.servers, from.id)) return;
    if (serverWithId(lan.serverMembers, from.id)?.tags[CLUSTER_TAG] === cluster.value) return;
    void this.check(from);
    if (this.#asked.get(from.address)?.fellowId !== from.id)
      throw wrongServer("the caller is not known to be in this server's cluster");
  }

  /** What this server says of itself. */
  get own(): Affiliation {
    const { config, cluster, server } = this.#options;
    const servers = server.isVirgin ? [] : server.group.servers.map(({ id, address }) => ({ id, address }));
    return {
      id: config.nodeId,
      address: serverAddress(config),
      name: config.nodeName,
      cluster: cluster.value,
      servers,
      isLeading: server.leading,
    };
  }

  /** One node ID cannot be in two clusters, and this server's own callers expect the data of the other. */
  #resign({ name }: Affiliation): void {
    const { server, config, failed } = this.#options;
    const why =
      `this server has started a new cluster, but its node ID still belongs to the one that ${name} leads. ` +
      `${strayRemedy(config.nodeName)}. To keep them apart, run "proconsul operator raft remove-peer -id=${config.nodeId}" on ${name}`;
    server.stop();
    failed(new OperationalError("refused", why));
  }

  /** Only the side that counts on the other knows which of them is the stray one. */
  #report(other: Affiliation): void {
    if (countsOn(this.own, other)) return this.#warn(strayWarning(other.name), other);
    if (!countsOn(other, this.own)) return;
    this.claimant = other;
    const remedy = strayRemedy(this.#options.config.nodeName);
    this.#warn(`another cluster counts on this server, which no longer has its data. ${remedy}`, other);
  }

  #warn(message: string, { name, address }: Affiliation): void {
    const { timers, log } = this.#options;
    if (timers.now - (this.#warnedMs.get(message) ?? -Infinity) < WARN_MS) return;
    this.#warnedMs.set(message, timers.now);
    log("error", message, { server: name, address });
  }
}
