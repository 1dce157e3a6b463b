// What a process knows about the `addresses` of a client: which one it uses, and which cluster they belong to. The
// first cluster that answers is pinned, so that a failover does not land in another one by mistake.
//
// At the edge this is only data, because one request must not touch the promises or signals of another.
import { CLUSTER_HEADER, CLUSTER_WAIT_MS, IN_MEMORY_HEADER } from "../../types/cluster-pin.ts";
import { type Clock, isEdgeRuntime, type Sleep, startTimer } from "../clock.ts";
import { HEDGE_MS, OWED_MS } from "../retries-and-timeouts.ts";
import { type ForeignReplyTest, foreignReplyTest } from "../foreign-replies.ts";
import { isCrossOrigin } from "./verdict.ts";

/** One entry of `addresses`. */
export class Address {
  /** With its scheme, and without a slash at the end. */
  readonly url: string;
  readonly isForeign: ForeignReplyTest = foreignReplyTest();
  /** For each datacenter, until when writes go without an idempotency key. */
  readonly keylessUntil: Map<string, number> = new Map();
  /** The cluster that it named last. */
  cluster = "";
  /** Since when it has owed a reply: the time of the first request since its last reply. Undefined if there is none. */
  owesSince: number | undefined;
  /** When it last replied, by the wall clock, which also runs while the machine is suspended. */
  repliedAt = 0;
  inFlight = 0;
  /** The most requests that it has had at once. The runtime may keep as many connections. */
  peak = 0;

  constructor(url: string) {
    this.url = url;
  }

  /**
   * Whether a write to this address should carry an idempotency key, by which the servers apply a repeated write only
   * once. The key would be in the strict form, a path below `/v1/once/`.
   */
  takesKeys(datacenter: string, nowMs: number): boolean {
    // An address that has named no cluster may be Consul. From a page of another origin, Consul fails the CORS
    // preflight of such a write, and the page cannot tell that from a lost reply.
    if (!this.cluster && isCrossOrigin(this.url)) return false;
    return nowMs >= (this.keylessUntil.get(datacenter) ?? nowMs);
  }
}

/** Uses one address until that fails. */
export class AddressList {
  readonly all: readonly Address[];
  /** The pinned cluster, or "" until an agent has named one. */
  cluster = "";
  /** Until when it does not look again for a server that has a leader. */
  seekAt: number = -Infinity;
  /** Whether the pinned cluster keeps its data only in memory, so that it is gone once its servers stop. */
  #isInMemory = false;
  /** When the pinned cluster first failed to answer since its last reply. Time without calls says nothing about it. */
  #missedSince: number | undefined;
  /** Another cluster that has answered at an address before the pinned one did, so they may share a load balancer. */
  #foreignCluster = "";
  readonly #clock: Clock;
  /** Chosen at the first call, because a Worker has no random numbers before that. */
  #current: Address | undefined;
  /** The last current address that has answered. Streams and long polls follow this one. */
  #proven: Address | undefined;
  readonly #followers = new Set<() => void>();
  /** How often it has left a server that was cut off. */
  #escapes = 0;

  constructor(urls: readonly string[], clock: Clock) {
    this.all = urls.map((url) => new Address(url));
    this.#clock = clock;
  }

  /** The address for a new call. */
  current(): Address {
    const { all } = this;
    this.#current ??= all[Math.floor(this.#clock.random() * all.length)] ?? all[0]!;
    // Leave an address that has owed a reply for too long. Usually a call's second attempt at another address notices
    // that, but writes that cannot be repeated, and calls that give up early, make no second attempt.
    if (this.#clock.now() - (this.#current.owesSince ?? Infinity) >= OWED_MS) this.failed(this.#current);
    return this.#current;
  }

  /** All addresses, from `first` on. */
  from(first: Address): Address[] {
    const at = this.all.indexOf(first);
    return [...this.all.slice(at), ...this.all.slice(0, at)];
  }

  /** Makes the next address the current one, unless another call has left this one already. */
  failed(address: Address): void {
    if (address !== this.#current) return;
    this.#current = this.from(address)[1] ?? address;
    this.#current.owesSince = undefined;
  }

  /** @param tried where the same call was sent before */
  answered(address: Address, tried: readonly Address[]): void {
    // The first calls name no cluster, so another one may have answered.
    if (address.cluster && address.cluster !== this.cluster) return;
    if (tried.includes(this.#current!)) this.#current = address;
    if (address !== this.#current || address === this.#proven) return;
    this.#prove(address);
  }

  /** Moves all streams and long polls to this address, even those that are there: it may be a balancer. */
  escapeTo(address: Address): void {
    this.#escapes++;
    this.#prove(address);
  }

  #prove(address: Address): void {
    this.#current = this.#proven = address;
    for (const look of Array.from(this.#followers)) look();
  }

  /** Notes any reply. The first that names a cluster pins it. */
  replied(address: Address, { ok, headers }: Response): void {
    const cluster = headers?.get(CLUSTER_HEADER);
    address.owesSince = undefined;
    address.repliedAt = this.#clock.wall();
    if (cluster && cluster === (this.cluster ||= cluster)) {
      if (address.cluster && address.cluster !== cluster) this.#foreignCluster = address.cluster;
      this.#isInMemory = headers.has(IN_MEMORY_HEADER);
      this.#missedSince = undefined;
    }
    if (cluster || ok) address.cluster = cluster ?? "";
  }

  /** Notes an attempt that the pinned cluster has not answered. */
  missed(): void {
    this.#missedSince ??= this.#clock.now();
  }

  /**
   * Pins the cluster at this address, if the pinned one is gone.
   * @param sinceMs since when a call has tried in vain to reach the pinned one
   * @param hasInsisted whether that call was repeated, so that it was not mere chance which backends it reached
   */
  follow({ cluster }: Address, sinceMs: number, hasInsisted: boolean): void {
    const { all } = this;
    const missedSince = this.#missedSince ?? Infinity;
    if (missedSince > sinceMs) return;
    // One address that agrees with itself shows nothing: it may be a balancer.
    const isAgreed = all.length > 1 && all.every((each) => each.cluster === cluster);
    const isRebuilt = isAgreed && hasInsisted && cluster !== this.#foreignCluster;
    if (!isRebuilt && !this.#isInMemory && this.#clock.now() - missedSince < CLUSTER_WAIT_MS) return;
    this.cluster = cluster;
    this.#missedSince = undefined;
  }

  /** Calls `move` when calls have left `address` for one that answers, unless the result is called first. */
  onLeft(address: Address, sleep: Sleep | undefined, move: () => void): () => void {
    const escapes = this.#escapes;
    let seen = this.#proven;
    let stopTimer: (() => void) | undefined;
    const stop = (): void => {
      stopTimer?.();
      this.#followers.delete(look);
    };
    const look = (): void => {
      if (this.#escapes > escapes || (this.#proven !== seen && this.#proven !== address)) {
        stop();
        return move();
      }
      seen = this.#proven;
      if (isEdgeRuntime()) stopTimer = startTimer(sleep, HEDGE_MS, look);
      else this.#followers.add(look);
    };
    look();
    return stop;
  }

  /** Whether calls have left this address for one that answers. */
  hasLeft(address: Address): boolean {
    return address !== this.#current && this.#current === this.#proven;
  }
}
