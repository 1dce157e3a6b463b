// An embedded agent's API as a Hono app. The agent brings the code that serves it, so this file loads none of that.
import type { Context, Hono } from "hono";
import type { ApiOptions, ServeVisitor } from "../visitors.ts";
import { mountable } from "./mountable.ts";

/** What the servers of Node, Deno and Bun give to Hono as `c.env`. Hono's `getConnInfo` reads the same. */
interface ServerBindings {
  readonly incoming?: { readonly socket?: { readonly remoteAddress?: string } };
  readonly remoteAddr?: { readonly hostname?: string };
  requestIP?(request: Request): { readonly address: string } | null;
  timeout?(request: Request, seconds: number): void;
}

/**
 * Returns the agent's HTTP API and web UI as a Hono app. Visitors bring their own tokens.
 *
 *     app.route("/consul", api(agent));
 *
 * @param agent the result of `startAgent`
 * @throws OperationalError unless the agent's ACLs deny by default, or `guardedByApp` is set
 */
export function api(agent: { serveVisitors(options?: ApiOptions): ServeVisitor }, options?: ApiOptions): Hono {
  if (typeof agent?.serveVisitors !== "function")
    throw new TypeError(
      "api takes the result of `await startAgent(…)`. On Workers, import api from proconsul/cloudflare",
    );
  const serve = agent.serveVisitors(options);
  return mountable((c: Context, request, prefix) => {
    // An app with bindings of its own passes the server's as `server`.
    const server: ServerBindings = c.env?.server ?? c.env ?? {};
    const { raw } = c.req;
    const address =
      server.incoming?.socket?.remoteAddress ?? server.remoteAddr?.hostname ?? server.requestIP?.(raw)?.address;
    // Bun closes a connection after ten silent seconds.
    return serve(request, { prefix, address, onWait: () => server.requestIP && server.timeout?.(raw, 0) });
  });
}
