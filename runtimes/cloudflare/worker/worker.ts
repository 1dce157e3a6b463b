// The Worker in front of the objects. It checks the secret and passes each request to its datacenter object, or to a
// nearby replica for stale reads. It holds watches and blocking queries itself. Equal stale reads share an answer.
import { CLUSTER_HEADER, CLUSTER_PARAM } from "../../../src/types/cluster-pin.ts";
import { ERROR_HEADER } from "../../../src/types/error.ts";
import { jurisdictionFault } from "../jurisdiction.ts";
import { IS_SECRET_HEADER, isSecret } from "../replaced-secret.ts";
import {
  aclTokenOf,
  isPagePath,
  isPreflight,
  LIVENESS_PATH,
  plainHttpRefusal,
  refusalOf,
  tokenRefusal,
} from "./secret-guard.ts";
import { heldWatch } from "./held-watches.ts";
import { CHECKER_HEADER, DATACENTER_HEADER, DNS_PATH, PACKED_HEADER } from "../object-protocol.ts";
import type { ObjectStub } from "../object-state.ts";
import type { ClientPlace } from "../regions.ts";
import { type Bindings, datacentersOf, type Environment, environmentOf, objectOf } from "../worker-variables.ts";
import { survivingResets } from "./failed-object-calls.ts";
import { answerWitness } from "./witness-route.ts";
import { TOKEN_HEADER, withAclMark } from "../acl-mismatch.ts";
import { workerConfig } from "./worker-config.ts";

const ALLOWED_HEADERS = "Authorization, Content-Type, Idempotency-Key, X-Consul-Index, X-Consul-Token";
/**
 * Headers stripped from external requests. The first two may carry a secret that is not an ACL token, which the agent
 * would store. Only the Worker and its objects may set the others.
 */
const NOT_FROM_OUTSIDE = ["x-consul-token", "authorization", CHECKER_HEADER, TOKEN_HEADER, IS_SECRET_HEADER];

const UNBOUND = "Bind the Durable Object class DatacenterObject as DATACENTER in Wrangler's configuration\n";

/** Answers one request. @param isOwn whether it is an API request from this Worker's own code, which needs no secret */
export async function answer(request: Request, bindings: Bindings, isOwn: boolean = false): Promise<Response> {
  const url = new URL(request.url);
  if (url.pathname === LIVENESS_PATH) return new Response("ok\n");
  const plain = plainHttpRefusal(request, url);
  if (plain !== null) return plain;
  if (bindings?.DATACENTER === undefined) return new Response(UNBOUND, { status: 500 });
  const environment = environmentOf(bindings);
  const { hasAcls, pageRoot } = await workerConfig(environment);
  if (request.method === "GET" && pageRoot !== null && isPagePath(pageRoot, url.pathname))
    return (await import("./page.ts")).answerPage(request, pageRoot, url.pathname);
  const origin = environment.CORS_ORIGIN ?? "";
  if (origin !== "" && isPreflight(request)) return preflight(origin);
  const response = await guarded(request, url, environment, hasAcls, isOwn);
  if (response.status === 101) return response;
  return allowingOrigin(origin, hasAcls || environment.PROCONSUL_TOKEN ? asPrivate(response, url.pathname) : response);
}

/** Answers a request that needs the secret or a token. */
async function guarded(
  request: Request,
  url: URL,
  environment: Environment,
  hasAcls: boolean,
  isOwn: boolean,
): Promise<Response> {
  const refusal = isOwn ? tokenRefusal(request, url) : await refusalOf(request, url, environment, hasAcls);
  if (refusal !== null) return refusal;
  const fault = jurisdictionFault(environment);
  if (fault !== null) return new Response(fault, { status: 500 });
  const witnessed = answerWitness(request, url.pathname, environment);
  if (witnessed !== null) return witnessed;
  // The agent would redirect too, but to a URL without the secret.
  if (url.pathname.includes("//")) return moved(url.pathname.replace(/\/+/g, "/") + url.search);
  const datacenter = datacenterOf(url.searchParams.get("dc") ?? "", url, environment);
  const token = hasAcls ? aclTokenOf(request, url) : "";
  // A client may name the cluster ID that it expects at this address. If `?dc=` selects another object of this Worker,
  // that ID is not the object's, so the parameter is dropped.
  const isAside = url.searchParams.has(CLUSTER_PARAM) && datacenter !== datacenterOf("", url, environment);
  const inner = new Request(without(isAside ? ["token", CLUSTER_PARAM] : ["token"], url, request), request);
  for (const name of NOT_FROM_OUTSIDE) inner.headers.delete(name);
  inner.headers.set(DATACENTER_HEADER, datacenter);
  if (url.searchParams.has("gzip") && !request.headers.has("upgrade")) inner.headers.set(PACKED_HEADER, "1");
  if (hasAcls) {
    inner.headers.set(TOKEN_HEADER, encodeURIComponent(token));
    inner.headers.set(IS_SECRET_HEADER, String(isSecret(token, environment)));
  }
  const freshStub = (): ObjectStub => withAclMark(objectOf(environment, datacenter), hasAcls);
  const object = (): ObjectStub => survivingResets(freshStub);
  // Blocking queries for an external datacenter must be held by the object, which forwards them.
  const isElsewhere = !datacentersOf(environment).includes(url.searchParams.get("dc") ?? datacenter);
  const replicas = isElsewhere || !environment.REPLICA_REGIONS ? null : await import("./replica-route.ts");
  const ask = async (): Promise<Response> =>
    (await replicas?.askReplica(inner, datacenter, environment, placeOf(request), hasAcls)) ??
    (isElsewhere ? null : heldWatch(request, inner, object)) ??
    object().fetch(inner);
  return sharingStaleReads(inner, url, environment, ask);
}

/** Loaded with the first stale read. Until then, a write has nothing to drop. */
let shared: typeof import("./shared-reads.ts") | undefined;

/** Lets stale reads share their answers, until a request passes that may have changed them. */
async function sharingStaleReads(
  inner: Request,
  url: URL,
  environment: Environment,
  ask: () => Promise<Response>,
): Promise<Response> {
  if (inner.method !== "GET") return url.pathname === DNS_PATH ? ask() : ask().finally(() => shared?.forgetShared());
  if (!url.search.includes("stale")) return ask();
  shared ??= await import("./shared-reads.ts");
  return shared.sharedRead(inner, environment, ask);
}

/** Lets pages of `origin` read a reply that the agent has not made, and so has not marked. */
function allowingOrigin(origin: string, response: Response): Response {
  if (origin === "" || response.headers.has("access-control-allow-origin")) return response;
  const copy = new Response(response.body, response);
  copy.headers.set("Access-Control-Allow-Origin", origin);
  copy.headers.append("Access-Control-Expose-Headers", `${ERROR_HEADER}, Retry-After`);
  if (copy.headers.has(CLUSTER_HEADER)) copy.headers.append("Access-Control-Expose-Headers", CLUSTER_HEADER);
  return copy;
}

/** The client's location according to the edge. */
const placeOf = (request: Request): ClientPlace | undefined => (request as Request & { cf?: ClientPlace }).cf;

/** HTTP caches do not know that `X-Consul-Token` is a credential, and would give the reply to other clients. */
function asPrivate(response: Response, path: string): Response {
  const copy = new Response(response.body, response);
  const given = response.headers.get("cache-control") ?? "";
  // A DNS client may keep its own answer for the TTL, and a proxy must not hold back a stream to compress it.
  const own =
    path === DNS_PATH && given !== "" ? given : `no-store${given.includes("no-transform") ? ", no-transform" : ""}`;
  copy.headers.set("Cache-Control", `private, ${own}`);
  copy.headers.append("Vary", "Authorization, X-Consul-Token");
  return copy;
}

/**
 * Picks the datacenter: from `?dc=`, else from the host's first label, else the default. Only names in DATACENTERS
 * create objects. Any other `?dc=` is left to the agent.
 */
function datacenterOf(dc: string, { hostname }: URL, environment: Environment): string {
  const known = datacentersOf(environment);
  const asked = [dc, hostname.split(".")[0] ?? ""].find((name) => known.includes(name));
  return asked ?? known[0];
}

/** Removes parameters. A URL without them is returned exactly as written. */
function without(names: readonly string[], url: URL, request: Request): string {
  if (!names.some((name) => url.searchParams.has(name))) return request.url;
  for (const name of names) url.searchParams.delete(name);
  return url.href;
}

const moved = (target: string): Response =>
  new Response("Temporary Redirect\n", { status: 307, headers: { Location: target } });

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

/** Starts every datacenter, which then sets its alarm again. @throws Error if one does not answer */
export async function wakeAll(bindings: Bindings): Promise<void> {
  const wake = async (datacenter: string): Promise<void> => {
    const response = await answer(
      new Request(`https://cron.internal/v1/status/leader?dc=${datacenter}`),
      bindings,
      true,
    );
    const said = await response.text();
    if (response.status >= 429) throw new Error(`${datacenter}: ${said}`);
  };
  await Promise.all(datacentersOf(environmentOf(bindings)).map(wake));
}
