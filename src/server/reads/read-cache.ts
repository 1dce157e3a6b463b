// Caches the unfiltered answers of queries until their data changes. A thousand clients that watch one service cost one
// query and one encoding for each change. `rpc/gate.ts` filters the answers for each asker.
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import { answerWeight } from "../../rpc/answer-weight.ts";
import { type SharedRead, unshared } from "../../rpc/answer.ts";
import type { Read } from "../../state/read.ts";
import type { StateStore } from "../../state/store.ts";
import type { Watches, WatchHandle } from "../../state/watch.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";

/**
 * Key characters per unit of weight. Keys count toward the cache's size, because even an asker without rights can make
 * a key as long as a whole request.
 */
const KEY_CHARS_AN_ANSWER = 1024;

class CachedRead<R> implements SharedRead<R> {
  readonly read: Read<R>;
  readonly encodings = new Map<string, unknown>();
  readonly weight: number;
  fresh = true;
  countUse: SharedRead<R>["countUse"];
  handle: WatchHandle | null = null;

  constructor(read: Read<R>, key: string) {
    this.read = read;
    this.weight = answerWeight(read.value) + Math.floor(key.length / KEY_CHARS_AN_ANSWER);
  }

  /** Marks the answer as out of date. */
  drop(): void {
    this.fresh = false;
    this.handle?.cancel();
    this.handle = null;
  }
}

export class ReadCache {
  readonly #watches: Watches;
  readonly #kept: TwoGenerationCache<string, CachedRead<unknown>>;

  /** @param answersMax the capacity, in small answers. The least recently used are evicted first. */
  constructor(watches: Watches, answersMax: number) {
    this.#watches = watches;
    this.#kept = new TwoGenerationCache(
      answersMax,
      (kept) => kept.drop(),
      ({ weight }) => weight,
    );
  }

  /** Returns the cached answer if it is fresh, or else runs the query. */
  run<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A): SharedRead<R> {
    const key = endpoint.key(args);
    // Without a key the answer is not watched for changes, so it must not be reused.
    if (key === null) return unshared(endpoint.run(state, args));
    const found = this.#kept.get(key) as CachedRead<R> | undefined;
    if (found?.fresh) return found;
    const kept = new CachedRead(endpoint.run(state, args), key);
    kept.handle = this.#watches.onTouch(kept.read.topics, () => kept.drop());
    this.#kept.set(key, kept);
    return kept;
  }

  /** Drops all answers, because the store was replaced or leadership has changed. */
  clear(): void {
    this.#kept.clear();
  }
}
