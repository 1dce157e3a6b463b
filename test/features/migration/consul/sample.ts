// Fills a datacenter with records of every kind that Consul 1.7 has, and compares what two datacenters answer.
import { isDeepStrictEqual } from "node:util";
import { stringifyJson } from "../../../../src/util/json.ts";

/** Sends a request and returns its JSON body, or null for an empty one. @throws Error for an error status. */
// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
export type Ask = (method: string, path: string, body?: object | string, token?: string) => Promise<any>;

export const ROOT_TOKEN = "0d5f3b1c-7a42-4c0e-9b6d-1f2e3a4b5c6d";
/** May write keys under app/, through a role. */
export const APP_TOKEN = "b0000000-0000-4000-8000-000000000001";
const TXN_OPERATIONS_MAX = 64;

/** Writes the keys bulk/0, bulk/1 and so on, with values of 100 bytes. */
export async function fillKeys(ask: Ask, count: number): Promise<void> {
  for (let first = 0; first < count; first += TXN_OPERATIONS_MAX) {
    const operations = Array.from({ length: Math.min(TXN_OPERATIONS_MAX, count - first) }, (_, at) => ({
      KV: { Verb: "set", Key: `bulk/${first + at}`, Flags: at, Value: btoa(String(first + at).padEnd(100, ".")) },
    }));
    await ask("PUT", "/v1/txn", operations);
  }
}

/** @param caCert any certificate in PEM, for an auth method that nobody logs in with. */
export async function fillSample(ask: Ask, caCert: string): Promise<void> {
  await fillCatalog(ask);
  await fillKeysAndLocks(ask);
  await fillConfiguration(ask);
  await fillAcls(ask, caCert);
}

async function fillCatalog(ask: Ask): Promise<void> {
  for (const [at, Status] of ["passing", "warning", "critical"].entries())
    await ask("PUT", "/v1/catalog/register", {
      ID: `00000000-1111-4222-8333-00000000000${at}`,
      Node: `Node-${at}`,
      Address: `192.0.2.${at}`,
      NodeMeta: { rack: "r1" },
      TaggedAddresses: { wan: `198.51.100.${at}` },
      Service: {
        ID: "web-1",
        Service: "web",
        Port: 8000 + at,
        Tags: ["v1", "ü"],
        Meta: { Value: "a", Hash: "b" },
        TaggedAddresses: { wan: { Address: "198.51.100.9", Port: 80 } },
        Weights: { Passing: 3, Warning: 0 },
        EnableTagOverride: at === 1,
        Connect: { Native: at === 2 },
      },
      Checks: [
        { Name: "disk", Status: "passing", Notes: "a note" },
        {
          Name: "up",
          ServiceID: "web-1",
          Status,
          Output: "two\nlines",
          Definition: { HTTP: "http://web.invalid/", Header: { A: ["b"] }, Interval: "1m30s", Timeout: "500ms" },
        },
      ],
    });
  const Upstreams = [{ DestinationType: "service", DestinationName: "db", LocalBindPort: 5432, Config: { a: "b" } }];
  const Proxy = { DestinationServiceName: "web", LocalServicePort: 8000, Config: { n: 3, deep: [{ x: -1.5 }] } };
  const Service = { Kind: "connect-proxy", Service: "web-proxy", Port: 9000, Proxy: { ...Proxy, Upstreams } };
  await ask("PUT", "/v1/catalog/register", { Node: "edge", Address: "192.0.2.9", Service });
  const Coord = { Vec: [0.25, 0, -1, 0, 0, 0, 0, 1e-5], Error: 1, Adjustment: 0, Height: 1e-5 };
  await ask("PUT", "/v1/coordinate/update", { Node: "edge", Coord });
}

async function fillKeysAndLocks(ask: Ask): Promise<void> {
  for (const key of ["app/color", "ü/😀", "UPPER", "upper", "folder/", "gone/key"])
    await ask("PUT", `/v1/kv/${encodeURI(key)}?flags=${key.length}`, `value of ${key}`);
  await ask("DELETE", "/v1/kv/gone/key");
  await ask("PUT", "/v1/kv/app/color", "changed");
  await ask("PUT", "/v1/kv/empty?flags=18446744073709551615");
  await ask("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "binary", Value: btoa("\xef\xbb\xbf\x00\xff\xc3") } }]);
  const sessions = {
    ttl: { Checks: [], NodeChecks: [], TTL: "3600s", LockDelay: "5s" },
    checked: { NodeChecks: ["disk"], ServiceChecks: [{ ID: "up" }], Behavior: "delete" },
  };
  for (const [Name, fields] of Object.entries(sessions)) {
    const { ID } = await ask("PUT", "/v1/session/create", { Name, Node: "Node-0", ...fields });
    await ask("PUT", `/v1/kv/lock/${Name}?acquire=${ID}`, "held");
  }
}

async function fillConfiguration(ask: Ask): Promise<void> {
  const Routes = [{ Match: { HTTP: { PathPrefix: "/a" } }, Destination: { RequestTimeout: "2s", NumRetries: 200 } }];
  for (const entry of [
    { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", limit: 1000, deep: { list: ["a"] } } },
    { Kind: "service-defaults", Name: "web", Protocol: "http", MeshGateway: { Mode: "local" } },
    { Kind: "service-resolver", Name: "web", Subsets: { v1: { OnlyPassing: true } }, ConnectTimeout: "7s" },
    { Kind: "service-splitter", Name: "web", Splits: [{ Weight: 33.33, ServiceSubset: "v1" }, { Weight: 66.67 }] },
    { Kind: "service-splitter", Name: "db", Splits: [{ Weight: 100 }] },
    { Kind: "service-router", Name: "web", Routes },
  ])
    await ask("PUT", "/v1/config", entry);
  for (const intention of [
    { SourceName: "*", DestinationName: "db", Action: "deny" },
    { SourceName: "web", DestinationName: "db", Action: "allow", Description: "why", Meta: { by: "me" } },
  ])
    await ask("POST", "/v1/connect/intentions", { SourceType: "consul", ...intention });
  const Service = { Service: "web", OnlyPassing: true, Tags: ["v1"], NodeMeta: { rack: "r1" } };
  await ask("POST", "/v1/query", { Name: "near-web", Service, DNS: { TTL: "9s" } });
  const Template = { Type: "name_prefix_match", Regexp: "^geo-(.*)$" };
  const Failover = { NearestN: 2, Datacenters: ["dc2"] };
  await ask("POST", "/v1/query", { Name: "geo-", Template, Service: { Service: "${match(1)}", Failover } });
}

async function fillAcls(ask: Ask, CACert: string): Promise<void> {
  const Rules = 'key_prefix "app/" { policy = "write" }';
  await ask("PUT", "/v1/acl/policy", { Name: "app", Description: "app keys", Rules, Datacenters: ["dc1"] });
  const ServiceIdentities = [{ ServiceName: "web", Datacenters: ["dc1"] }];
  await ask("PUT", "/v1/acl/role", { Name: "team", Policies: [{ Name: "app" }], ServiceIdentities });
  await ask("PUT", "/v1/acl/token", { SecretID: APP_TOKEN, Description: "app", Roles: [{ Name: "team" }] });
  await ask("PUT", "/v1/acl/token", { Local: true, Policies: [{ Name: "app" }], ExpirationTTL: "23h" });
  const ServiceAccountJWT = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.c2ln";
  const Config = { Host: "https://kubernetes.invalid", CACert, ServiceAccountJWT };
  await ask("PUT", "/v1/acl/auth-method", { Name: "k8s", Type: "kubernetes", Description: "pods", Config });
  const rule = { BindType: "service", BindName: "${serviceaccount.name}", Selector: "serviceaccount.name != x" };
  await ask("PUT", "/v1/acl/binding-rule", { AuthMethod: "k8s", ...rule });
}

const QUESTIONS = [
  "kv/?recurse",
  "session/list",
  "health/service/web",
  "health/connect/web",
  "catalog/service/web",
  "coordinate/node/edge",
  "query",
  "connect/intentions",
  "operator/autopilot/configuration",
  ...["proxy-defaults", "service-defaults", "service-resolver", "service-splitter", "service-router"].map(
    (kind) => `config/${kind}`,
  ),
  ...["tokens", "policies", "roles", "auth-method/k8s", "binding-rules"].map((path) => `acl/${path}`),
];

/** What a datacenter answers about the sample, by path. */
export async function answersOf(ask: Ask): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {};
  for (const question of QUESTIONS) answers[question] = await ask("GET", `/v1/${question}`);
  return answers;
}

const isEmpty = (value: unknown): boolean =>
  !value || (typeof value === "object" && Object.values(value).every(isEmpty));
const TIME = /^\d{4}-\d\d-\d\dT/;

/** Lists of tokens have no defined order. */
const ordered = (list: { AccessorID?: string }[]) =>
  list[0]?.AccessorID === undefined ? list : list.toSorted((a, b) => a.AccessorID!.localeCompare(b.AccessorID!));

/**
 * Lists the values of `expected` that `found` lacks, each with its path. Versions differ in the fields that they show,
 * so `found` may have more fields and may omit empty ones. Times are compared to the millisecond.
 */
export function differences(expected: unknown, found: unknown, path = ""): string[] {
  if (isDeepStrictEqual(expected, found) || (isEmpty(expected) && isEmpty(found))) return [];
  if (Array.isArray(expected) && Array.isArray(found)) {
    if (expected.length !== found.length) return [`${path}: ${expected.length} items became ${found.length}`];
    const others = ordered(found);
    return ordered(expected).flatMap((item, at) => differences(item, others[at], `${path}[${at}]`));
  }
  if (expected && found && typeof expected === "object" && typeof found === "object")
    return Object.entries(expected).flatMap(([name, value]) =>
      differences(value, (found as Record<string, unknown>)[name], path === "" ? name : `${path}.${name}`),
    );
  if (typeof expected === "string" && TIME.test(expected) && Date.parse(expected) === Date.parse(found as string))
    return [];
  return [`${path}: ${stringifyJson(expected)} became ${stringifyJson(found ?? null)}`];
}
