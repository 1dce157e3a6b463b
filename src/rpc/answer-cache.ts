// An agent's cache of answers from the servers, for reads that accept an older answer (`?cached`,
// `dns_config.use_cache`). The servers filter each answer for its asker, so the cache key includes the asker.
import type { FetchLimit } from "../config/config-types.ts";
import type { Timer, Timers } from "../host/timers.ts";
import { type Answer, ANY_AGE, type QueryOptions } from "./answer.ts";
import { KeptAnswer, type Question } from "./answer-cache-entry.ts";

/** Entries unused for this long are evicted. It outlasts a weekend outage (Consul: 72 h). */
const UNUSED_MS = 72 * 3_600_000;
/** Each entry may cost a blocking query. */
const ENTRIES_MAX = 2048;
/** The memory of an entry and its blocking query, without its key and answer. */
const ENTRY_BYTES = 16 * 1024;
/** Longer questions are not cached, because an asker without rights could fill the memory with them. */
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
  readonly kept: KeptAnswer<unknown>;
  bytes: number;
}

/** One agent's cached answers. */
export class AnswerCache {
  readonly #options: AnswerCacheOptions;
  /** Least recently used first. */
  readonly #places = new Map<string, Place>();
  #bytes = 0;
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
  ask<R>(question: Question<R>, options: QueryOptions): Answer<R> | Promise<Answer<R>> {
    const { cache = ANY_AGE, ...plain } = options;
    const canFollow = question.isSimple !== true && this.#options.canFollow(question.datacenter);
    // A blocking query bypasses the cache if the cache cannot watch for changes.
    if (this.#isStopped || (options.index > 0 && question.isSimple !== true && !canFollow)) return question.ask(plain);
    const key = `${question.datacenter}\n${question.key}`;
    if (key.length > KEY_CHARS_MAX) return question.ask(plain);
    const place = this.#places.get(key) ?? this.#placeFor(key, question, canFollow);
    this.#places.delete(key);
    this.#places.set(key, place);
    return (place.kept as KeptAnswer<R>).ask(plain, cache);
  }

  /** Empties the cache and disables it permanently. */
  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
    for (const key of this.#places.keys()) this.#drop(key);
  }

  #placeFor<R>(key: string, question: Question<R>, canFollow: boolean): Place {
    const { timers, now, fetchLimit } = this.#options;
    const kept = new KeptAnswer(question, canFollow, {
      timers,
      now,
      fetchLimit,
      weighed: () => this.#weigh(key, place),
      refused: () => {
        if (this.#places.get(key) === place) this.#drop(key);
      },
    });
    const place: Place = { kept: kept as KeptAnswer<unknown>, bytes: 0 };
    this.#places.set(key, place);
    this.#weigh(key, place);
    if (this.#timer?.pending !== true) this.#timer = timers.after(UNUSED_MS, () => this.#forgetUnused());
    return place;
  }

  #weigh(key: string, place: Place): void {
    const { bytesMax } = this.#options;
    const bytes = ENTRY_BYTES + 2 * key.length + place.kept.bytes;
    this.#bytes += bytes - place.bytes;
    place.bytes = bytes;
    // An answer that can never fit must not evict the others first.
    if (place.kept.bytes > bytesMax) this.#drop(key);
    for (const oldest of this.#places.keys()) {
      if (oldest === key && this.#places.size === 1) return;
      if (this.#bytes <= bytesMax && this.#places.size <= ENTRIES_MAX) return;
      this.#drop(oldest);
    }
  }

  #drop(key: string): void {
    const place = this.#places.get(key) as Place;
    this.#places.delete(key);
    this.#bytes -= place.bytes;
    place.kept.drop();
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
