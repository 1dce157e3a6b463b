// The client's rate limiter as middleware, with the headers of draft-ietf-httpapi-ratelimit-headers.
import type { Context, MiddlewareHandler } from "hono";
import type { Client } from "../../src/client/app-client.ts";
import {
  checkedLimits,
  createRateLimiter,
  type RateLimiter,
  type RateLimiterOptions,
} from "../../src/client/rate-limiter.ts";

/** Options for `rateLimit`. */
export interface RateLimitOptions extends RateLimiterOptions {
  /** Says who makes the request, such as the signed-in user. Without a name, the request fails. */
  key(c: Context): string | undefined | Promise<string | undefined>;
  /** Makes the reply to a request over the limit. Default: a short text with status 429. */
  refuse?(c: Context): Response | Promise<Response>;
}

const seconds = (ms: number): number => Math.ceil(ms / 1000);

/** Returns middleware that refuses requests over the limit. It must come after `consul`. @throws for invalid options */
export function rateLimit(options: RateLimitOptions): MiddlewareHandler {
  const { limit, windowMs } = checkedLimits(options);
  const { key, refuse = (c) => c.text("Too many requests. Try again later.\n", 429) } = options;
  if (typeof key !== "function") throw new TypeError("give rateLimit() a function key, which names a request's user");
  const policy = `"${limit}-in-${seconds(windowMs)}s"`;
  let limiter: RateLimiter | undefined;
  return async (c, next) => {
    const client: Client | undefined = c.get("consul");
    if (!client) throw new Error("rateLimit() needs a client: put app.use(consul(...)) before it");
    const name = await key(c);
    if (!name) throw new Error("the key of rateLimit() gave no name for this request, so it could not be counted");
    const { allowed, remaining, resetMs } = await (limiter ??= createRateLimiter(client, options)).hit(name);
    // Hono copies these to whatever reply follows. They are lists, so several limiters can add theirs.
    const { headers } = c.res;
    headers.append("RateLimit-Policy", `${policy};q=${limit};w=${seconds(windowMs)}`);
    headers.append("RateLimit", `${policy};r=${remaining};t=${seconds(resetMs)}`);
    if (allowed) return next();
    headers.set("Retry-After", `${seconds(resetMs)}`);
    c.res = await refuse(c);
  };
}
