// Caches the unfiltered answers of queries until their data changes. A thousand clients that watch one service cost one
// query and one encoding for each change. `rpc/acl-gate.ts` filters the answers for each token.
import type { Rights } from "../../acl/rights.ts";
import { CONSUL_INDEXES, widerIndexes } from "../../endpoint/consul-indexes.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import type { Shown } from "../../endpoint/wide-reads.ts";
import type { TurnScheduler } from "../../host/long-work-turns.ts";
import type { Viewed } from "../../rpc/acl-gate.ts";
import { answerWeight, BYTES_AN_ANSWER, measuredWeight, weightOfRows } from "../../rpc/reads/answer-weight.ts";
import { type Rest, type SharedRead, unshared } from "../../rpc/answer.ts";
import type { QueryRequest } from "../../rpc/request.ts";
import type { StoreRead } from "../../state/reads/results.ts";
import type { StateStore } from "../../state/store.ts";
import { wholeOf } from "../../state/topic.ts";
import type { StoreWaiters, WatchHandle } from "../../state/topic-waiters.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { type CacheLimits, cacheShare } from "../../util/memory-budget.ts";
import { RecentKeys } from "../../util/recent-keys.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import { SharedWork, type Work } from "../../util/interruptible-work.ts";
import { inPages } from "./lazy-list-pages.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an answer is fresh until its first deadline" }>;

/**
 * Key characters per unit of weight. Keys count toward the cache's size, because even a token without rights can make
 * a key as long as a whole request.
 */
const KEY_CHARS_AN_ANSWER = 1024;
/** The memory of an entry, its watch and its views, without its rows and encodings. */
const ENTRY_BYTES = 4096;
/** With more answers than this, one that is cheap to repeat is cached only on its second request. */
const CROWDED_ANSWERS = 1024;
/**
 * A topic that every entry of the log touches, for answers whose index is that of the log. The store does not know it.
 */
const LOG_TOPICS = ["log"];

class CachedRead<R> implements SharedRead<R>, Viewed {
  readonly read: StoreRead<R>;
  readonly encodings = new Map<string, unknown>();
  readonly weight: number;
  #isDropped = false;
  /** What it counts as in the cache. */
  bytes = 0;
  grew: SharedRead<R>["grew"];
  countUse: SharedRead<R>["countUse"];
  views: Viewed["views"];
  handle: WatchHandle | null = null;
  /** The key under which it is cached. */
  key = "";
  /** Consul would report the same index. */
  isLikeConsul = false;

  constructor(read: StoreRead<R>, weight: number, key: string) {
    this.read = read;
    this.weight = weight + Math.floor(key.length / KEY_CHARS_AN_ANSWER);
  }

  get fresh(): boolean {
    return !this.#isDropped && this.read.expiry?.hasPassed !== true;
  }

  /** Marks the answer as out of date. */
  drop(): void {
    this.#isDropped = true;
    this.handle?.cancel();
    this.handle = null;
  }
}

/**
 * The answer of a wide read, which has so many rows that it is built in turns. It holds for one set of ACL rules, and
 * is computed when somebody needs it.
 */
class CachedWideRead<R> extends CachedRead<R> {
  readonly work: SharedWork<Shown<R>>;

  constructor({ value, index, topics, expiry }: StoreRead<Work<Shown<R>>>, weight: number, key: string, rest?: Rest) {
    const work = new SharedWork(value);
    const read = {
      index,
      topics,
      rest,
      expiry,
      get value(): R {
        return work.value.value;
      },
    };
    super(read, weight, key);
    this.work = work;
  }

  get isFiltered(): boolean {
    return this.work.value.isFiltered;
  }
}

/** Another answer's value with Consul's index. It has its own encodings, because they include the index. */
class WiderRead<R> extends CachedRead<R> {
  readonly work: SharedRead<R>["work"];
  readonly #base: SharedRead<R>;

  constructor(base: SharedRead<R>, { index, waits }: Pick<StoreRead<R>, "index" | "waits">) {
    const { topics, rest, expiry } = base.read;
    const read = {
      index,
      waits,
      topics,
      rest,
      expiry,
      get value(): R {
        return base.read.value;
      },
    };
    super(read, base.weight ?? 1, "");
    this.work = base.work;
    this.#base = base;
  }

  get isFiltered(): boolean {
    return this.#base.isFiltered ?? false;
  }
}

/** A wide read for one request alone. If the caller takes pages, its rows are read only as they are sent. */
export function uncachedWide<A, R>(
  state: StateStore,
  { endpoint, args, token, read: options }: QueryRequest<A, R>,
  rights: Rights,
  turns: TurnScheduler,
): SharedRead<R> {
  const wide = endpoint.wide!;
  const lazy = options.takesRest === true ? endpoint.lazy?.(state, args, rights) : null;
  const pages = lazy && inPages(lazy.value, endpoint.list, turns, { token, name: endpoint.name });
  // A lazy list holds one page, so it needs no place among the large reads.
  const rows = pages
    ? turns.rowsAtOnce
    : state.isStored
      ? turns.rowsMax
      : wide.rows(state, args, turns.rowsMax, rights);
  const read = new CachedWideRead(
    pages ? { ...lazy, value: pages.first } : wide.read(state, args, rights),
    weightOfRows(rows),
    "",
    pages?.rest,
  );
  read.drop();
  return read;
}

/** The cached answers of one server. */
export class ReadCache {
  readonly #watches: StoreWaiters;
  readonly #kept: TwoGenerationCache<string, CachedRead<unknown>>;
  /** Where memory is short, a weight is measured, and already allows for the encodings. */
  readonly #isMeasured: boolean;
  readonly #weigh: (value: unknown) => number;
  readonly #recent = new RecentKeys();
  /** Some answer may depend on `LOG_TOPICS`. */
  #followsLog = false;

  /** @param answersMax how many answers it holds, however small they are. The least recently used are evicted first. */
  constructor(watches: StoreWaiters, answersMax: number, limits: CacheLimits = {}) {
    const bytesMax = cacheShare(limits, "answers");
    this.#watches = watches;
    this.#isMeasured = limits.memory !== undefined;
    this.#weigh = this.#isMeasured ? measuredWeight : answerWeight;
    this.#kept = new TwoGenerationCache(
      bytesMax,
      (kept) => kept.drop(),
      ({ bytes }) => Math.max(bytes, Math.ceil(bytesMax / answersMax)),
    );
  }

  /** Returns the cached answer if it is fresh, or else runs the query. */
  run<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A): SharedRead<R> {
    const key = endpoint.key(args);
    // Without a key the answer is not watched for changes, so it must not be reused.
    if (key === null) return unshared(endpoint.run(state, args));
    const found = this.#kept.get(key) as CachedRead<R> | undefined;
    if (found?.fresh) return found;
    const read = endpoint.run(state, args);
    if (this.#isNotWorthKeeping(state, endpoint, args, key)) return unshared(read);
    return this.#keep(key, new CachedRead(read, this.#weigh(read.value), key));
  }

  /** True if `run` would neither find this answer nor keep it. That counts as a request for it. */
  passesOver<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A): boolean {
    const key = endpoint.key(args);
    return key !== null && this.#isNotWorthKeeping(state, endpoint, args, key) && this.#kept.get(key) === undefined;
  }

  /** Caching a row costs more than reading it from memory, and a scan of many keys would evict the useful answers. */
  #isNotWorthKeeping<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A, key: string): boolean {
    const isCheap = !state.isStored && endpoint.readsOneRow?.(args) === true;
    return isCheap && this.#kept.size > CROWDED_ANSWERS && !this.#recent.repeats(key);
  }

  /** Like `run`, for one token's rights and without doing the work yet. Null if the query is small enough for `run`. */
  wide<A, R>(
    state: StateStore,
    request: QueryRequest<A, R>,
    rights: Rights,
    turns: TurnScheduler,
  ): SharedRead<R> | null {
    const { endpoint, args } = request;
    const { rowsAtOnce, rowsMax } = turns;
    const wide = endpoint.wide!;
    if (wide.rows(state, args, rowsAtOnce + 1, rights) <= rowsAtOnce) return null;
    const shared = endpoint.key(args);
    if (shared === null) return uncachedWide(state, request, rights, turns);
    const key = `wide ${wide.isSameForAll ? "" : (rights.fingerprint ?? "")} ${shared}`;
    const found = this.#kept.get(key) as CachedRead<R> | undefined;
    if (found?.fresh) return found;
    // A longer list is never kept as text, and its rows belong to the store.
    const rows = Math.min(rowsMax, wide.rows(state, args, rowsMax, rights));
    return this.#keep(key, new CachedWideRead(wide.read(state, args, rights), weightOfRows(rows), key));
  }

  /** An answer that was just read, with the index that Consul would give it. The query does not run again. */
  asConsul<R>(state: StateStore, name: string, args: unknown, base: SharedRead<R>): SharedRead<R> {
    const rule = CONSUL_INDEXES.get(name);
    const cached = base instanceof CachedRead && base.fresh ? base : null;
    if (rule === undefined || cached?.isLikeConsul) return base;
    const key = cached && `consul ${cached.key}`;
    const found = key === null ? undefined : (this.#kept.get(key) as CachedRead<R> | undefined);
    if (found?.fresh) return found;
    const wider = rule(args as never, base.work === undefined ? base.read.value : undefined, state);
    if (wider === null) {
      if (cached !== null) cached.isLikeConsul = true;
      return base;
    }
    const read = new WiderRead(base, widerIndexes(state, base.read, wider));
    const { wakes = [], raises = [], shows = [], showsLog } = wider;
    if (showsLog) this.#followsLog = true;
    if (key !== null) return this.#keep(key, read, [...wakes, ...raises, ...shows, ...(showsLog ? LOG_TOPICS : [])]);
    read.drop();
    return read;
  }

  /** @param more further topics that raise its index. */
  #keep<R>(key: string, kept: CachedRead<R>, more: readonly string[] = []): CachedRead<R> {
    const { topics, beside } = kept.read;
    kept.key = key;
    // An answer must not outlive its index, or a client could get a lower one here than from another server.
    const raising = beside === undefined ? [...new Set([...topics.map(wholeOf), ...more])] : [beside.all];
    kept.handle = this.#watches.onTouch(raising, () => this.#kept.delete(key));
    kept.bytes = Math.ceil(
      this.#isMeasured ? kept.weight * BYTES_AN_ANSWER : ENTRY_BYTES + (kept.weight - 1) * BYTES_AN_ANSWER,
    );
    if (!this.#isMeasured)
      kept.grew = (bytes) => void (kept.fresh && this.#kept.reweigh(key, () => (kept.bytes += bytes)));
    this.#kept.set(key, kept);
    return kept;
  }

  /** Drops the answers whose index is that of the log. */
  applied(index: number): void {
    if (!this.#followsLog) return;
    this.#followsLog = false;
    this.#watches.notify(LOG_TOPICS, index);
  }

  /** Drops all answers, because the store was replaced or leadership has changed. */
  clear(): void {
    this.#kept.clear();
  }
}
