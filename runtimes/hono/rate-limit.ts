// The client's rate limiter as middleware, with the headers of draft-ietf-httpapi-ratelimit-headers-12.
import type { Context, MiddlewareHandler } from "hono";
import type { Client } from "../../src/client/app-client.ts";
import {
  checkedLimits,
  createRateLimiter,
  type HitOptions,
  type RateLimit,
  type RateLimiter,
  type RateLimiterOptions,
} from "../../src/client/rate-limiter.ts";

/** Options for `rateLimit`. */
export interface RateLimitOptions extends Omit<RateLimiterOptions, "limit"> {
  /** Says who makes the request, such as the signed-in user. Without a name, the request fails. */
  key(c: Context): string | undefined | Promise<string | undefined>;
  /** How many requests a name may make in a window, or how much they may cost together. */
  limit: number | ((c: Context) => number | Promise<number>);
  /** How much of the limit a request uses. A refused request is not charged. Default: 1. */
  cost?: number | ((c: Context) => number | Promise<number>) | undefined;
  /** The limiter's name in the headers, in printable ASCII. Default: its prefix. */
  policy?: string | undefined;
  /** Makes the reply to a request over the limit. Its status is 429, unless you give another. Default: a short text. */
  refuse?(c: Context): Response | Promise<Response>;
}

/** Options for a handler's own use of a limiter. What is left out comes from the middleware's options. */
export interface RequestHitOptions extends HitOptions {
  /** Default: the name that `key` gives this request. */
  name?: string | undefined;
}

/** The middleware, with the methods of `RateLimiter` for any handler after `consul`. */
export interface RateLimitMiddleware extends MiddlewareHandler {
  /** Counts a further hit. The handler decides what to do if it is not allowed. */
  hit(c: Context, options?: RequestHitOptions): Promise<RateLimit>;
  /** Says whether a hit would be allowed, and counts nothing. */
  peek(c: Context, options?: RequestHitOptions): Promise<RateLimit>;
  /** Gives a name its whole limit again. Returns false if the datacenter was away. */
  reset(c: Context, options?: Pick<RequestHitOptions, "name">): Promise<boolean>;
}

/** What a request's headers will say. */
interface RequestQuota {
  readonly name: string;
  limit: number;
  cost: number;
  remaining: number;
  resetMs: number;
}

const seconds = (ms: number): number => Math.ceil(ms / 1000);

/** Returns middleware that refuses requests over the limit. It must come after `consul`. @throws for invalid options */
export function rateLimit(options: RateLimitOptions): RateLimitMiddleware {
  // Each hit brings its own limit.
  const shared = checkedLimits({ ...options, limit: typeof options?.limit === "function" ? 1 : options?.limit });
  const { key, cost: usualCost = 1, windowMs, policy = encodeURI(shared.prefix) } = options;
  const { refuse = (c) => c.text("Too many requests. Try again later.\n") } = options;
  if (typeof key !== "function") throw new TypeError("give rateLimit() a function key, which names a request's user");
  if (typeof usualCost !== "function" && !(Number.isSafeInteger(usualCost) && usualCost >= 0))
    throw new TypeError("cost must be a whole number, 0 or more, or a function that returns one");
  if (typeof policy !== "string" || !/^[ -~]+$/.test(policy))
    throw new TypeError('policy must be a name in printable ASCII, such as "login"');
  const item = JSON.stringify(policy);
  const quotas = new WeakMap<Context, RequestQuota>();
  let limiter: RateLimiter | undefined;

  const limiterOf = (c: Context): RateLimiter => {
    const client: Client | undefined = c.get("consul");
    if (!client) throw new Error("rateLimit() needs a client: put app.use(consul(...)) before it");
    return (limiter ??= createRateLimiter(client, shared));
  };

  const nameOf = async (c: Context, given?: RequestHitOptions): Promise<string> => {
    const name = given?.name ?? quotas.get(c)?.name ?? (await key(c));
    if (!name) throw new Error("the key of rateLimit() gave no name for this request, so it could not be counted");
    return name;
  };

  const hitOf = async (c: Context, given?: RequestHitOptions): Promise<Omit<RequestQuota, keyof RateLimit>> => ({
    name: await nameOf(c, given),
    limit: given?.limit ?? (await numberOf(c, options.limit, "limit")),
    cost: given?.cost ?? (await numberOf(c, usualCost, "cost")),
  });

  const middleware: MiddlewareHandler = async (c, next) => {
    const own = limiterOf(c);
    const hit = await hitOf(c);
    const { allowed, remaining, resetMs } = await own.hit(hit.name, hit);
    // Two routes of one request may have the same limiter, and a policy may stand in a header only once.
    const earlier = quotas.get(c);
    const quota = Object.assign(earlier ?? hit, { remaining, resetMs, cost: hit.cost + (earlier?.cost ?? 0) });
    quotas.set(c, quota);
    try {
      if (allowed) await next();
      else {
        c.status(429);
        c.res = await refuse(c);
      }
    } finally {
      const left = seconds(quota.resetMs);
      // The drafts before 12 have r and t for a and w.
      const state = `r=${quota.remaining};t=${left};a=${quota.remaining};w=${left}`;
      addHeaders(c, {
        ...(!earlier && {
          "RateLimit-Policy": `${item};q=${quota.limit};w=${seconds(windowMs)}`,
          RateLimit: `${item};${state}${quota.cost === 1 ? "" : `;c=${quota.cost}`}`,
        }),
        ...(!allowed && { "Retry-After": `${left}` }),
      });
    }
  };

  return Object.assign(middleware, {
    async hit(c: Context, given?: RequestHitOptions) {
      const hit = await hitOf(c, given);
      const result = await limiterOf(c).hit(hit.name, hit);
      const quota = quotas.get(c);
      if (quota?.name === hit.name) Object.assign(quota, result, { limit: hit.limit, cost: quota.cost + hit.cost });
      return result;
    },
    async peek(c: Context, given?: RequestHitOptions) {
      const hit = await hitOf(c, given);
      return limiterOf(c).peek(hit.name, hit);
    },
    async reset(c: Context, given?: RequestHitOptions) {
      const name = await nameOf(c, given);
      const isShared = await limiterOf(c).reset(name);
      const quota = quotas.get(c);
      if (isShared && quota?.name === name) Object.assign(quota, { remaining: quota.limit, resetMs: windowMs });
      return isShared;
    },
  });
}

async function numberOf(c: Context, option: RateLimitOptions["limit"], name: string): Promise<number> {
  const value = typeof option === "function" ? await option(c) : option;
  // The limiter would take its default, as for a plan that the app's table lacks.
  if (value === undefined) throw new TypeError(`the ${name} of rateLimit() gave no number for this request`);
  return value;
}

/**
 * Once `c.res` has been read, Hono puts the headers that were set so far over those of the next reply, even over its
 * cookies. So this runs last, and on a copy, because the headers of a reply from `fetch` cannot be changed.
 */
function addHeaders(c: Context, added: Record<string, string>): void {
  // Something has thrown, and the app's error handler is still to make the reply.
  if (!c.finalized) return Object.entries(added).forEach(([name, value]) => c.header(name, value, { append: true }));
  const { status, headers } = c.res;
  // The reply that opens a WebSocket cannot be copied.
  if (status < 200) return;
  const reply = new Response(c.res.body, c.res);
  for (const [name, value] of Object.entries(added)) {
    const inner = name !== "Retry-After" && headers.get(name);
    reply.headers.set(name, inner ? `${value}, ${inner}` : value);
  }
  c.res = undefined;
  c.res = reply;
}
