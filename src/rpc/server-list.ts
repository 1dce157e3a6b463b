// The servers that a client agent knows, in order of preference. The agent sticks to the first, so connections are
// reused and reads do not go back in time. A server that fails or stalls moves to the end; a ping detects a stall long
// before gossip does. The list is shuffled every few minutes to spread the load as servers come and go
// (https://developer.hashicorp.com/consul/docs/architecture/control-plane#client-agents).
import type { Timer, Timers } from "../host/timers.ts";
import type { Random } from "../util/random.ts";
import type { Upstream } from "./route-dependencies.ts";
import { ChangeSignal } from "./change-signal.ts";
import type { Peer } from "./peer-door.ts";

/** The interval between shuffles, plus up to 50% jitter. */
const REBALANCE_MS = 120_000;

/** Dependencies of `ServerList`. */
export interface ServerListOptions {
  readonly timers: Timers;
  readonly random: Random;
  /** Resolves when the server replies. Rejects after a short timeout. */
  ping(peer: Peer): Promise<unknown>;
}

/** The upstream of a client agent. */
export class ServerList implements Upstream {
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #ping: (peer: Peer) => Promise<unknown>;
  readonly #changed: ChangeSignal;
  /** Ids of servers that are being pinged, and of those that did not answer. */
  readonly #doubted = new Set<string>();
  readonly #silent = new Set<string>();
  #peers: Peer[] = [];
  #timer: Timer | null = null;

  constructor({ timers, random, ping }: ServerListOptions) {
    this.#timers = timers;
    this.#random = random;
    this.#ping = ping;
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
    this.#timers.cancel(this.#timer);
  }

  /** Sets the known servers. New ones get random positions, so that not every agent switches to them. */
  update(peers: readonly Peer[]): void {
    const known = new Map(peers.map((peer) => [peer.id, peer]));
    const kept = this.#peers.flatMap(({ id }) => known.get(id) ?? []);
    for (const { id } of kept) known.delete(id);
    for (const peer of known.values()) kept.splice(this.#random.below(kept.length + 1), 0, peer);
    for (const id of this.#silent) if (!kept.some((peer) => peer.id === id)) this.#silent.delete(id);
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

  doubt(peer: Peer): void {
    const { id } = peer;
    if (this.#doubted.has(id)) return;
    this.#doubted.add(id);
    this.#ping(peer).then(
      () => {
        this.#doubted.delete(id);
        this.#silent.delete(id);
      },
      () => {
        this.#doubted.delete(id);
        this.#silent.add(id);
        this.failed(peer);
        this.#changed.tell();
      },
    );
  }

  failed(peer: Peer): void {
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

  #shuffle(): void {
    for (let at = this.#peers.length - 1; at > 0; at -= 1) {
      const other = this.#random.below(at + 1);
      [this.#peers[at], this.#peers[other]] = [this.#peers[other] as Peer, this.#peers[at] as Peer];
    }
    // Unresponsive servers get no calls, so only a ping can show that they are back.
    for (const peer of this.#peers) if (this.#silent.has(peer.id)) this.doubt(peer);
    this.#changed.tell();
  }
}

const isEqual = (a: Peer, b: Peer | undefined): boolean => a.id === b?.id && a.address === b.address;
