// `proconsul/cloudflare`: the whole Worker, and the ways to put its datacenter inside another app.
import type { Hono } from "hono";
import type { ANONYMOUS_SECRET_ID } from "../../src/acl/builtin.ts";
import type { UNKNOWN_ADDRESS } from "../../src/http/request.ts";
import { mountable } from "../hono/mountable.ts";
import type { ApiOptions } from "../visitors.ts";
import { type Bindings, environmentOf } from "./worker-variables.ts";
import { DNS_PATH } from "./object-protocol.ts";
import { aclTokenOf, plainHttpRefusal } from "./worker/secret-guard.ts";
import { answer } from "./worker/worker.ts";
import { workerConfig } from "./worker/worker-config.ts";

export { CheckerObject, DatacenterObject, default, ReplicaObject, WitnessObject } from "./index.ts";
export type { Bindings, Environment } from "./worker-variables.ts";
export type { ApiOptions } from "../visitors.ts";

// Importing the values would add two modules to every cold start.
const ANONYMOUS: typeof ANONYMOUS_SECRET_ID = "anonymous";
const UNKNOWN: typeof UNKNOWN_ADDRESS = "unknown";
const OPEN =
  'api: every visitor could read and change everything. Remove "allow" from acl.default_policy and acl.down_policy. ' +
  "If the app's own middleware keeps strangers out, pass { guardedByApp: true }";

/**
 * Returns the API and the web UI as a Hono app. Visitors need the Worker's secret or, with ACLs, their own tokens.
 * Requests throw if ACLs are on and allow by default, unless `guardedByApp` is set.
 *
 *     app.route("/consul", api());
 */
export function api({ guardedByApp }: ApiOptions = {}): Hono {
  const app = mountable(async (c, given, prefix) => {
    const url = new URL(given.url);
    // Refuse plain HTTP before the anonymous token is added, or the refusal would take it for a secret that has leaked.
    if (plainHttpRefusal(given, url) !== null) return serveDatacenter(given, c.env, prefix);
    const { hasAcls, isOpen } = await workerConfig(environmentOf(c.env ?? {}));
    if (isOpen && guardedByApp !== true) throw new Error(OPEN);
    const request = new Request(given);
    // Without these, the object would take its default token and 127.0.0.1.
    if (hasAcls && aclTokenOf(given, url) === "") request.headers.set("x-consul-token", ANONYMOUS);
    if (!given.headers.has("cf-connecting-ip")) request.headers.set("cf-connecting-ip", UNKNOWN);
    return serveDatacenter(request, c.env, prefix);
  });
  // The package has its own copy of Hono here, whose handler of errors would replace the app's.
  return app.onError((error) => {
    throw error;
  });
}

/**
 * Serves the API and the web UI below `path`, with the same access control as the whole Worker.
 *
 *     if (url.pathname.startsWith("/consul/")) return serveDatacenter(request, env, "/consul");
 *
 * @throws TypeError if the request is not below `path`
 */
export async function serveDatacenter(request: Request, env: Bindings, path: string): Promise<Response> {
  const url = new URL(request.url);
  const prefix = new URL(path.replace(/^\/*/, "/"), url).pathname.replace(/\/+$/, "");
  if (!`${url.pathname}/`.startsWith(`${prefix}/`))
    throw new TypeError(`serveDatacenter: ${url.pathname} is not below ${prefix}: pass the whole path of the route`);
  if (url.pathname === prefix)
    return new Response(null, { status: 307, headers: { Location: `${prefix}/${url.search}` } });
  const inner = new Request(url.origin + url.pathname.slice(prefix.length) + url.search, request);
  const response = await answer(inner, env);
  // An object's reply has frozen headers, and the app's middleware may want to add some.
  const copy = new Response(response.body, response);
  const location = copy.headers.get("location");
  if (location?.startsWith("/")) copy.headers.set("Location", prefix + location);
  return copy;
}

/**
 * Returns a `fetch` that reaches the datacenter from this Worker's own code, without a route. It needs no secret,
 * because code that has the binding can call the object anyway. With ACLs on, it needs a token like any client.
 *
 *     const consul = createClient({ fetch: datacenterFetch(env) });
 */
export function datacenterFetch(
  env: Bindings,
): (input: string | URL | Request, init?: RequestInit) => Promise<Response> {
  return async (input, init) => {
    const request = new Request(input, init);
    const { pathname } = new URL(request.url);
    // Cloudflare's edge adds `cf-ray`. An app that passes on a visitor's request must not give away full access.
    const isOwn = !request.headers.has("cf-ray") && (/^\/v[13]\//.test(pathname) || pathname === DNS_PATH);
    return answer(request, env, isOwn);
  };
}
