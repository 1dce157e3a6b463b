// Finds out who is at the address of a server whose call was refused. One of another cluster counts as failed in the
// pool, and the log says which of the two is to give up its data.
import { decode, encode } from "../../codec/value.ts";
import { wrongServer } from "../../rpc/errors.ts";
import type { Peer, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import {
  type ClusterIdentity,
  askCluster,
  CLUSTER_PATH,
  isClusterIdentity,
  isStrayFrom,
} from "../../rpc/servers/which-cluster.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { OperationalError } from "../../types/error.ts";
import { claimedWarning, KEPT_WARNING, strayWarning } from "../../types/stray-server.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { type ServerCluster, smallestId } from "./server-cluster.ts";
import { StrayFence, type StrayFenceOptions } from "./stray-fence.ts";

/** The least time between two questions to one address. */
const ASK_MS = 1000;
/** How long an address still counts as a stray's after its last answer. It covers the restart of that server. */
const FOUND_MS = 60_000;
/** A warning is repeated this often while its cause lasts. */
const WARN_MS = 600_000;
/** The size of the caches below, which is far above any real number of servers. */
const KEPT_MAX = 256;

/** The dependencies of `StrayServers`. */
export interface StrayServersOptions extends StrayFenceOptions {
  readonly lan: LanPools;
  readonly cluster: ServerCluster;
}

/** What one server knows of strays: of other servers that are, and whether it is one itself. */
export class StrayServers implements ServerPart {
  /** The last server of another cluster that counts on this one. */
  claimant: Peer | null = null;
  readonly fence: StrayFence;
  readonly #options: StrayServersOptions;
  /** When each address may be asked again. */
  readonly #nextMs = new TwoGenerationCache<string, number>(KEPT_MAX);
  /** When a cluster of one server last answered at each address. */
  readonly #foundMs = new TwoGenerationCache<string, number>(KEPT_MAX);
  readonly #warnedMs = new TwoGenerationCache<string, number>(KEPT_MAX);

  constructor(options: StrayServersOptions) {
    this.#options = options;
    this.fence = new StrayFence(options);
  }

  serve(dispatcher: PeerDispatcher): void {
    const { cluster, server } = this.#options;
    dispatcher.admitRaft = (from, named) => {
      if (!server.isOpen) throw new OperationalError("unreachable", "this server has not started yet");
      if (cluster.admits(named)) return;
      void this.check(from);
      throw wrongServer("the caller is not in this server's cluster");
    };
    dispatcher.serve(CLUSTER_PATH, (_from, body) => {
      const caller = decode(body);
      // Client agents may call this too, so the caller's word is not trusted. It leads only to a warning, and to this
      // server's own questions.
      if (server.isOpen && isClusterIdentity(caller) && cluster.isForeign(caller)) this.#report(caller);
      return encode(cluster.own);
    });
  }

  leaderChanged(isKnown: boolean): void {
    if (isKnown && !this.#options.server.alone) this.claimant = null;
  }

  led(): void {
    this.#options.cluster.groupChanged();
    void this.#recoverId(this.#options.server.raft.term);
  }

  /** Why this server finds no leader, if another cluster has taken the place of its own. Otherwise "". */
  get advice(): string {
    return this.claimant === null ? "" : claimedWarning(this.#options.config.nodeName);
  }

  /** Keeps this fenced server as a cluster of its own. @throws OperationalError */
  async keep(): Promise<void> {
    await this.fence.keep();
    this.claimant = null;
  }

  /** True if a server that is a cluster of its own has lately answered there. */
  isAt(address: string): boolean {
    return this.#options.timers.now - (this.#foundMs.get(address) ?? -Infinity) < FOUND_MS;
  }

  /** Takes note of what a server says of itself. Returns false if it belongs to another cluster. */
  accepts(other: ClusterIdentity): boolean {
    const { cluster, lan, server } = this.#options;
    if (!server.isOpen) return true;
    cluster.heard(other);
    if (!cluster.isForeign(other)) return true;
    lan.serverReplaced(other.address);
    if (other.servers.length === 1) this.#foundMs.set(other.address, this.#options.timers.now);
    return false;
  }

  /** Finds out who is at a server's address now. */
  async check({ address }: Pick<Peer, "address">): Promise<void> {
    const { timers, cluster } = this.#options;
    // An address that is a URL is a witness's. A question to it is billed and its refusals say enough, so it is asked
    // only while this server lacks a cluster ID.
    if ((address.includes("://") && cluster.value !== "") || timers.now < (this.#nextMs.get(address) ?? 0)) return;
    this.#nextMs.set(address, Infinity);
    await this.#ask(address);
    this.#nextMs.set(address, timers.now + ASK_MS);
  }

  /** Returns false if it is silent. */
  async #ask(address: string): Promise<boolean> {
    const { client, cluster } = this.#options;
    const said = await askCluster(client, address, cluster.own);
    if (said !== "silent" && !this.accepts(said)) this.#report({ ...said, address });
    return said !== "silent";
  }

  /** A leader without an ID chooses one only when all have answered, since a second would split the group. */
  async #recoverId(term: number): Promise<void> {
    const { cluster, server, config, timers } = this.#options;
    const isWanted = (): boolean => cluster.value === "" && server.leading && server.raft.term === term;
    while (isWanted()) {
      const others = server.group.servers.filter(({ id }) => id !== config.nodeId);
      const answered = await Promise.all(others.map(({ address }) => this.#ask(address)));
      if (!isWanted()) return;
      const silent = others[answered.indexOf(false)];
      if (silent === undefined) {
        cluster.adopt(smallestId(server.raft.configuration));
        const fields = { cluster: cluster.value };
        return this.#options.log(
          "warn",
          "no server has told this leader the cluster's ID, so it chooses a new one",
          fields,
        );
      }
      this.#warn("this leader lacks the cluster's ID, and waits for a server that may have it: start or remove it", {
        name: server.group.nameOf(silent.id),
        address: silent.address,
      });
      await timers.sleep(ASK_MS);
    }
  }

  #report(other: ClusterIdentity): void {
    const { cluster, config } = this.#options;
    if (isStrayFrom(other, cluster.own)) return this.#warn(strayWarning(other.name), other);
    if (!isStrayFrom(cluster.own, other)) return;
    if (this.fence.isKept) return this.#warn(KEPT_WARNING, other);
    this.claimant = other;
    this.#warn(claimedWarning(config.nodeName), other);
    this.fence.claimedBy(other);
  }

  #warn(message: string, { name, address }: Pick<ClusterIdentity, "name" | "address">): void {
    const { timers, log } = this.#options;
    if (timers.now - (this.#warnedMs.get(message) ?? -Infinity) < WARN_MS) return;
    this.#warnedMs.set(message, timers.now);
    log("error", message, { server: name, address });
  }
}
