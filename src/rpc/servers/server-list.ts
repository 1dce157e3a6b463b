// The servers that a client agent knows, in order of preference. The agent sticks to the first, so connections are
// reused and reads do not go back in time. A server that fails or stalls moves to the end; a ping detects a stall long
// before gossip does. The list is shuffled every few minutes to spread the load as servers come and go
// (https://developer.hashicorp.com/consul/docs/architecture/control-plane#client-agents).
// The agent also leaves a server that has no leader or is far away, but only for one that it has found to be better.
// Read replicas come last, so they get writes only while the voters fail. For reads, see read-replica-list.ts.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Random } from "../../util/random.ts";
import type { ReadReplicas, Upstream } from "../route/route-dependencies.ts";
import { ChangeSignal } from "./change-signal.ts";
import type { Peer } from "../wire/peer-calls.ts";
import { isFarther, NEAR_MS, ServerSearch } from "./server-search.ts";

/** The interval between shuffles, plus up to 50% jitter. */
const REBALANCE_MS = 120_000;
/** How soon after a failure the voters come before the read replicas again. */
const VOTERS_FIRST_MS = 2000;
/** The longest pause in the search for a server with a leader. It is well below the shortest TTL of a session. */
const LED_SEARCH_MS = 5000;

/** Dependencies of `ServerList`. */
export interface ServerListOptions {
  readonly timers: Timers;
  readonly random: Random;
  /** As `ping` in ping.ts: resolves to whether the server has a leader, if it says so. */
  ping(peer: Peer): Promise<unknown>;
  /** Null if it has not been measured lately. */
  roundTripMs?(peer: Peer): number | null;
  /** As `Platform.knock`. */
  probe?(peer: Peer, told: (isOpen: boolean) => void): void;
  readonly readReplicas?: ReadReplicas;
}

/** The upstream of a client agent. */
export class ServerList implements Upstream {
  readonly readReplicas?: ReadReplicas;
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #ping: (peer: Peer) => Promise<unknown>;
  readonly #probe: ServerListOptions["probe"];
  readonly #changed: ChangeSignal;
  readonly #roundTripMs: (peer: Peer) => number | null;
  readonly #ledSearch: ServerSearch;
  readonly #nearSearch: ServerSearch;
  /** Ids of servers that are being pinged. */
  readonly #doubted = new Set<string>();
  /** The id of the server that was last left for its lack of a leader. */
  #leftId: string | null = null;
  /** Ids of servers that did not answer, each with whether it still accepts connections. */
  readonly #silent = new Map<string, boolean>();
  #peers: Peer[] = [];
  #timer: Timer | null = null;
  #returnTimer: Timer | null = null;
  #isStopped = false;

  constructor({ timers, random, ping, roundTripMs = () => null, probe, readReplicas }: ServerListOptions) {
    if (readReplicas !== undefined) this.readReplicas = readReplicas;
    this.#timers = timers;
    this.#random = random;
    this.#ping = ping;
    this.#probe = probe;
    this.#roundTripMs = roundTripMs;
    this.#ledSearch = new ServerSearch(timers, random, LED_SEARCH_MS);
    this.#nearSearch = new ServerSearch(timers, random, REBALANCE_MS);
    this.#changed = new ChangeSignal(timers);
  }

  /** Shuffles the list periodically until `stop`. */
  start(): void {
    this.#timer = this.#timers.after(REBALANCE_MS * (1 + this.#random.float() / 2), () => {
      this.#shuffle();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timers.cancel(this.#timer);
    this.#timers.cancel(this.#returnTimer);
  }

  /** Sets the known servers. New ones get random positions, so that not every agent switches to them. */
  update(peers: readonly Peer[]): void {
    const known = new Map(peers.map((peer) => [peer.id, peer]));
    const kept = this.#peers.flatMap(({ id }) => known.get(id) ?? []);
    for (const { id } of kept) known.delete(id);
    for (const peer of known.values()) kept.splice(this.#random.below(kept.length + 1), 0, peer);
    kept.sort(votersFirst);
    for (const id of this.#silent.keys()) if (!kept.some((peer) => peer.id === id)) this.#silent.delete(id);
    const isSame = kept.length === this.#peers.length && kept.every((peer, at) => isEqual(peer, this.#peers[at]));
    this.#peers = kept;
    if (!isSame) this.#changed.tell();
  }

  get peers(): readonly Peer[] {
    return this.#peers;
  }

  has(id: string | undefined): boolean {
    return this.#peers.some((peer) => peer.id === id);
  }

  get peer(): Peer | null {
    return this.#peers.find(({ id }) => !this.#silent.has(id)) ?? this.#peers[0] ?? null;
  }

  isLost(peer: Peer): boolean {
    return this.#silent.has(peer.id) || !this.#peers.some((known) => isEqual(known, peer));
  }

  isStalled({ id }: Peer): boolean {
    return this.#silent.get(id) === true;
  }

  isLeft({ id }: Peer): boolean {
    return id === this.#leftId && id !== this.peer?.id;
  }

  leaderless(peer: Peer): void {
    // The server is asked last, since an election may have ended meanwhile.
    const isBetter = async (other: Peer): Promise<boolean> =>
      (await this.#ping(other)) === true && (await this.#ping(peer)) !== true;
    this.#search(this.#ledSearch, peer, isBetter);
  }

  doubt(peer: Peer): void {
    const { id } = peer;
    if (this.#doubted.has(id)) return;
    this.#doubted.add(id);
    this.#ping(peer).then(
      (hasLeader) => {
        this.#doubted.delete(id);
        if (hasLeader === false) this.leaderless(peer);
        this.answered(peer);
      },
      () => {
        this.#doubted.delete(id);
        this.#silent.set(id, false);
        if (!this.#isStopped) this.#probe?.(peer, (isOpen) => this.#silent.has(id) && this.#silent.set(id, isOpen));
        this.failed(peer);
        this.#changed.tell();
      },
    );
  }

  /** Reports that a server has replied to a ping or to another call. */
  answered(peer: Peer): void {
    this.#silent.delete(peer.id);
    if ((this.#roundTripMs(peer) ?? 0) <= NEAR_MS) return;
    const isNearer = (other: Peer): boolean => isFarther(this.#roundTripMs(peer), this.#roundTripMs(other));
    // A ping opens a stream, so a server that is known to be no nearer gets none.
    const isBetter = async (other: Peer): Promise<boolean> =>
      (this.#roundTripMs(other) === null || isNearer(other)) && (await this.#ping(other)) !== false && isNearer(other);
    this.#search(this.#nearSearch, peer, isBetter);
  }

  failed(peer: Peer): void {
    this.#returnToVoters();
    if (this.#peers.length < 2 || this.#peers[0]?.id !== peer.id) return;
    this.#peers.push(this.#peers.shift() as Peer);
    this.#changed.tell();
  }

  onChange(listener: () => void): () => void {
    return this.#changed.onChange(listener);
  }

  untilChange(timeoutMs: number): Promise<void> {
    return this.#changed.untilChange(timeoutMs);
  }

  /** Moves from the server in use to another voter, if the search finds a better one. */
  #search(search: ServerSearch, from: Peer, isBetter: (other: Peer) => Promise<boolean>): void {
    if (this.#isStopped || !search.isDue || this.peer?.id !== from.id) return;
    const others = this.#peers.filter(({ id, isReadReplica }) => id !== from.id && isReadReplica !== true);
    const nearFirst = others.toSorted((a, b) => Number(this.#isFar(a)) - Number(this.#isFar(b)));
    void search.next(nearFirst, isBetter).then((found) => {
      const better = this.#peers.find(({ id }) => id === found?.id);
      if (better === undefined || this.peer?.id !== from.id) return;
      this.#peers = [better, ...this.#peers.filter((peer) => peer !== better)];
      this.#silent.delete(better.id);
      this.#leftId = search === this.#ledSearch ? from.id : null;
      this.#changed.tell();
    });
  }

  #isFar(peer: Peer): boolean {
    return this.#peers.some((other) => isFarther(this.#roundTripMs(peer), this.#roundTripMs(other)));
  }

  /** A read replica may have moved to the front, or be the only server that is not silent. */
  #returnToVoters(): void {
    if (this.#isStopped || this.#returnTimer?.pending === true) return;
    const voters = (): Peer[] => this.#peers.filter(({ isReadReplica }) => isReadReplica !== true);
    if (voters().length === 0 || voters().length === this.#peers.length) return;
    this.#returnTimer = this.#timers.after(VOTERS_FIRST_MS, () => {
      this.#peers.sort(votersFirst);
      if (this.peer?.isReadReplica === true) for (const peer of voters()) this.doubt(peer);
    });
  }

  #shuffle(): void {
    const far = new Set(this.#peers.filter((peer) => this.#isFar(peer)));
    for (let at = this.#peers.length - 1; at > 0; at -= 1) {
      const other = this.#random.below(at + 1);
      [this.#peers[at], this.#peers[other]] = [this.#peers[other] as Peer, this.#peers[at] as Peer];
    }
    this.#peers.sort((a, b) => votersFirst(a, b) || Number(far.has(a)) - Number(far.has(b)));
    this.#leftId = null;
    // Unresponsive servers get no calls, so only a ping can show that they are back.
    for (const peer of this.#peers) if (this.#silent.has(peer.id)) this.doubt(peer);
    this.#changed.tell();
  }
}

const votersFirst = (a: Peer, b: Peer): number => Number(a.isReadReplica === true) - Number(b.isReadReplica === true);

const isEqual = (a: Peer, b: Peer | undefined): boolean => a.id === b?.id && a.address === b.address;
