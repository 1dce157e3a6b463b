// /v1/connect/ca and /v1/agent/connect/ca: https://developer.hashicorp.com/consul/api-docs/connect/ca
import { cachedReply } from "../../http/cache-control.ts";
import type { Context } from "../../http/handler-context.ts";
import { asIs, type Encoding } from "../../http/json-encoding.ts";
import { emptyReply, reply, type Reply } from "../../http/reply.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { ANY_AGE } from "../../rpc/answer.ts";
import type { CaRoots } from "../../types/ca.ts";
import { OperationalError } from "../../types/error.ts";
import { bool, map, object, raw, string } from "../../util/decode-json.ts";
import { caConfigGet, caConfigSet, caLeaf, readRoots } from "./actions.ts";

/** The routes of the certificate authority. */
export const caRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/connect/ca/roots",
    params: ["dc", "pem", "index", "wait", "stale", "consistent"],
    summary: "Lists the trusted root certificates",
    handle: (c) => c.readFrom((read) => readRoots(c.agent, c, read), isOn(c, "pem") ? PEM : asIs(c.pretty)),
  },
  {
    method: "GET",
    path: "/v1/agent/connect/ca/roots",
    params: ["dc", "index", "wait"],
    summary: "Lists the trusted root certificates from the agent's cache",
    handle: cachedRoots,
  },
  {
    method: "GET",
    path: "/v1/connect/ca/configuration",
    params: ["dc"],
    summary: "Reads the configuration of the service CA",
    handle: (c) => c.replyOf(caConfigGet, null),
  },
  {
    method: "PUT",
    path: "/v1/connect/ca/configuration",
    params: ["dc", "rotate"],
    summary: "Configures the service CA, or rotates its root",
    handle: configure,
  },
  {
    method: "GET",
    path: "/v1/agent/connect/ca/leaf/*",
    tail: "service",
    params: ["index", "wait"],
    summary: "Returns a service's certificate and private key",
    handle: leaf,
  },
];

const PEM: Encoding<CaRoots> = {
  form: "pem",
  encode({ Roots }, headers) {
    const body = Roots.flatMap(({ RootCert, IntermediateCerts }) => [RootCert, ...(IntermediateCerts ?? [])]).join("");
    return reply(200, ["Content-Type", "application/pem-certificate-chain", ...headers], body);
  },
};

const configuration = object(
  { Provider: string, Config: map(raw), State: map(string), ForceWithoutCrossSigning: bool },
  { snakeCase: true },
);

/** A parameter without a value is true. */
function isOn({ query }: Context, name: string): boolean {
  const value = query.get(name) ?? "false";
  if (/^(?:1|t|true|)$/i.test(value)) return true;
  if (/^(?:0|f|false)$/i.test(value)) return false;
  throw new OperationalError("invalid-request", `The '${name}' query parameter must be a boolean value`);
}

async function cachedRoots(c: Context): Promise<Reply> {
  const { useCache } = c.agent.config.httpConfig;
  // The roots are public, so read them without a token. Clients then cannot grow the cache by varying their tokens.
  const origin = { token: "", datacenter: c.datacenter };
  const answer = await readRoots(c.agent, origin, { ...c.queryOptions(), ...(useCache && { cache: ANY_AGE }) });
  // An answer that has been encoded before has already served another request.
  const wasAsked = answer.shared.encodings.size > 0;
  const plain = await c.readFrom(() => answer, asIs(c.pretty));
  c.kept = null;
  return useCache ? cachedReply(plain, answer, wasAsked) : plain;
}

async function configure(c: Context): Promise<Reply> {
  const { Provider, Config, State, ForceWithoutCrossSigning } = await c.json(configuration);
  if (Object.keys(State).length > 0)
    throw new OperationalError("invalid-request", "Provider State is read-only: leave it out");
  await c.act(caConfigSet, {
    provider: Provider,
    config: Config,
    rotate: isOn(c, "rotate"),
    force: ForceWithoutCrossSigning,
  });
  return emptyReply();
}

async function leaf(c: Context): Promise<Reply> {
  // consul-template expects Consul's status and first words.
  if (c.tail === "") throw new OperationalError("refused", "URI must be either a service or an agent: name a service");
  const found = await c.act(caLeaf, c.tail, c.queryOptions());
  return c.reply(found.leaf, 200, [
    "X-Cache",
    found.isCached ? "HIT" : "MISS",
    "X-Consul-Index",
    String(found.leaf.ModifyIndex),
  ]);
}
