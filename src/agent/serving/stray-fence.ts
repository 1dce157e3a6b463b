// A voter that returns with an empty disk may bootstrap a cluster alone. It is then a stray: its callers would miss
// keys, and get locks that others hold. So it fences itself, and serves nothing but explicitly stale reads, once the
// leader of another cluster has listed it as a voter. Anybody in the pool can claim that another cluster counts on this
// server, so it asks that cluster's leader itself. Neither silence nor a restart ends the fence.
import { decode, encode } from "../../codec/value.ts";
import type { Timer } from "../../host/timers.ts";
import type { PeerClient } from "../../rpc/wire/peer-calls.ts";
import { type ClusterIdentity, askCluster } from "../../rpc/servers/which-cluster.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Server } from "../../server/server.ts";
import { fold } from "../../state/row-key.ts";
import { OperationalError, refused } from "../../types/error.ts";
import { claimedWarning, strayWarning } from "../../types/stray-server.ts";
import { flag, list, record, text } from "../../util/shape-check.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import type { ServerCluster } from "./server-cluster.ts";

/** The pause between rounds of questions to the other cluster's servers. */
const ASK_MS = 1000;
/** The most addresses that are taken from one server's list of its cluster. */
const ASKED_MAX = 16;
const BLOB = "fence";

/** What a leader has confirmed. */
interface FenceRecord {
  /** This server's cluster ID at that time. */
  readonly own: string;
  /** The other cluster's ID, the name of its leader, and the addresses of its servers. */
  readonly cluster: string;
  readonly leader: string;
  readonly addresses: readonly string[];
  /** That cluster knew this server by more than its address, so only an operator ends the fence. */
  readonly isKnown: boolean;
  /** An operator has kept this server as a cluster of its own. */
  readonly isKept: boolean;
}

const recordForm = record<FenceRecord>({
  own: text,
  cluster: text,
  leader: text,
  addresses: list(text),
  isKnown: flag,
  isKept: flag,
});

/** A file that cannot be understood still shows that there was a fence. */
function parse(bytes: Uint8Array): FenceRecord {
  const damaged = { own: "", cluster: "", leader: "another server", addresses: [], isKnown: true, isKept: false };
  try {
    const stored = decode(bytes) as FenceRecord;
    return recordForm(stored) === null ? stored : damaged;
  } catch {
    return damaged;
  }
}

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
  #addresses: readonly string[] = [];
  #record: FenceRecord | null = null;
  /** What the disk has. */
  #stored: FenceRecord | null = null;
  #saving: Promise<unknown> = Promise.resolve();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: StrayFenceOptions) {
    this.#options = options;
  }

  async load(): Promise<void> {
    const { platform, lan } = this.#options;
    // No other cluster can count a Worker as its voter, and it would pay for this read at each wake-up.
    const bytes = lan.gossip === null ? null : await platform.blobs.read(BLOB);
    if (bytes !== null) this.#record = this.#stored = parse(bytes);
  }

  started(): void {
    this.#set();
    if (this.#holding !== null) this.#askToo(this.#holding.addresses);
  }

  groupChanged(): void {
    this.#set();
  }

  /** Called when a server of another cluster says that it counts on this one. */
  claimedBy(other: ClusterIdentity): void {
    if (this.#mayBeFenced) this.#askToo(this.#addressesOf(other));
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  /** The name of the leader whose word has fenced this server. Null if it is not fenced. */
  get fencedBy(): string | null {
    return this.#holding?.leader ?? null;
  }

  /**
   * True if an operator has kept this server as a cluster of its own. That holds for this cluster ID only, so a later
   * cluster on the same disk can be fenced again.
   */
  get isKept(): boolean {
    return this.#record?.isKept === true && this.#record.own === this.#options.cluster.value;
  }

  /** Ends the fence for good. @throws OperationalError if there is none, or if the disk fails. */
  async keep(): Promise<void> {
    if (this.isKept) return;
    const holding = this.#holding;
    if (holding === null)
      throw refused(
        "this server is not fenced. If it is the stray server, no leader of its old cluster has confirmed that yet, " +
          "and it still serves: try again once that cluster has a leader. Otherwise ask the stray server itself",
      );
    const kept = { ...holding, own: this.#options.cluster.value, isKept: true };
    await this.#inTurn(async () => {
      await this.#write(kept);
      this.#record = kept;
    });
    this.#set();
  }

  /** It bootstrapped its group alone, and nobody has joined since. So no claim stops a cluster of several servers. */
  get #mayBeStray(): boolean {
    const { server } = this.#options;
    return server.alone && server.raft.configurationIndex === 1;
  }

  get #mayBeFenced(): boolean {
    return this.#holding !== null || (this.#mayBeStray && !this.isKept);
  }

  /** The fence in force. It outlasts the loss of the log, unless the server has then joined others. */
  get #holding(): FenceRecord | null {
    const found = this.#record;
    if (found === null || found.isKept) return null;
    const { server, cluster } = this.#options;
    return server.hasRaftState && (this.#mayBeStray || found.own === cluster.value) ? found : null;
  }

  #addressesOf({ address, servers }: ClusterIdentity): string[] {
    const own = this.#options.cluster.own.address;
    const all = new Set([address, ...servers.map((each) => each.address)]);
    return [...all].filter((each) => each !== own && !each.includes("://")).slice(0, ASKED_MAX);
  }

  #askToo(addresses: readonly string[]): void {
    const isIdle = this.#addresses.length === 0;
    this.#addresses = [...new Set([...addresses, ...this.#addresses])].slice(0, 2 * ASKED_MAX);
    if (isIdle && this.#addresses.length > 0) void this.#round();
  }

  async #round(): Promise<void> {
    const { client, cluster, timers, log } = this.#options;
    const asked = this.#addresses;
    let claimed: readonly string[] = [];
    const ask = async (at: string): Promise<void> => {
      const said = await askCluster(client, at);
      if (said === "silent" || !cluster.isForeign(said) || this.#isStopped) return;
      if (this.#listingsIn(said).length > 0) claimed = this.#addressesOf(said);
      if (said.isLeading !== true || !this.#mayBeFenced) return;
      // A silent server must delay neither the fence nor its record.
      this.#heardLeader(said);
      this.#set();
      await this.#save().catch((error: unknown) => log("error", `failed to write the file ${BLOB}`, { error }));
    };
    await Promise.all(asked.map(ask));
    if (this.#isStopped) return;
    await this.#save().catch(() => {});
    const added = this.#addresses.filter((each) => !asked.includes(each));
    const holding = this.#holding;
    // Once only an operator can end the fence, no answer matters any more.
    const isSettled = !this.#mayBeFenced || (holding?.isKnown === true && this.#stored === holding);
    this.#addresses = isSettled ? [] : [...new Set([...(holding?.addresses ?? []), ...claimed, ...added])];
    if (this.#addresses.length > 0 && !this.#isStopped) this.#timer = timers.after(ASK_MS, () => void this.#round());
  }

  /**
   * The voters of the other cluster that have this server's node ID or address. The other server may be a stray with
   * this one's node ID, so its entry for itself does not count.
   */
  #listingsIn(other: ClusterIdentity): ClusterIdentity["servers"] {
    const { id, address } = this.#options.cluster.own;
    const voters = other.servers.filter((each) => each.voter !== false && each.id !== other.id);
    return voters.filter((each) => each.id === id || each.address === address);
  }

  #heardLeader(said: ClusterIdentity): void {
    const { cluster } = this.#options;
    const { own } = cluster;
    const holding = this.#holding;
    if (holding?.isKnown === true) return;
    const listings = this.#listingsIn(said);
    if (listings.length === 0) {
      if (said.cluster === holding?.cluster) this.#record = null;
      return;
    }
    // Leaders of 0.8.0 do not report their servers' names, so a listing without a name is taken to mean this server.
    const isKnown = listings.some(
      ({ id, name }) => id === own.id || typeof name !== "string" || fold(name) === fold(own.name),
    );
    const addresses = this.#addressesOf(said);
    const isSame = said.cluster === holding?.cluster && addresses.join() === holding.addresses.join();
    if (isKnown || !isSame)
      this.#record = {
        own: cluster.value,
        cluster: said.cluster,
        leader: said.name,
        addresses,
        isKnown,
        isKept: false,
      };
  }

  #save(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#stored !== this.#record) await this.#write(this.#record);
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#saving.then(work);
    this.#saving = done.catch(() => {});
    return done;
  }

  async #write(wanted: FenceRecord | null): Promise<void> {
    const { blobs } = this.#options.platform;
    await (wanted === null ? blobs.delete(BLOB) : blobs.write(BLOB, encode(wanted)));
    this.#stored = wanted;
  }

  #set(): void {
    const { server, lan, config, log } = this.#options;
    const isFenced = this.#holding !== null;
    if (isFenced === (server.fence !== null)) return;
    const why = claimedWarning(config.nodeName);
    if (isFenced) log("error", "this server is fenced, and serves only stale reads", { error: why });
    else log("info", "this server is no longer fenced, and serves as a cluster of its own");
    // A fenced server stops gossiping. Otherwise client agents would find it, and be kept from their cluster.
    if (lan.gossip !== null) lan.gossip.mutedFor = isFenced ? strayWarning(config.nodeName) : null;
    server.fence = isFenced ? new OperationalError("no-leader", `No cluster leader: ${why}`, { status: 503 }) : null;
  }
}
