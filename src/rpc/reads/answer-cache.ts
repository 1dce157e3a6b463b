// An agent's cache of answers from the servers, for reads that accept an older answer (`?cached`,
// `dns_config.use_cache`). The servers filter each answer for its token, so the cache key includes the token.
import type { FetchLimit } from "../../config/config-types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { type Answer, ANY_AGE, type QueryOptions } from "../answer.ts";
import { AnswerCacheEntry, type CacheableQuery } from "./answer-cache-entry.ts";

/** Entries unused for this long are evicted. It outlasts a weekend outage (Consul: 72 h). */
const UNUSED_MS = 72 * 3_600_000;
/** Each entry may cost a blocking query. Watched entries do not count, because their readers need one anyway. */
const ENTRIES_MAX = 2048;
/** Watched entries are evicted last while they take at most this share of the memory. DNS and others need the rest. */
const WATCHED_SHARE = 3 / 4;
/** The memory of an entry and its blocking query, without its key and answer. */
const ENTRY_BYTES = 16 * 1024;
/** Longer questions are not cached, because a token without rights could fill the memory with them. */
const KEY_CHARS_MAX = 16_000;

/** Dependencies of `AnswerCache`. */
export interface AnswerCacheOptions {
  readonly timers: Timers;
  now(): number;
  /** Whether a blocking query may stay open in this datacenter. False if it sleeps when idle. */
  canFollow(datacenter: string): boolean;
  fetchLimit(): FetchLimit | null;
  /** The memory for all entries. */
  readonly bytesMax: number;
}

interface Place {
  readonly kept: AnswerCacheEntry<unknown>;
  bytes: number;
  isWatched: boolean;
}

/** One agent's cached answers. */
export class AnswerCache {
  readonly #options: AnswerCacheOptions;
  /** Least recently used first. */
  readonly #places = new Map<string, Place>();
  #bytes = 0;
  #watchedBytes = 0;
  #unwatched = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: AnswerCacheOptions) {
    this.#options = options;
  }

  /** The number of cached questions. */
  get size(): number {
    return this.#places.size;
  }

  /**
   * Returns the cached answer if it is fresh enough, and otherwise asks the servers.
   * @throws OperationalError from the servers, if no usable answer is cached.
   */
  ask<R>(question: CacheableQuery<R>, options: QueryOptions): Answer<R> | Promise<Answer<R>> {
    const { cache = ANY_AGE, ...plain } = options;
    const canFollow = question.isSimple !== true && this.#options.canFollow(question.datacenter);
    // A blocking query bypasses the cache if the cache cannot watch for changes.
    if (this.#isStopped || (options.index > 0 && question.isSimple !== true && !canFollow)) return question.ask(plain);
    const key = `${question.datacenter}\n${question.key}`;
    if (key.length > KEY_CHARS_MAX) return question.ask(plain);
    const place = this.#places.get(key) ?? this.#placeFor(key, question, canFollow);
    this.#use(key, place);
    return (place.kept as AnswerCacheEntry<R>).ask(plain, cache);
  }

  /** Empties the cache and disables it permanently. */
  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
    for (const key of this.#places.keys()) this.#drop(key);
  }

  #use(key: string, place: Place): void {
    if (this.#places.delete(key)) this.#places.set(key, place);
  }

  #placeFor<R>(key: string, question: CacheableQuery<R>, canFollow: boolean): Place {
    const { timers, now, fetchLimit } = this.#options;
    const kept = new AnswerCacheEntry(question, canFollow, {
      timers,
      now,
      fetchLimit,
      weighed: () => this.#weigh(key, place),
      watched: () => {
        this.#use(key, place);
        this.#weigh(key, place);
      },
      refused: () => {
        if (this.#places.get(key) === place) this.#drop(key);
      },
    });
    const place: Place = { kept: kept as AnswerCacheEntry<unknown>, bytes: 0, isWatched: false };
    this.#places.set(key, place);
    this.#count(place, 1);
    this.#weigh(key, place);
    if (this.#timer?.pending !== true) this.#timer = timers.after(UNUSED_MS, () => this.#forgetUnused());
    return place;
  }

  #weigh(key: string, place: Place): void {
    const { bytesMax } = this.#options;
    this.#count(place, -1);
    place.bytes = ENTRY_BYTES + 2 * key.length + Math.ceil(place.kept.bytes);
    place.isWatched = place.kept.isWatched;
    this.#count(place, 1);
    // An answer that can never fit must not evict the others first.
    if (place.kept.bytes > bytesMax) this.#drop(key, true);
    while (this.#unwatched > ENTRIES_MAX) this.#evictOldest(false);
    while (this.#bytes > bytesMax && this.#places.size > 1)
      this.#evictOldest(this.#watchedBytes > bytesMax * WATCHED_SHARE);
  }

  #count({ bytes, isWatched }: Place, sign: 1 | -1): void {
    this.#bytes += sign * bytes;
    if (isWatched) this.#watchedBytes += sign * bytes;
    else this.#unwatched += sign;
  }

  #evictOldest(isWatched: boolean): void {
    for (const [key, place] of this.#places) if (place.isWatched === isWatched) return this.#drop(key, true);
  }

  #drop(key: string, isEvicted = false): void {
    const place = this.#places.get(key) as Place;
    this.#places.delete(key);
    this.#count(place, -1);
    place.kept.drop(isEvicted);
  }

  #forgetUnused(): void {
    const { timers, now } = this.#options;
    for (const [key, { kept }] of this.#places) {
      const leftMs = kept.usedMs + UNUSED_MS - now();
      if (leftMs > 0) {
        this.#timer = timers.after(leftMs, () => this.#forgetUnused());
        return;
      }
      this.#drop(key);
    }
  }
}
