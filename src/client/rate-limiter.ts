// A rate limiter with fixed windows, on an expiring counter for each name. The process keeps a count too. So it can
// refuse without a request, and can go on alone while the datacenter is away.
import { type Clock, systemClock, within } from "./clock.ts";
import { checkedPrefix } from "./kv/prefix.ts";
import { type Count, type KvVerbs, ttlText } from "./kv/verbs.ts";
import { isOutage, report } from "./outage.ts";
import { RENEW_RETRY_MS, SILENCE_MS, STALL_MS } from "./retries-and-timeouts.ts";
import { sha256 } from "./sha256.ts";
import type { ClientError } from "./transport.ts";
import { type Optional, withDefaults } from "./with-defaults.ts";

/** Options for `createRateLimiter`. */
export interface RateLimiterOptions {
  /** The folder of the counters, such as "limits/login/". Give each limiter its own. The token must write there. */
  prefix: string;
  /** How many hits a name may make in a window. */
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

/** The answer to one hit. */
export interface RateLimit {
  readonly allowed: boolean;
  /** How many more hits the window allows. */
  readonly remaining: number;
  /** The time until the window ends. */
  readonly resetMs: number;
  /** True if the datacenter was away, so that the hits of other processes may be missing. */
  readonly local: boolean;
}

/** Counts hits across all processes that use its prefix. */
export interface RateLimiter {
  /**
   * Counts a hit for a name, such as a user or an IP address. Names are stored as hashes.
   * @throws TypeError for an empty name, or ClientError for a refusal such as a missing permission
   */
  hit(name: string): Promise<RateLimit>;
}

/** What the process knows of one name's window. */
interface Window {
  count: number;
  endsAt: number;
  /** Its end by the leader's clock, which tells one window from the next. */
  expiresAt?: number | undefined;
}

/** A limiter remembers this many names. One that is forgotten costs a request. */
const NAMES_MAX = 10_000;

/** Create it once, outside your handlers. It sends nothing until `hit`. @throws for invalid options */
export function createRateLimiter(
  client: { readonly kv: Pick<KvVerbs, "increment"> },
  options: RateLimiterOptions,
): RateLimiter {
  const { prefix, limit, windowMs, timeoutMs = STALL_MS, onError } = checkedLimits(options);
  const { now, wall, sleep } = withDefaults(systemClock, options.clock);
  /** By key, the most recently hit last. */
  const windows = new Map<string, Window>();
  /** When a hit may try the datacenter again. Undefined while that answers. */
  let askAt: number | undefined;
  /** How far the leader's clock is ahead. */
  let skewMs = 0;

  const windowOf = (key: string): Window => {
    const last = windows.get(key);
    const window = last && last.endsAt > now() ? last : { count: 0, endsAt: now() + windowMs };
    windows.delete(key);
    windows.set(key, window);
    if (windows.size > NAMES_MAX) windows.delete(windows.keys().next().value!);
    return window;
  };

  /** Returns nothing while the datacenter is away. Only one hit in a second waits to find out. */
  const countShared = async (key: string): Promise<Count | undefined> => {
    if (askAt !== undefined && now() < askAt) return;
    askAt &&= now() + timeoutMs + RENEW_RETRY_MS;
    try {
      const count = await within(sleep, timeoutMs, null, (signal) =>
        client.kv.increment(key, { ttlMs: windowMs, signal }),
      );
      askAt = undefined;
      return count;
    } catch (error) {
      const isFirst = askAt === undefined;
      // Consul has no counters, and says so with 501. To count alone would hide that for ever.
      const isAway = isOutage(error) && (error as ClientError).status !== 501;
      askAt = isAway ? now() + RENEW_RETRY_MS : undefined;
      if (!isAway) throw error;
      report(onError, "a rate limiter's shared count", error, isFirst);
    }
  };

  const learn = (window: Window, { value, expiresAt = wall() + skewMs + windowMs }: Count): void => {
    const known = window.expiresAt ?? expiresAt;
    if (expiresAt < known) return;
    if (value === 1) skewMs = expiresAt - windowMs - wall();
    window.count = expiresAt > known ? value : Math.max(window.count, value);
    window.expiresAt = expiresAt;
    window.endsAt = now() + Math.min(windowMs, expiresAt - skewMs - wall());
  };

  return {
    async hit(name) {
      if (typeof name !== "string" || !name) throw new TypeError("give hit() a name, such as a user's ID");
      const key = prefix + (await sha256(name));
      const window = windowOf(key);
      // Hits count before their replies, so a burst writes no more than the limit.
      const own = ++window.count;
      const shared =
        own > limit
          ? undefined
          : await countShared(key).catch((error: unknown) => {
              window.count--;
              throw error;
            });
      if (shared) learn(window, shared);
      const count = shared?.value ?? own;
      return {
        allowed: count <= limit,
        remaining: Math.max(0, limit - count),
        resetMs: Math.max(0, Math.ceil(window.endsAt - now())),
        local: !shared && askAt !== undefined,
      };
    },
  };
}

/** Returns the options. @throws TypeError or ClientError if one is invalid */
export function checkedLimits(options: RateLimiterOptions): RateLimiterOptions {
  const { prefix, limit, windowMs, timeoutMs = STALL_MS } = { ...options };
  if (typeof prefix !== "string" || /^\/*$/.test(prefix)) throw new TypeError('give a prefix such as "limits/login/"');
  checkedPrefix(prefix);
  if (!Number.isSafeInteger(limit) || limit < 1) throw new TypeError("limit must be a whole number, 1 or more");
  ttlText(windowMs, "windowMs");
  if (!(timeoutMs > 0 && timeoutMs <= SILENCE_MS)) throw new TypeError(`timeoutMs must be from 1 to ${SILENCE_MS}`);
  return options;
}
