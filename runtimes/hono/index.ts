// `proconsul/hono`: the client as middleware, a rate limiter, a proxy and an agent's API. It never loads the agent.
import type { Client } from "../../src/client/app-client.ts";

export { addressKey } from "./address-key.ts";
export { api } from "./api.ts";
export type { ApiOptions } from "../visitors.ts";
export { consul } from "./middleware.ts";
export { proxy } from "./proxy.ts";
export type { ProxyOptions } from "./proxy.ts";
export { rateLimit } from "./rate-limit.ts";
export type { RateLimitMiddleware, RateLimitOptions, RequestHitOptions } from "./rate-limit.ts";

declare module "hono" {
  interface ContextVariableMap {
    /** Set by the `consul` middleware. */
    consul: Client;
  }
}
