// The Worker in front of the objects. It checks the secret and passes each request to its datacenter object, or to a
// nearby replica for stale reads. It holds watches and blocking queries itself.
import { EVENT_STREAM } from "../../../src/http/event-stream.ts";
import { together } from "./shared-reads.ts";
import { aclTokenOf, refusalOf } from "./guard.ts";
import { held } from "./held-watches.ts";
import { CHECKER_HEADER, DATACENTER_HEADER, DNS_PATH, REPLICA_HEADER, replicaName } from "../object-protocol.ts";
import type { ObjectStub } from "../object-state.ts";
import type { AskerPlace } from "../regions.ts";
import { datacentersOf, type Environment, objectOf, replicaRegionOf } from "../settings.ts";
import { staleQuestionOf } from "./stale-reads.ts";
import { answerWitness } from "./witness-route.ts";
import { marking, TOKEN_HEADER } from "../acl-mark.ts";
import { workerConfig } from "./worker-config.ts";

/** The Worker's liveness check. It calls no object, so it costs nothing and reveals nothing. */
const LIVENESS_PATH = "/livez";
const ALLOWED_HEADERS = "Authorization, Content-Type, X-Consul-Index, X-Consul-Token";
/**
 * Headers stripped from external requests. The first two may carry a secret that is not an ACL token, which the agent
 * would store. Only the Worker and its objects may set the others.
 */
const NOT_FROM_OUTSIDE = ["x-consul-token", "authorization", CHECKER_HEADER, TOKEN_HEADER];

/** Answers one request. */
export async function answer(request: Request, environment: Environment): Promise<Response> {
  const url = new URL(request.url);
  if (url.pathname === LIVENESS_PATH) return new Response("ok\n");
  const { hasAcls, pageRoot } = await workerConfig(environment);
  // The page is served without the secret: it holds no data, and it is where the user enters the secret.
  if (request.method === "GET" && pageRoot !== null && isPagePath(pageRoot, url.pathname))
    return (await import("./page.ts")).answerPage(request, pageRoot, url.pathname);
  const origin = environment.CORS_ORIGIN ?? "";
  // A CORS preflight carries no secret.
  if (origin !== "" && request.method === "OPTIONS" && request.headers.has("access-control-request-method"))
    return preflight(origin);
  const refusal = await refusalOf(request, url, environment, hasAcls);
  if (refusal !== null) {
    if (origin !== "") refusal.headers.set("Access-Control-Allow-Origin", origin);
    return refusal;
  }
  const witnessed = answerWitness(request, url.pathname, environment);
  if (witnessed !== null) return witnessed;
  // The agent would redirect too, but to a URL without the secret.
  if (url.pathname.includes("//")) return moved(url.pathname.replace(/\/+/g, "/") + url.search, origin);
  const datacenter = datacenterOf(url, environment);
  const token = hasAcls ? aclTokenOf(request, url) : "";
  const inner = new Request(withoutToken(url, request), request);
  for (const name of NOT_FROM_OUTSIDE) inner.headers.delete(name);
  inner.headers.set(DATACENTER_HEADER, datacenter);
  if (hasAcls) inner.headers.set(TOKEN_HEADER, encodeURIComponent(token));
  const object = (): ObjectStub => marking(objectOf(environment, datacenter), hasAcls);
  // Blocking queries for an external datacenter must be held by the object, which forwards them.
  const isElsewhere = !datacentersOf(environment).includes(url.searchParams.get("dc") ?? datacenter);
  const response =
    (isElsewhere ? null : await stale(inner, datacenter, environment, placeOf(request), hasAcls)) ??
    (await ((isElsewhere ? null : held(request, inner, object)) ?? object().fetch(inner)));
  if (origin !== "" && response.headers.get("content-type") === EVENT_STREAM)
    response.headers.set("Access-Control-Allow-Origin", origin);
  return hasAcls && response.status !== 101 ? asPrivate(response) : response;
}

/** Whether a path belongs to the web page at `root`, or leads there. The page never hides the API. */
const isPagePath = (root: string, path: string): boolean =>
  path === "/" || (`${path}/`.startsWith(root) && !/^\/(?:v1|rpc)\//.test(path) && path !== DNS_PATH);

/** HTTP caches do not know that `X-Consul-Token` is a credential, and would give the reply to other askers. */
function asPrivate(response: Response): Response {
  const copy = new Response(response.body, response);
  copy.headers.set("Cache-Control", `private, ${response.headers.get("cache-control") ?? "no-store"}`);
  copy.headers.append("Vary", "Authorization, X-Consul-Token");
  return copy;
}

/** The client's location according to the edge. */
const placeOf = (request: Request): AskerPlace | undefined => (request as Request & { cf?: AskerPlace }).cf;

/** Sends a stale read to a replica. Returns null if no replica applies or the call fails. */
async function stale(
  inner: Request,
  datacenter: string,
  environment: Environment,
  from: AskerPlace | undefined,
  hasAcls: boolean,
): Promise<Response | null> {
  const { REPLICA: replicas, REPLICA_REGIONS: regions = "" } = environment;
  if (regions === "" || inner.headers.has("upgrade")) return null;
  const url = new URL(inner.url);
  const isDns = url.pathname === DNS_PATH;
  const question = inner.method === "GET" ? staleQuestionOf(url, datacenter) : null;
  if (question === null && !isDns) return null;
  let region: string | null;
  try {
    region = replicaRegionOf(environment, from);
  } catch (error) {
    return new Response(`${(error as Error).message}\n`, { status: 500 });
  }
  if (replicas === undefined || region === null) return null;
  const name = replicaName(datacenter, region);
  const ask = (): Promise<Response> =>
    marking(replicas.get(replicas.idFromName(name), { locationHint: region }), hasAcls).fetch(inner.clone());
  try {
    if (question === null) return await ask();
    const { target, index, maxStaleMs } = question;
    // Blocking queries are not coalesced, because each has its own deadline.
    if (index > 0) return await ask();
    const key = JSON.stringify([name, maxStaleMs, target, inner.headers.get(TOKEN_HEADER)]);
    return await together(key, ask, ({ headers }) => headers.has(REPLICA_HEADER));
  } catch {
    return null;
  }
}

/**
 * Picks the datacenter: from `?dc=`, else from the host's first label, else the default. Only names in DATACENTERS
 * create objects. Any other `?dc=` is left to the agent.
 */
function datacenterOf({ hostname, searchParams }: URL, environment: Environment): string {
  const known = datacentersOf(environment);
  const asked = [searchParams.get("dc") ?? "", hostname.split(".")[0] ?? ""].find((name) => known.includes(name));
  return asked ?? known[0];
}

/** Removes `?token=`. A URL without it is returned exactly as written. */
function withoutToken(url: URL, request: Request): string {
  if (!url.searchParams.has("token")) return request.url;
  url.searchParams.delete("token");
  return url.href;
}

const moved = (target: string, origin: string): Response =>
  new Response("Temporary Redirect\n", {
    status: 307,
    headers: { Location: target, ...(origin === "" ? {} : { "Access-Control-Allow-Origin": origin }) },
  });

const preflight = (origin: string): Response =>
  new Response(null, {
    status: 204,
    headers: {
      "Access-Control-Allow-Origin": origin,
      "Access-Control-Allow-Methods": "GET, PUT, POST, DELETE",
      "Access-Control-Allow-Headers": ALLOWED_HEADERS,
      "Access-Control-Max-Age": "86400",
      Vary: "Origin",
    },
  });
