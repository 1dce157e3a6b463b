// A rate limiter with fixed windows. Each name, such as a user's, has a counter in the KV store that expires with its
// window. The process keeps a count too. So it can refuse without a request, and can go on alone during an outage.
import type { Txn } from "./api/txn.ts";
import { type Clock, systemClock, within } from "./clock.ts";
import { checkedPrefix } from "./kv/prefix.ts";
import type { KvRequests } from "./kv/requests.ts";
import { type Count, type KvVerbs, ttlText } from "./kv/verbs.ts";
import { expiryOf } from "./kv/wire.ts";
import { isOutage, report } from "./outage.ts";
import { RENEW_RETRY_MS, SILENCE_MS, STALL_MS } from "./retries-and-timeouts.ts";
import { sha256 } from "./sha256.ts";
import { ClientError, plainKey } from "./transport.ts";
import type { TxnOperation } from "./types.ts";
import { type Optional, withDefaults } from "./with-defaults.ts";

/** Options for `createRateLimiter`. */
export interface RateLimiterOptions {
  /** The counters' folder, such as "shop/limits/login/". Give each limiter its own. The token must write there. */
  prefix: string;
  /** How many hits a name may make in a window, or how much they may cost together. */
  limit: number;
  /** A window begins with a name's first hit, and lasts this long. At least 1,000. */
  windowMs: number;
  /** After this long without an answer, the process decides by its own count. Default: 1 s. */
  timeoutMs?: number;
  /** Called when the datacenter could not count a hit. Default: one warning on the console for each outage. */
  onError?(error: unknown): void;
  /** Overrides the runtime's time. */
  clock?: Optional<Clock>;
}

/** Options for one hit. */
export interface HitOptions {
  /** How much of the limit it uses: a whole number, 0 or more. A refused hit is not charged. Default: 1. */
  cost?: number | undefined;
  /** Replaces the limiter's limit, as for a user with a larger plan. The name's count stays the same. */
  limit?: number | undefined;
}

/** The answer to one hit. */
export interface RateLimit {
  readonly allowed: boolean;
  /** How much of the limit is left in this window. */
  readonly remaining: number;
  /** The time until the window ends. A whole window if none has begun. */
  readonly resetMs: number;
  /** True if the datacenter was away, so that the hits of other processes may be missing. */
  readonly local: boolean;
}

/**
 * Counts hits across all processes that use its prefix. Its methods throw a TypeError for an empty name or an invalid
 * option, and a ClientError for a refusal such as a missing permission.
 */
export interface RateLimiter {
  /** Counts a hit for a name, such as a user or an IP address. Names are stored as hashes. */
  hit(name: string, options?: HitOptions): Promise<RateLimit>;
  /** Says whether such a hit would be allowed, and what is left without it. It counts nothing. */
  peek(name: string, options?: HitOptions): Promise<RateLimit>;
  /**
   * Gives a name its whole limit again: in this process at once, and in others within about ten seconds.
   * Returns false if the datacenter was away, so that its count may still stand.
   */
  reset(name: string): Promise<boolean>;
}

/** What the process knows of one name's window. */
interface Window {
  /** It includes the hits that wait for their replies, so a burst writes no more than the limit. */
  count: number;
  endsAt: number;
  /** Its end by the leader's clock, which tells one window from the next. */
  expiresAt?: number | undefined;
  /** When the process last asked for the counter. */
  askedAt: number;
  /** The number of the latest request whose reply it has taken. */
  turn: number;
  isBlocked?: boolean;
  /** True if the count includes hits that the datacenter may have missed. */
  hasOwnHits?: boolean;
}

/** A counter, as the request with the number `turn` found it. */
interface Seen extends Count {
  turn: number;
}

/** A limiter remembers this many names. One that is forgotten costs a request. */
const NAMES_MAX = 10_000;
/** A process refuses by its own count for this long. Then it looks whether the name has been reset. */
const TRUST_MS = 10_000;
/** The operations that fit in a transaction. */
const BATCH_MAX = 128;
/** The leader's clock is known only roughly, so a window may seem this much too long. */
const SLACK_MS = 100;

/** Create it once, outside your handlers. It sends nothing until it is used. @throws for invalid options */
export function createRateLimiter(
  client: { readonly kv: Pick<KvVerbs & KvRequests, "increment" | "delete">; readonly txn: Txn },
  options: RateLimiterOptions,
): RateLimiter {
  const { prefix, limit: usualLimit, windowMs, timeoutMs = STALL_MS, onError } = checkedLimits(options);
  const { now, wall, sleep } = withDefaults(systemClock, options.clock);
  /** By key, the most recently hit last. */
  const windows = new Map<string, Window>();
  /** When a hit may try the datacenter again. Undefined while that answers. */
  let askAt: number | undefined;
  /** How far the leader's clock is ahead. */
  let skewMs = 0;
  let turns = 0;

  const keyOf = async (name: string): Promise<string> => {
    if (typeof name !== "string" || !name) throw new TypeError("give the rate limiter a name, such as a user's ID");
    return plainKey(prefix + (await sha256(name)));
  };

  const windowOf = (key: string): Window => {
    const last = windows.get(key);
    const window = last && last.endsAt > now() ? last : { count: 0, endsAt: 0, askedAt: -Infinity, turn: 0 };
    if (!window.count) window.endsAt = now() + windowMs;
    windows.delete(key);
    windows.set(key, window);
    if (windows.size > NAMES_MAX) windows.delete(windows.keys().next().value!);
    return window;
  };

  /**
   * Sends a request, or returns undefined during an outage. Then only one call in a second is sent, to find out whether
   * the datacenter is back.
   */
  const ask = async <T>(send: (signal: AbortSignal, turn: number) => Promise<T>): Promise<T | undefined> => {
    if (askAt !== undefined && now() < askAt) return;
    askAt &&= now() + timeoutMs + RENEW_RETRY_MS;
    try {
      const answer = await within(sleep, timeoutMs, null, (signal) => send(signal, ++turns));
      askAt = undefined;
      return answer;
    } catch (error) {
      const isFirst = askAt === undefined;
      // Consul has no counters, and says so with 501. To count alone would hide that for ever.
      const isAway = isOutage(error) && (error as ClientError).status !== 501;
      askAt = isAway ? now() + RENEW_RETRY_MS : undefined;
      if (!isAway) throw error;
      report(onError, "a rate limiter's shared count", error, isFirst);
    }
  };

  /** Returns the counter after each operation, or none if one has failed. */
  const transact = async (all: TxnOperation["KV"][], signal: AbortSignal, turn: number): Promise<Seen[]> => {
    const operations = all.map((KV) => ({ KV }) as TxnOperation);
    const { results } = await client.txn(operations, { signal });
    return results.map(({ KV }) => ({ value: +new TextDecoder().decode(KV?.Value), ...expiryOf(KV), turn }));
  };

  /** @param mayFall is false if the reply may have been overtaken by that of a later hit */
  const learn = (window: Window, { value, expiresAt, turn }: Seen, mayFall: boolean): void => {
    const isSame = expiresAt === window.expiresAt;
    if (!isSame && turn < window.turn) return;
    const isNext = !isSame && window.expiresAt !== undefined;
    window.hasOwnHits &&= !isNext;
    window.count = isNext || (mayFall && !window.hasOwnHits) ? value : Math.max(window.count, value);
    window.turn = Math.max(window.turn, turn);
    window.expiresAt = expiresAt;
    // A counter without a TTL, which someone has set by hand, is then given one.
    if (value) window.endsAt = now() + (expiresAt ?? Infinity) - skewMs - wall();
    else if (!window.count) window.endsAt = now() + windowMs;
  };

  /** Reads a counter. That of a blocked name takes others along, so that they need no request of their own. */
  const read = (key: string, window: Window, isBlocked: boolean): Promise<unknown> =>
    ask(async (signal, turn) => {
      const time = now();
      const others = (isBlocked ? [...windows] : [])
        .filter(([, each]) => each.isBlocked && each.endsAt > time && each !== window)
        .sort(([, one], [, other]) => one.askedAt - other.askedAt);
      const batch = [[key, window] as const, ...others.slice(0, BATCH_MAX - 1)];
      for (const [, each] of batch) each.askedAt = time;
      const reads = batch.map(([Key]) => ({ Verb: "get-or-empty", Key }) as const);
      const counters = await transact(reads, signal, turn);
      if (counters.length < batch.length)
        throw new ClientError(403, "", `Permission denied: the token needs key:write on "${prefix}"`);
      batch.forEach(([, each], at) => learn(each, counters[at]!, true));
    });

  /** Returns the count with the hit, even if that is over the limit and has been taken back. */
  const charge = async (Key: string, window: Window, by: number, limit: number): Promise<number> => {
    const own = (window.count += by);
    window.askedAt = now();
    const seen = await ask(async (signal, turn) => ({
      ...(await client.kv.increment(Key, { by, ttlMs: windowMs, signal })),
      turn,
    })).catch((error: unknown) => {
      window.count = Math.max(0, window.count - by);
      throw error;
    });
    window.hasOwnHits ||= !seen;
    if (!seen) return own;
    if (seen.value === by) skewMs = seen.expiresAt! - windowMs - wall();
    learn(window, seen, false);
    if (seen.value <= limit) return seen.value;
    // If the counter has ended meanwhile, `get` fails, so that the next one does not begin below zero.
    const refund = [{ Verb: "get", Key } as const, { Verb: "increment", Key, By: -by } as const];
    const refunded = (await ask((signal, turn) => transact(refund, signal, turn)))?.[1];
    if (refunded) learn(window, refunded, true);
    return seen.value;
  };

  /** A counter from before a change of `windowMs` may last longer than a window. This ends it after one. */
  const shorten = async (Key: string, window: Window): Promise<void> => {
    window.endsAt = now() + windowMs;
    const renewal = [{ Verb: "expire", Key, TTL: ttlText(windowMs) } as const, { Verb: "get", Key } as const];
    const seen = (await ask((signal, turn) => transact(renewal, signal, turn)))?.[1];
    if (!seen) return;
    skewMs = seen.expiresAt! - windowMs - wall();
    learn(window, seen, false);
  };

  const decide = async (name: string, given: HitOptions | undefined, isPeek: boolean): Promise<RateLimit> => {
    const { cost = 1, limit = usualLimit } = { ...given };
    checkWhole("cost", cost, 0);
    checkWhole("limit", limit, 1);
    const key = await keyOf(name);
    const window = windowOf(key);
    const isFree = isPeek || cost === 0;
    const isOver = (): boolean => window.count + cost > limit;
    if (isOver() ? now() - window.askedAt >= TRUST_MS : isFree) await read(key, window, isOver());
    const isCharged = !isFree && !isOver();
    const count = isCharged ? await charge(key, window, cost, limit) : window.count + cost;
    if (window.endsAt - now() > windowMs + SLACK_MS) await shorten(key, window);
    const allowed = count <= limit;
    window.isBlocked = !allowed || window.count >= limit;
    return {
      allowed,
      remaining: Math.max(0, limit - (allowed && isCharged ? count : count - cost)),
      resetMs: Math.max(0, Math.ceil(Math.min(windowMs, window.endsAt - now()))),
      local: askAt !== undefined,
    };
  };

  return {
    hit: (name, given) => decide(name, given, false),
    peek: (name, given) => decide(name, given, true),
    async reset(name) {
      const key = await keyOf(name);
      const isDeleted = await ask((signal) => client.kv.delete(key, { signal }));
      windows.delete(key);
      return !!isDeleted;
    },
  };
}

function checkWhole(name: string, value: number, least: number): void {
  if (!Number.isSafeInteger(value) || value < least)
    throw new TypeError(`${name} must be a whole number, ${least} or more`);
}

/** Returns the options. @throws TypeError or ClientError if one is invalid */
export function checkedLimits(options: RateLimiterOptions): RateLimiterOptions {
  const { prefix, limit, windowMs, timeoutMs = STALL_MS } = { ...options };
  if (typeof prefix !== "string" || /^\/*$/.test(prefix))
    throw new TypeError('give a prefix such as "shop/limits/login/"');
  checkedPrefix(prefix);
  checkWhole("limit", limit, 1);
  ttlText(windowMs, "windowMs");
  if (!(timeoutMs > 0 && timeoutMs <= SILENCE_MS)) throw new TypeError(`timeoutMs must be from 1 to ${SILENCE_MS}`);
  return options;
}
