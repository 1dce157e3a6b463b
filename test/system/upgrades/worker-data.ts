// Fills a Worker's datacenters with one record of every kind, and reads them back. Tests write with one version and
// read with another.
import assert from "node:assert/strict";
import { parseJson } from "../../../src/util/json.ts";
import { eventually } from "../../support/eventually.ts";

/** A Worker as its clients see it. */
export interface Asked {
  fetch(path: string, init?: RequestInit): Promise<Response>;
}

/** The variables of the Worker that is filled. */
export const VARIABLES: Readonly<Record<string, string>> = {
  DATACENTERS: "dc1,dc2",
  CHECKER_REGIONS: "weur",
  CONFIG: JSON.stringify({
    primary_datacenter: "dc1",
    limits: { txn_max_req_len: 4_000_000 },
    services: [{ name: "configured", port: 1, check: { id: "configured", ttl: "24h", status: "passing" } }],
    // dc9 does not exist. The setting only makes the keys carry replication stamps.
    kv_replication: [{ from: "dc9", prefix: "both/", mode: "two-way" }],
  }),
};

/** A config entry of each kind. */
export const CONFIG_ENTRIES: readonly object[] = [
  { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", nested: { a: [1, "b", null] } } },
  { Kind: "service-defaults", Name: "web", Protocol: "http", Meta: { team: "a" } },
  {
    Kind: "service-resolver",
    Name: "web",
    DefaultSubset: "v1",
    Subsets: { v1: { Filter: "Service.Meta.version == 1" } },
    ConnectTimeout: "5s",
  },
  { Kind: "service-splitter", Name: "web", Splits: [{ Weight: 90 }, { Weight: 10, Service: "web2" }] },
  {
    Kind: "service-router",
    Name: "web",
    Routes: [{ Match: { HTTP: { PathPrefix: "/admin" } }, Destination: { Service: "admin" } }],
  },
  { Kind: "ingress-gateway", Name: "in", Listeners: [{ Port: 8080, Protocol: "http", Services: [{ Name: "web" }] }] },
  { Kind: "terminating-gateway", Name: "out", Services: [{ Name: "db" }] },
  { Kind: "service-intentions", Name: "web", Sources: [{ Name: "api", Action: "allow", Description: "é" }] },
  { Kind: "mesh", TransparentProxy: { MeshDestinationsOnly: true } },
  { Kind: "exported-services", Name: "default", Services: [{ Name: "web", Consumers: [{ Peer: "other" }] }] },
  { Kind: "api-gateway", Name: "gw", Listeners: [{ Name: "l", Port: 8443, Protocol: "http" }] },
  {
    Kind: "http-route",
    Name: "r",
    Parents: [{ Kind: "api-gateway", Name: "gw", SectionName: "l" }],
    Rules: [{ Services: [{ Name: "web" }] }],
  },
  { Kind: "tcp-route", Name: "t", Parents: [{ Kind: "api-gateway", Name: "gw" }], Services: [{ Name: "db" }] },
  { Kind: "file-system-certificate", Name: "c", Certificate: "/c", PrivateKey: "/k" },
  { Kind: "jwt-provider", Name: "j", JSONWebKeySet: { Local: { Filename: "/jwks" } } },
];

/** A node without an agent, with every registration field set. */
const EXTERNAL = {
  Node: "external",
  ID: "40e4a748-2192-161a-0510-9bf59fe950b5",
  Address: "192.0.2.10",
  TaggedAddresses: { lan: "192.0.2.10", wan: "198.51.100.10" },
  NodeMeta: { "external-node": "true", rack: "é1" },
  Service: {
    ID: "db1",
    Service: "db",
    Tags: ["primary", "v1"],
    Meta: { version: "1" },
    Address: "db.example",
    Port: 5432,
    Weights: { Passing: 10, Warning: 1 },
    EnableTagOverride: true,
    TaggedAddresses: { wan: { Address: "198.51.100.11", Port: 15_432 } },
  },
  Checks: [
    { Name: "node", Status: "passing", Notes: "of the node" },
    {
      Name: "db",
      ServiceID: "db1",
      Status: "warning",
      Output: "slow",
      Definition: { TCP: "db.example:5432", Interval: "10s" },
    },
  ],
};

/** Fills the datacenters. @param checked a URL on this machine that answers 200 */
export async function fill(worker: Asked, checked: string): Promise<void> {
  const put = async (path: string, body: unknown = "", method = "PUT"): Promise<string> => {
    const answer = await worker.fetch(path, { method, body: typeof body === "string" ? body : JSON.stringify(body) });
    const said = await answer.text();
    assert.ok(answer.ok && said !== "false", `${method} ${path}: ${answer.status} ${said}`);
    return said;
  };
  const session = async (body: object): Promise<string> =>
    (JSON.parse(await put("/v1/session/create", body)) as { ID: string }).ID;

  await put("/v1/catalog/register", EXTERNAL);
  await put("/v1/catalog/register", { Node: "gone", Address: "192.0.2.11" });
  await put("/v1/catalog/deregister", { Node: "gone" });
  await put("/v1/coordinate/update", {
    Node: "external",
    Coord: { Vec: Array(8).fill(0.01), Error: 1.5, Adjustment: 0, Height: 1e-5 },
  });
  for (const entry of CONFIG_ENTRIES) await put("/v1/config", entry);

  // Its sidecar is checked at this address.
  const web = { Name: "web", ID: "web1", Port: 8080, Address: "127.0.0.1", Tags: ["a"], Meta: { version: "1" } };
  const checks = [
    { CheckID: "http", Name: "http", HTTP: checked, Interval: "24h" },
    { CheckID: "ttl", Name: "ttl", TTL: "24h", Status: "passing" },
    { CheckID: "alias", Name: "alias", AliasService: "web1" },
  ];
  await put("/v1/agent/service/register", { ...web, Checks: checks.slice(0, 2), Connect: { SidecarService: {} } });
  await put("/v1/agent/check/register", checks[2]);
  await put("/v1/agent/check/update/ttl", { Status: "warning", Output: "half full" });
  await put("/v1/agent/service/register", { Name: "mending", Port: 1 });
  await put("/v1/agent/service/maintenance/mending?enable=true&reason=a+reason");

  const flags = "18446744073709551615";
  await put(`/v1/kv/app/flags?flags=${flags}`, "value");
  await put("/v1/kv/app/empty");
  await put("/v1/kv/app/%C3%A9%20%2B%F0%9F%98%80", "of any letters");
  await put("/v1/kv/app/large", "0123456789abcdef".repeat(2000));
  await put("/v1/kv/both/stamped", "by whom");
  await put("/v1/kv/both/deleted", "x");
  await put("/v1/kv/both/deleted", "", "DELETE");
  const holder = await session({
    Name: "holder",
    Behavior: "delete",
    LockDelay: "1s",
    Node: "external",
    NodeChecks: [],
  });
  await put(`/v1/kv/locks/held?acquire=${holder}&flags=7`, "mine");
  const ended = await session({ Name: "ended", TTL: "24h" });
  await put(`/v1/kv/locks/released?acquire=${ended}`, "was mine");
  await put(`/v1/session/destroy/${ended}`);
  await session({ Name: "with a TTL", TTL: "24h" });
  await put(
    "/v1/query",
    { Name: "near-db", Service: { Service: "db", Tags: ["v1"], Failover: { NearestN: 2 } }, DNS: { TTL: "10s" } },
    "POST",
  );
  const template = { Type: "name_prefix_match", Regexp: "^any-(.*)$" };
  await put("/v1/query", { Name: "any-", Template: template, Service: { Service: "${match(1)}" } }, "POST");
  await put("/v1/operator/autopilot/configuration", { CleanupDeadServers: false, MaxTrailingLogs: 300 });
  // This makes one log entry larger than production's SQLite row limit.
  const part = Buffer.from("x".repeat(400_000)).toString("base64");
  const parts = ["a", "b", "c"].map((key) => ({ KV: { Verb: "set", Key: `txn/${key}`, Value: part } }));
  await put("/v1/txn", parts);

  const shows = async (path: string, what: RegExp): Promise<void> => {
    let said = "";
    await eventually(
      () => `${path}: ${said}`,
      async () => {
        // A sleeping federated datacenter contacts the others only when its status is requested.
        await (await worker.fetch("/v1/operator/replication?dc=dc2")).text();
        said = await (await worker.fetch(path)).text();
        return what.test(said);
      },
    );
  };
  await shows("/v1/health/checks/web", /"http","Status":"passing"|"CheckID":"http"[^}]*"Status":"passing"/);
  await shows("/v1/config/jwt-provider?dc=dc2", /"j"/);
  await put("/v1/kv/app/last?dc=dc2", "of the other datacenter");
}

const SERVICES = ["consul", "web", "web-sidecar-proxy", "db", "mending", "configured", "leaf"];
const KINDS = CONFIG_ENTRIES.map((entry) => (entry as { Kind: string }).Kind);

/** Requests that cover all the data. Their answers do not change over time. */
const QUESTIONS: readonly string[] = [
  "/v1/kv/?keys",
  "/v1/kv/app/?recurse",
  "/v1/kv/both/?recurse",
  "/v1/kv/locks/?recurse",
  "/v1/kv/app/last?dc=dc2",
  "/v1/session/list",
  "/v1/session/node/external",
  "/v1/catalog/datacenters",
  "/v1/catalog/nodes",
  "/v1/catalog/services",
  "/v1/catalog/node/external",
  "/v1/catalog/node-services/external",
  "/v1/catalog/gateway-services/in",
  ...SERVICES.flatMap((name) => [`/v1/catalog/service/${name}`, `/v1/health/service/${name}`]),
  "/v1/catalog/connect/web",
  "/v1/health/state/any",
  ...KINDS.flatMap((kind) => [`/v1/config/${kind}`, `/v1/config/${kind}?dc=dc2`]),
  "/v1/query",
  "/v1/query/near-db/execute",
  "/v1/query/any-db/execute",
  "/v1/coordinate/nodes",
  "/v1/operator/autopilot/configuration",
  "/v1/agent/services",
  "/v1/agent/checks",
  "/dns-query?name=db.service.consul&type=SRV",
  "/dns-query?name=external.node.consul&type=TXT",
];

/** A request, with the status and parsed body of its reply. */
export type Answer = readonly [question: string, status: number, body: unknown];

/** The answers to these questions. */
export async function answers(worker: Asked, questions: readonly string[] = QUESTIONS): Promise<Answer[]> {
  const all: Answer[] = [];
  for (const question of questions) {
    const answer = await worker.fetch(question);
    const text = await answer.text();
    all.push([question, answer.status, /^[[{]/.test(text) ? parseJson(text) : text]);
  }
  return all;
}

/** Asserts that this version gives the answers that another version gave. */
export async function assertAnswers(worker: Asked, before: readonly Answer[]): Promise<void> {
  const now = await answers(
    worker,
    before.map(([question]) => question),
  );
  for (const [at, answer] of before.entries()) assertHolds(now[at], answer, answer[0]);
}

/** Go writes a time without trailing zeros, which 0.2.0 did not. */
const asGo = (value: unknown): unknown =>
  typeof value === "string" ? value.replace(/(?<=T[\d:]{8})(?:\.0+|(\.\d*[1-9])0+)Z$/, "$1Z") : value;

/** Asserts that all earlier values are unchanged. A later version may add fields. */
function assertHolds(now: unknown, before: unknown, where: string): void {
  if (typeof before !== "object" || before === null) return assert.deepEqual(asGo(now), asGo(before), where);
  assert.ok(typeof now === "object" && now !== null, `${where}: ${String(now)}`);
  if (Array.isArray(before)) assert.equal((now as unknown[]).length, before.length, where);
  for (const [key, value] of Object.entries(before))
    assertHolds((now as Record<string, unknown>)[key], value, `${where} ${key}`);
}
