// `proconsul/cloudflare`: the whole Worker, and two ways to put its datacenter inside another app.
import type { Bindings } from "./worker-variables.ts";
import { DNS_PATH } from "./object-protocol.ts";
import { answer } from "./worker/worker.ts";

export { CheckerObject, DatacenterObject, default, ReplicaObject, WitnessObject } from "./index.ts";
export type { Bindings, Environment } from "./worker-variables.ts";

/**
 * Serves the API and the web UI below `path`, with the same access control as the whole Worker.
 *
 *     app.all("/consul/*", (c) => serveDatacenter(c.req.raw, c.env, "/consul"));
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
