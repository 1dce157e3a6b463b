// The cached answer to one question. While it is in use, a blocking query keeps it up to date. If the servers are
// unavailable, the cached answer is returned with its age
// (https://developer.hashicorp.com/consul/api-docs/features/caching). The wait before that fallback follows the advice
// for DNS resolvers: https://www.rfc-editor.org/rfc/rfc8767#section-5.
import type { FetchLimit } from "../../config/config-types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import { TokenBucket } from "../../util/token-bucket.ts";
import { copyBytes } from "./answer-weight.ts";
import type { Answer, CacheUse, QueryOptions } from "../answer.ts";
import { follow } from "./follow-query.ts";

/** A cacheable query of one token. */
export interface CacheableQuery<R> {
  /** Identifies the question within a datacenter. */
  readonly key: string;
  /** "" for the local datacenter. */
  readonly datacenter: string;
  /** The answer cannot be watched, so each request sets a maximum age. Consul calls this simple caching. */
  readonly isSimple?: boolean;
  /** True for a simple answer that may be reused only while no server replies. */
  mustRevalidate?(value: R): boolean;
  /** Asks the servers. */
  ask(options: QueryOptions): Answer<R> | Promise<Answer<R>>;
}

/** What an entry needs from its cache. */
export interface KeptAnswerHost {
  readonly timers: Timers;
  now(): number;
  fetchLimit(): FetchLimit | null;
  /** Called when the entry's size may have changed. */
  weighed(): void;
  /** Called when the first request starts to wait for a change, and when the last one stops. */
  watched(): void;
  /** Called when the servers refuse the question, which invalidates the entry. */
  refused(): void;
}

/** How long the answer is kept up to date after its last use. */
const FOLLOWED_MS = 10 * 60_000;
/** The wait time of each blocking query. */
const WAIT_MS = 5 * 60_000;
/** The initial and maximum retry delay while the servers are unavailable. */
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5000;
/**
 * How long to wait for the servers before falling back to the cached answer. Resolvers give up after 5 s, and a
 * prepared query takes up to 4 s.
 */
const WAIT_MS_MAX = 4200;
/** The shorter wait that applies if the last attempt failed. */
const WAIT_AFTER_FAILURE_MS = 500;
/** The maximum wait for a request whose index is ahead of the cached answer's. */
const FOREIGN_INDEX_WAIT_MS = 1000;

/** Errors that mean the servers are unavailable. Any other error is their answer to the question. */
const SILENT: ReadonlySet<ErrorCode> = new Set([
  "no-leader",
  "not-leader",
  "no-path-to-datacenter",
  "datacenter-unreachable",
  "unreachable",
  "timeout",
  "outcome-unknown",
  "storage-failed",
  "shutting-down",
  "rate-limited",
]);

/** True if the error only means that the servers are unavailable, so a stale answer is preferable. */
export const isSilence = (error: unknown): boolean => error instanceof OperationalError && SILENT.has(error.code);

interface Waiting {
  readonly index: number;
  /** With `isEvicted`, the request goes on waiting at a server. */
  end(isEvicted?: boolean): void;
}

/** The cache entry for one question. */
export class AnswerCacheEntry<R> {
  readonly #question: CacheableQuery<R>;
  readonly #host: KeptAnswerHost;
  readonly #canFollow: boolean;
  readonly #waiting = new Set<Waiting>();
  /** What ends the open blocking query. */
  readonly #gone = new Set<() => void>();
  #answer: Answer<R> | null = null;
  #bytes = 0;
  /** When the answer was last known to be current. */
  #trueAtMs = 0;
  #usedMs: number;
  /** True while a blocking query is open or being retried. */
  #isFollowed = false;
  #hasFailed = false;
  #asked: { readonly answer: Promise<Answer<R>>; readonly atMs: number } | null = null;
  #isDropped = false;
  #pace: { readonly limit: FetchLimit; readonly bucket: TokenBucket } | null = null;
  /** Why the servers refused the token. Waiting requests fail with it. */
  #refusal: unknown = null;

  /** @param canFollow whether a blocking query may keep the answer up to date. */
  constructor(question: CacheableQuery<R>, canFollow: boolean, host: KeptAnswerHost) {
    this.#question = question;
    this.#canFollow = canFollow;
    this.#host = host;
    this.#usedMs = host.now();
  }

  get usedMs(): number {
    return this.#usedMs;
  }

  /** The memory of the answer and its encodings. */
  get bytes(): number {
    return this.#bytes;
  }

  /** True while a request waits for a change. */
  get isWatched(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Returns the cached answer if it is fresh enough, or asks the servers.
   * @throws OperationalError from the servers.
   */
  ask(options: QueryOptions, use: CacheUse): Answer<R> | Promise<Answer<R>> {
    this.#usedMs = this.#host.now();
    const isGood =
      this.#answer !== null &&
      (this.#isFollowed ||
        (this.#isSimple &&
          this.#ageMs < use.maxAgeMs &&
          this.#question.mustRevalidate?.(this.#answer.shared.read.value) !== true));
    const { index } = options;
    if (isGood) return this.#isSimple || index === 0 ? this.#shown : this.#newer(options);
    if (index === 0) return this.#refresh(options, use);
    const now = this.#refresh({ ...options, index: 0 }, use);
    return this.#isSimple ? now : now.then((answer) => (answer.index > index ? answer : this.#newer(options)));
  }

  /**
   * Retires the entry and ends its blocking query.
   * @param isEvicted its waiters become plain blocking queries. If they were answered, they would ask again at once and
   * evict others, for ever.
   */
  drop(isEvicted: boolean): void {
    this.#isDropped = true;
    for (const gone of this.#gone) gone();
    for (const waiting of this.#waiting) waiting.end(isEvicted);
  }

  get #isSimple(): boolean {
    return this.#question.isSimple === true;
  }

  get #ageMs(): number {
    return this.#isFollowed && !this.#hasFailed ? 0 : this.#host.now() - this.#trueAtMs;
  }

  get #shown(): Answer<R> {
    return { ...(this.#answer as Answer<R>), ageMs: this.#ageMs };
  }

  /** Asks the servers. If they are slow or unavailable, falls back to the cached answer unless it is too old. */
  #refresh(options: QueryOptions, { staleIfErrorMs }: CacheUse): Promise<Answer<R>> {
    const { timers, now } = this.#host;
    const { answer, atMs } = (this.#asked ??= { answer: this.#fetch(options), atMs: now() });
    if (this.#answer === null || this.#ageMs > staleIfErrorMs) return answer;
    return new Promise((resolve, reject) => {
      const instead = (): void => resolve(this.#shown);
      const limitMs = this.#hasFailed ? WAIT_AFTER_FAILURE_MS : WAIT_MS_MAX;
      const timer = timers.at(atMs + limitMs, instead);
      const end = (settle: () => void): void => {
        timers.cancel(timer);
        settle();
      };
      answer.then(
        (fresh) => end(() => resolve(fresh)),
        (error: unknown) => end(() => (isSilence(error) ? instead() : reject(error as Error))),
      );
    });
  }

  async #fetch(options: QueryOptions): Promise<Answer<R>> {
    try {
      // Others share this fetch, so it goes on when its first caller leaves.
      const answer = await this.#askServers({ ...options, onGone: () => () => {} });
      this.#take(answer);
      return answer;
    } catch (error) {
      this.#failed(error);
      throw error;
    } finally {
      this.#asked = null;
      // Start the blocking query even if the fetch failed, so that the next request does not have to wait.
      if (this.#canFollow && !this.#isFollowed && !this.#isDropped && this.#answer !== null) void this.#follow();
    }
  }

  /** Keeps the answer up to date. */
  #follow(): Promise<void> {
    const { timers, now } = this.#host;
    this.#isFollowed = true;
    const onGone = (gone: () => void): (() => void) => {
      this.#gone.add(gone);
      return () => this.#gone.delete(gone);
    };
    return follow({
      index: this.#hasFailed ? 0 : (this.#answer?.index ?? 0),
      isOver: () => this.#isDropped || (!this.isWatched && now() - this.#usedMs >= FOLLOWED_MS),
      read: async (index) => {
        const fingerprint = this.#answer?.shared.fingerprint;
        const options = { consistency: "default", index, fingerprint, waitMs: WAIT_MS, holdMs: 0, onGone } as const;
        const answer = await this.#askServers(options);
        this.#take(answer);
        return answer.index;
      },
      failed: (error, failures) => {
        this.#failed(error);
        return timers.sleep(backoffMs(failures - 1, RETRY_MIN_MS, RETRY_MAX_MS));
      },
      ended: () => {
        this.#trueAtMs = now() - this.#ageMs;
        this.#isFollowed = false;
      },
    });
  }

  /** Asks as soon as `cache.entry_fetch_rate` allows. */
  #askServers(options: QueryOptions): Answer<R> | Promise<Answer<R>> {
    const { timers, now, fetchLimit } = this.#host;
    const limit = fetchLimit();
    if (limit === null) return this.#question.ask(options);
    if (this.#pace?.limit !== limit) this.#pace = { limit, bucket: new TokenBucket(limit.rate, limit.burst, now()) };
    const delayMs = this.#pace.bucket.reserve(now());
    if (delayMs === 0) return this.#question.ask(options);
    // An entry that was dropped meanwhile must not start to block.
    return timers.sleep(delayMs).then(() => this.#question.ask(this.#isDropped ? { ...options, index: 0 } : options));
  }

  #take(answer: Answer<R>): void {
    if (this.#isDropped) return;
    this.#answer = answer;
    this.#trueAtMs = this.#host.now();
    this.#hasFailed = false;
    this.#bytes = copyBytes(answer.shared.read.value);
    answer.shared.grew = (bytes) => {
      if (this.#isDropped || this.#answer !== answer) return;
      this.#bytes += bytes;
      this.#host.weighed();
    };
    for (const waiting of this.#waiting)
      if (answer.index > waiting.index || answer.shared.replaced === true) waiting.end();
    if (!this.#isDropped) this.#host.weighed();
  }

  #failed(error: unknown): void {
    // The answer was current until now: the open blocking query would have reported a change.
    if (this.#isFollowed && !this.#hasFailed) this.#trueAtMs = this.#host.now();
    this.#hasFailed = true;
    if (isSilence(error)) return;
    if (error instanceof OperationalError && error.code === "permission-denied") this.#refusal = error;
    this.#host.refused();
  }

  /** Returns the answer once it is newer than the request's index, or when the wait expires. */
  #newer(options: QueryOptions): Answer<R> | Promise<Answer<R>> {
    // Without an entry, as for an answer that is too large for the cache, only a server can wait.
    if (this.#isDropped) return this.#question.ask(options);
    const { index, waitMs, onGone } = options;
    const seen = (this.#answer as Answer<R>).index;
    if (seen > index) return this.#shown;
    const { timers, now } = this.#host;
    const untilMs = now() + (seen < index ? Math.min(waitMs, FOREIGN_INDEX_WAIT_MS) : waitMs);
    const atServer = async (): Promise<Answer<R>> => {
      const fingerprint = this.#answer?.shared.fingerprint;
      return await this.#question.ask({ ...options, fingerprint, waitMs: Math.max(0, untilMs - now()) });
    };
    return new Promise((resolve, reject) => {
      let timer: Timer | null = null;
      let forget: (() => void) | undefined;
      const waiting: Waiting = {
        index,
        end: (isEvicted) => {
          timers.cancel(timer);
          forget?.();
          this.#waiting.delete(waiting);
          if (this.#refusal !== null) reject(this.#refusal as Error);
          else resolve(isEvicted === true ? atServer() : this.#shown);
          if (this.isWatched || this.#isDropped) return;
          this.#usedMs = now();
          this.#host.watched();
        },
      };
      const end = (): void => waiting.end();
      timer = timers.after(untilMs - now(), end);
      forget = onGone?.(end);
      if (this.#waiting.add(waiting).size === 1) this.#host.watched();
    });
  }
}
