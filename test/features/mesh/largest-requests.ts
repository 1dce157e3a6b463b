// A request to each route of the API that reaches the largest entries, for a test and a benchmark.
import { routes } from "../../../scripts/whole-api.ts";
import { BIG, type Entry, entryOf, nameAt } from "./largest-entries.ts";

export type Asked = readonly [method: string, path: string, body?: object | string];

/** The other services that have an instance. They multiply with each `*` of an entry. */
const SERVICES = 100;

const instance = (Service: string, more: object = {}): Asked => [
  "PUT",
  "/v1/catalog/register",
  { Node: BIG, Address: "10.0.0.1", Service: { ID: Service, Service, Port: 1, ...more } },
];

/** The requests that fill the catalog. */
export const registrations = (): Asked[] => [
  ...Array.from({ length: SERVICES }, (_, at) => instance(nameAt(at))),
  instance(BIG),
  instance(BIG, { ID: "ingress", Kind: "ingress-gateway" }),
  instance(BIG, { ID: "terminating", Kind: "terminating-gateway" }),
  instance(`${BIG}-proxy`, PROXY),
  ["PUT", "/v1/agent/service/register", { ID: BIG, Name: `${BIG}-proxy`, Port: 2, ...PROXY }],
  ["POST", "/v1/query", { Name: BIG, Service: { Service: BIG, Connect: true } }],
];

/** The links of the largest ingress gateway are too many to be listed. This one has a tenth of them. */
export const LISTED_GATEWAY: Entry = { ...entryOf("ingress-gateway", 800), Name: "listed" };

const PROXY = {
  Kind: "connect-proxy",
  Proxy: { DestinationServiceName: BIG, Upstreams: [{ DestinationName: BIG, LocalBindPort: 3 }] },
};

/** They would call another host, stop the agent, undo the setup or wait for something. None of them reads an entry. */
const LEFT_OUT =
  /^(?:PUT \/v1\/(?:agent\/(?:join|leave|force-leave|service\/deregister)|operator\/)|DELETE \/v1\/query|GET \/debug\/pprof)/;

const PAIR = `source=${nameAt(0)}&destination=${BIG}`;
const BODY = { Node: "other", Address: "10.0.0.2", Name: "other" };

/** The requests of the routes that need more than a name. Any other route is asked about `BIG`. */
function special(entries: readonly Entry[]): Record<string, readonly (readonly [rest: string, body?: object])[]> {
  const names = entries.map(({ Kind, Name }) => [`${Kind}/${Name}`] as const);
  return {
    "PUT /v1/config": entries.map((entry) => ["", entry]),
    "GET /v1/config/*": [...names, ...entries.map(({ Kind }) => [Kind] as const), [""]],
    "DELETE /v1/config/*": names.toReversed(),
    "GET /v1/history/config/*": [[`http-route/${BIG}`]],
    "GET /v1/discovery-chain/*": [[BIG], [nameAt(0)]],
    "POST /v1/discovery-chain/*": [[BIG, { OverrideProtocol: "grpc" }]],
    "GET /v1/catalog/gateway-services/*": [[BIG], [LISTED_GATEWAY.Name]],
    "GET /v1/internal/ui/gateway-services-nodes/*": [[BIG], [LISTED_GATEWAY.Name]],
    "GET /v1/health/ingress/*": [[BIG], [nameAt(0)]],
    "GET /v1/internal/ui/service-topology/*": ["", "ingress-gateway"].map((kind) => [`${BIG}?kind=${kind}`]),
    "GET /v1/connect/intentions/match": [
      [`?by=destination&name=${BIG}`],
      [`?by=destination${`&name=${BIG}`.repeat(1000)}`],
      [`?by=source${Array.from({ length: 1000 }, (_, at) => `&name=${nameAt(at)}`).join("")}`],
    ],
    "GET /v1/connect/intentions/check": [[`?${PAIR}`]],
    "GET /v1/connect/intentions/exact": [[`?${PAIR}`]],
    "PUT /v1/connect/intentions/exact": [[`?${PAIR}`, { Action: "deny" }]],
    "DELETE /v1/connect/intentions/exact": [[`?${PAIR}`]],
    "POST /v1/connect/intentions": [["", { SourceName: "new", DestinationName: nameAt(1), Action: "allow" }]],
    "POST /v1/agent/connect/authorize": [
      ["", { Target: BIG, ClientCertURI: `spiffe://a.consul/ns/default/dc/dc1/svc/${nameAt(0)}` }],
    ],
    "POST /v3/discovery:endpoints": [["", { resource_names: [BIG] }]],
    "GET /v1/batch": [[`?read=config/service-router/${BIG}&read=config/http-route/${BIG}`]],
    "GET /v1/query/*": [[`${BIG}/execute`]],
    "GET /v1/watch": [["?of=/v1/watch/routes/health"]],
    "GET /v1/watch/changes": [["?since=1"]],
    "GET /v1/history": [["?since=1"]],
  };
}

/** The requests, with the deletions last. A new route gets one by itself. */
export function requestsToAllRoutes(entries: readonly Entry[]): Asked[] {
  const given = special(entries);
  const stale = Object.keys(given).filter((key) => !routes.some(({ method, path }) => `${method} ${path}` === key));
  if (stale.length > 0) throw new Error(`There are no such routes: ${stale.join(", ")}`);
  const rank = ({ method, path }: (typeof routes)[number]): number =>
    method === "GET" ? 0 : method !== "DELETE" ? 1 : path === "/v1/config/*" ? 3 : 2;
  return routes
    .filter(({ method, path }) => !LEFT_OUT.test(`${method} ${path}`))
    .toSorted((a, b) => rank(a) - rank(b))
    .flatMap(({ method, path, params }): Asked[] => {
      const own = given[`${method} ${path}`];
      if (own !== undefined) return own.map(([rest, body]) => [method, path.replace("*", "") + rest, body]);
      const named = path.replace("*", BIG);
      const queries = ["", ...(params.includes("merge-central-config") ? ["?merge-central-config"] : [])];
      return queries.map((query) => [method, named + query, method === "PUT" || method === "POST" ? BODY : undefined]);
    });
}
