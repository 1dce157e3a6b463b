// Puts a client on Hono's context. All requests share its cache, and each keeps its own refreshes alive.
import type { Context, MiddlewareHandler } from "hono";
import { type Client, type ClientOptions, createClient } from "../../src/client/app-client.ts";
import type { TokenSource } from "../../src/client/transport.ts";
import { withDefaults } from "../../src/client/with-defaults.ts";

/**
 * Returns middleware that sets `c.var.consul`.
 * @param given a client, its options, or a function that makes either from `c.env`. The function is called once, at
 * the first request.
 */
export function consul<Bindings = Record<string, string | undefined>>(
  given: Client | ClientOptions<TokenSource> | ((env: Bindings) => Client | ClientOptions<TokenSource>) = {},
): MiddlewareHandler {
  let shared: Client | undefined;
  return (c, next) => {
    if (shared === undefined) {
      const made = typeof given === "function" ? given(c.env ?? {}) : given;
      shared = "discover" in made ? made : createClient(made);
    }
    c.set("consul", forRequest(shared, c));
    return next();
  };
}

function forRequest(client: Client, c: Context): Client {
  const context = executionContext(c);
  if (typeof context?.waitUntil !== "function") return client;
  const waitUntil = (promise: Promise<unknown>): void => context.waitUntil(promise);
  const { kv } = client;
  return {
    ...client,
    lock: ((key, options) => client.lock(key, withDefaults({ waitUntil }, options))) as Client["lock"],
    lead: (key, work, options) => client.lead(key, work, withDefaults({ waitUntil }, options)),
    discover: (name, options) => client.discover(name, withDefaults({ waitUntil }, options)),
    kv: {
      ...kv,
      follow: (key, codec, options) => kv.follow(key, codec, withDefaults({ waitUntil }, options)),
      followTree: (prefix, codec, options) => kv.followTree(prefix, codec, withDefaults({ waitUntil }, options)),
    },
  };
}

function executionContext(c: Context): Context["executionCtx"] | undefined {
  try {
    return c.executionCtx;
  } catch {
    // Hono throws on hosts that have none. They allow work between requests.
    return undefined;
  }
}
