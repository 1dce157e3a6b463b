// The Worker in front of the objects: lets in who knows the secret, and hands each request to the object of its datacenter, or a stale
// read to a replica near who asks; what waits it holds itself.
import { EVENT_STREAM } from "../../../src/http/event-stream.ts";
import { together } from "./shared-reads.ts";
import { refusalOf } from "./guard.ts";
import { held } from "./held-watches.ts";
import { CHECKER_HEADER, DATACENTER_HEADER, DNS_PATH, REPLICA_HEADER, replicaName } from "../object-protocol.ts";
import type { ObjectStub } from "../object-state.ts";
import type { AskerPlace } from "../regions.ts";
import { datacentersOf, type Environment, objectOf, replicaRegionOf } from "../settings.ts";
import { staleQuestionOf } from "./stale-reads.ts";
import { answerWitness } from "./witness-route.ts";

/** Says that the Worker is there. It asks no object, so it costs nothing and tells nothing. */
const LIVENESS_PATH = "/livez";
const ALLOWED_HEADERS = "Authorization, Content-Type, X-Consul-Index, X-Consul-Token";
/**
 * Headers by which the secret comes: the agent would take it for a token of its own, and keep it. And what marks requests of
 * other objects of the Worker.
 */
const NOT_FROM_OUTSIDE = ["x-consul-token", "authorization", CHECKER_HEADER];

/** Answers one request. */
export async function answer(request: Request, environment: Environment): Promise<Response> {
  const url = new URL(request.url);
  if (url.pathname === LIVENESS_PATH) return new Response("ok\n");
  const origin = environment.CORS_ORIGIN ?? "";
  // A browser asks whether it may ask, and sends no secret with that.
  if (origin !== "" && request.method === "OPTIONS" && request.headers.has("access-control-request-method"))
    return preflight(origin);
  const refusal = await refusalOf(request, environment);
  if (refusal !== null) {
    if (origin !== "") refusal.headers.set("Access-Control-Allow-Origin", origin);
    return refusal;
  }
  const witnessed = answerWitness(request, url.pathname, environment);
  if (witnessed !== null) return witnessed;
  // The agent would say the same, but of a query that has lost the secret.
  if (url.pathname.includes("//")) return moved(url.pathname.replace(/\/+/g, "/") + url.search, origin);
  const datacenter = datacenterOf(url, environment);
  const inner = new Request(withoutToken(url, request), request);
  for (const name of NOT_FROM_OUTSIDE) inner.headers.delete(name);
  inner.headers.set(DATACENTER_HEADER, datacenter);
  const object = (): ObjectStub => objectOf(environment, datacenter);
  // What another datacenter waits for, the object must wait for with it.
  const isElsewhere = !datacentersOf(environment).includes(url.searchParams.get("dc") ?? datacenter);
  const response =
    (isElsewhere ? null : await stale(inner, datacenter, environment, placeOf(request))) ??
    (await ((isElsewhere ? null : held(request, inner, object)) ?? object().fetch(inner)));
  if (origin !== "" && response.headers.get("content-type") === EVENT_STREAM)
    response.headers.set("Access-Control-Allow-Origin", origin);
  return response;
}

/** Where the edge thinks that the asker is. */
const placeOf = (request: Request): AskerPlace | undefined => (request as Request & { cf?: AskerPlace }).cf;

/** What a replica says to a stale read; null when there is none to ask, or it was lost with the question. */
async function stale(
  inner: Request,
  datacenter: string,
  environment: Environment,
  from: AskerPlace | undefined,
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
    replicas.get(replicas.idFromName(name), { locationHint: region }).fetch(inner.clone());
  try {
    if (question === null) return await ask();
    const { target, index, maxStaleMs } = question;
    // Each who waits for news does so for his own time.
    if (index > 0) return await ask();
    return await together(`${name} ${maxStaleMs} ${target}`, ask, ({ headers }) => headers.has(REPLICA_HEADER));
  } catch {
    return null;
  }
}

/**
 * Which of the datacenters is asked: the one that `?dc=` names, else the one that the host's first label names, else the
 * first. Only names of the list make objects; another `?dc=` is for the agent to know.
 */
function datacenterOf({ hostname, searchParams }: URL, environment: Environment): string {
  const known = datacentersOf(environment);
  const asked = [searchParams.get("dc") ?? "", hostname.split(".")[0] ?? ""].find((name) => known.includes(name));
  return asked ?? known[0];
}

/** The same URL, as it was written, when the secret is not in it. */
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
