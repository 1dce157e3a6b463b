// Tracks the waiters on each topic. A waiter learns only that its answer may have changed, and must read again. The
// cost of a notification does not depend on unrelated waiters: each topic has its own list, and a changed key is looked
// up once for each distinct length among the watched prefixes.

import { KV_PREFIX_TOPIC, KV_TOPIC } from "./topic.ts";

/** Cancels a watch. Safe to call after the watch has ended. */
export interface WatchHandle {
  cancel(): void;
}

/** An element of a topic's linked list of waiters. */
interface Link {
  waiter: Waiter;
  list: TopicList;
  previous: Link | null;
  next: Link | null;
}

class TopicList {
  readonly name: string;
  /** Null for a topic; the length of the prefix for a KV prefix. */
  readonly prefixLength: number | null;
  head: Link | null = null;
  tail: Link | null = null;
  constructor(name: string, prefixLength: number | null) {
    this.name = name;
    this.prefixLength = prefixLength;
  }
}

class Waiter implements WatchHandle {
  readonly watches: StoreWaiters;
  readonly call: () => void;
  /** True if the waiter stays registered after it is called. */
  readonly stays: boolean;
  readonly afterIndex: number;
  links: Link[] = [];
  /** The last notification round that included this waiter. */
  round = 0;
  over = false;
  constructor(watches: StoreWaiters, call: () => void, stays: boolean, afterIndex: number) {
    this.watches = watches;
    this.call = call;
    this.stays = stays;
    this.afterIndex = afterIndex;
  }
  cancel(): void {
    this.watches.remove(this);
  }
}

/** The waiters of one store. */
export class StoreWaiters {
  readonly #topics: Map<string, TopicList> = new Map();
  readonly #prefixes: Map<string, TopicList> = new Map();
  /** The number of watched prefixes of each length. */
  readonly #lengths: Map<number, number> = new Map();
  #round = 0;
  #size = 0;

  /**
   * Calls `wake` once, at the first `notify` above `afterIndex` that touches any of the topics, including KV prefixes.
   * Read the store and call this in the same synchronous turn, so that no change is missed.
   */
  add(topics: readonly string[], afterIndex: number, wake: () => void): WatchHandle {
    return this.#register(topics, new Waiter(this, wake, false, afterIndex));
  }

  /**
   * Calls `touched` once for each `notify` that touches any of the topics, until cancelled. Used to invalidate caches.
   * These callbacks run before any `wake`, so a woken waiter never reads a stale answer.
   */
  onTouch(topics: readonly string[], touched: () => void): WatchHandle {
    return this.#register(topics, new Waiter(this, touched, true, 0));
  }

  /** Reports the topics that the apply at `index` touched (`Applied.topics`). Calls each waiter at most once. */
  notify(topics: readonly string[], index: number): void {
    if (this.#size === 0 || topics.length === 0) return;
    const round = ++this.#round;
    const reached: Waiter[] = [];
    for (const topic of topics) {
      reach(this.#topics.get(topic), round, index, reached);
      if (this.#lengths.size > 0 && topic.startsWith(KV_TOPIC)) this.#reachPrefixes(topic, round, index, reached);
      else if (topic.startsWith(KV_PREFIX_TOPIC)) this.#reachTree(topic, round, index, reached);
    }
    this.#call(reached);
  }

  /** Calls every waiter. Used when the store is replaced. */
  notifyAll(): void {
    const round = ++this.#round;
    const reached: Waiter[] = [];
    for (const lists of [this.#topics, this.#prefixes]) {
      for (const list of lists.values()) reach(list, round, Number.MAX_SAFE_INTEGER, reached);
    }
    this.#call(reached);
  }

  /** The number of waiters, including `onTouch` callbacks. */
  get size(): number {
    return this.#size;
  }

  /** Removes a waiter. */
  remove(handle: WatchHandle): void {
    const waiter = handle as Waiter;
    if (waiter.over) return;
    waiter.over = true;
    this.#size--;
    for (const link of waiter.links) this.#unlink(link);
    waiter.links = [];
  }

  #reachPrefixes(topic: string, round: number, index: number, reached: Waiter[]): void {
    const keyLength = topic.length - KV_TOPIC.length;
    for (const length of this.#lengths.keys()) {
      if (length > keyLength) continue;
      reach(this.#prefixes.get(topic.slice(KV_TOPIC.length, KV_TOPIC.length + length)), round, index, reached);
    }
  }

  /** Any key under the prefix may have changed. There are fewer watched topics to look at than keys in a large tree. */
  #reachTree(topic: string, round: number, index: number, reached: Waiter[]): void {
    const prefix = topic.slice(KV_PREFIX_TOPIC.length);
    const keys = KV_TOPIC + prefix;
    for (const [name, list] of this.#topics) if (name.startsWith(keys)) reach(list, round, index, reached);
    for (const [name, list] of this.#prefixes)
      if (name.startsWith(prefix) || prefix.startsWith(name)) reach(list, round, index, reached);
  }

  #call(reached: readonly Waiter[]): void {
    for (const waiter of reached) if (waiter.stays && !waiter.over) waiter.call();
    for (const waiter of reached) {
      if (waiter.stays || waiter.over) continue;
      this.remove(waiter);
      waiter.call();
    }
  }

  #register(topics: readonly string[], waiter: Waiter): WatchHandle {
    this.#size++;
    for (const topic of topics) {
      const list = this.#listOf(topic);
      const link: Link = { waiter, list, previous: list.tail, next: null };
      if (list.tail === null) list.head = link;
      else list.tail.next = link;
      list.tail = link;
      waiter.links.push(link);
    }
    return waiter;
  }

  #listOf(topic: string): TopicList {
    const prefixed = topic.startsWith(KV_PREFIX_TOPIC);
    const name = prefixed ? topic.slice(KV_PREFIX_TOPIC.length) : topic;
    const lists = prefixed ? this.#prefixes : this.#topics;
    let list = lists.get(name);
    if (list === undefined) {
      list = new TopicList(name, prefixed ? name.length : null);
      lists.set(name, list);
      if (prefixed) this.#lengths.set(name.length, (this.#lengths.get(name.length) ?? 0) + 1);
    }
    return list;
  }

  #unlink(link: Link): void {
    const { list, previous, next } = link;
    if (previous === null) list.head = next;
    else previous.next = next;
    if (next === null) list.tail = previous;
    else next.previous = previous;
    if (list.head !== null) return;
    if (list.prefixLength === null) {
      this.#topics.delete(list.name);
      return;
    }
    this.#prefixes.delete(list.name);
    const count = this.#lengths.get(list.prefixLength)! - 1;
    if (count === 0) this.#lengths.delete(list.prefixLength);
    else this.#lengths.set(list.prefixLength, count);
  }
}

/** Collects the waiters of a list that this round did not reach yet. */
function reach(list: TopicList | undefined, round: number, index: number, reached: Waiter[]): void {
  if (list === undefined) return;
  for (let link = list.head; link !== null; link = link.next) {
    const { waiter } = link;
    if (waiter.round === round || waiter.afterIndex >= index) continue;
    waiter.round = round;
    reached.push(waiter);
  }
}
