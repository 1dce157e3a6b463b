// A voter that returns empty may bootstrap a cluster alone, where its callers would miss keys and get locks that are
// held. So it serves nothing but explicitly stale reads while the leader of another cluster lists it as a voter. It
// asks that leader itself, because anybody in the pool can make the claim.
import type { Timer } from "../../host/timers.ts";
import type { PeerClient } from "../../rpc/peer-calls.ts";
import { type ClusterIdentity, askCluster } from "../../rpc/which-cluster.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import { claimedWarning, strayWarning } from "../../types/stray-server.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import type { ServerCluster } from "./server-cluster.ts";

const ASK_MS = 1000;
/** A leader's word lasts this long, which covers an election in its cluster. */
const LASTS_MS = 10_000;
const ASKED_MAX = 16;

/** Holds the addresses that are being asked, so that a restart opens no gap. */
const BLOB = "claimed-by";

/** The dependencies of `StrayFence`. */
export interface StrayFenceOptions extends Pick<ServerOptions, "log">, AgentBasics {
  readonly client: PeerClient;
  readonly lan: LanPools;
  readonly server: Server;
  readonly cluster: ServerCluster;
}

/** The fence of one server. */
export class StrayFence implements ServerPart {
  readonly #options: StrayFenceOptions;
  /** The addresses of the other cluster's servers. Empty while nobody is asked. */
  addresses: readonly string[] = [];
  #confirmedMs = -Infinity;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: StrayFenceOptions) {
    this.#options = options;
  }

  async load(): Promise<void> {
    const { platform, lan } = this.#options;
    // Nobody can claim a Worker, which would pay for this read at each wake-up.
    const kept = lan.gossip === null ? null : await platform.blobs.read(BLOB);
    if (kept !== null) this.addresses = text(kept).split("\n").slice(0, ASKED_MAX);
  }

  started(): void {
    if (this.addresses.length === 0) return;
    this.#confirmedMs = this.#options.timers.now;
    this.#set();
    void this.#round();
  }

  /** Called when a server of another cluster says that it counts on this one. */
  claimedBy(other: ClusterIdentity): void {
    if (this.addresses.length > 0 || !this.#mayBeStray) return;
    this.#follow(other);
    void this.#round();
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  /**
   * It bootstrapped its group alone, and nobody has joined since. A cluster that has had several voters is never
   * fenced.
   */
  get #mayBeStray(): boolean {
    const { server } = this.#options;
    return server.alone && server.raft.configurationIndex === 1;
  }

  #follow({ address, servers }: ClusterIdentity): void {
    const { own } = this.#options.cluster;
    const all = new Set([address, ...servers.map((each) => each.address)]);
    this.#keep([...all].filter((each) => each !== own.address && !each.includes("://")).slice(0, ASKED_MAX));
  }

  #keep(addresses: readonly string[]): void {
    const { platform, log } = this.#options;
    const lines = addresses.toSorted().join("\n");
    if (lines === this.addresses.toSorted().join("\n")) return;
    this.addresses = addresses;
    const saving = lines === "" ? platform.blobs.delete(BLOB) : platform.blobs.write(BLOB, utf8(lines));
    saving.catch((error: unknown) => log("warn", `failed to write ${BLOB}`, { error }));
  }

  async #round(): Promise<void> {
    const { client, cluster, timers } = this.#options;
    const { id, address } = cluster.own;
    const listsThis = ({ servers }: ClusterIdentity): boolean =>
      servers.some((each) => each.voter !== false && (each.id === id || each.address === address));
    let claim: ClusterIdentity | null = null;
    const ask = async (at: string): Promise<void> => {
      const said = await askCluster(client, at);
      if (said === "silent" || !cluster.isForeign(said) || this.#isStopped) return;
      if (listsThis(said)) claim = said;
      if (said.isLeading !== true || said.servers.length < 2) return;
      // A silent server must not delay the fence.
      this.#confirmedMs = listsThis(said) ? timers.now : -Infinity;
      this.#set();
    };
    await Promise.all(this.addresses.map(ask));
    if (this.#isStopped) return;
    this.#set();
    if (claim !== null) this.#follow(claim);
    if (this.#mayBeStray && (claim !== null || this.#options.server.fence !== null))
      this.#timer = timers.after(ASK_MS, () => void this.#round());
    else this.#keep([]);
  }

  #set(): void {
    const { server, lan, config, timers, log } = this.#options;
    const isFenced = this.#mayBeStray && timers.now - this.#confirmedMs < LASTS_MS;
    if (isFenced === (server.fence !== null)) return;
    if (isFenced) log("error", "this server serves only stale reads while another cluster lists it as a voter");
    else log("info", "no other cluster's leader lists this server any more, so it serves again");
    // Otherwise client agents would find it, and be kept from their cluster.
    if (lan.gossip !== null) lan.gossip.mutedFor = isFenced ? strayWarning(config.nodeName) : null;
    const why = `No cluster leader: ${claimedWarning(config.nodeName)}`;
    server.fence = isFenced ? new OperationalError("no-leader", why, { status: 503 }) : null;
  }
}
