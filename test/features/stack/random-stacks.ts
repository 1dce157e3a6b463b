// Seeded random stacks that a server accepts. They draw on few names, so any two of them overlap and conflict.
import { generateKeyPairSync } from "node:crypto";
import {
  bindingRuleName,
  type RecordBody,
  type RecordKindName,
  type WantedRecord,
} from "../../../src/features/stack/types.ts";
import { Random } from "../../../src/util/random.ts";

const KEYS = ["a", "a/b", "a/", "A/b", "flags/ü 1", "flags/x.json", "q?#%", "con"];
const VALUES = ["", "x", "x\n", "a\r\nb", '{"percent": 10}', "\uFEFFa", "\0\u0001"];
const RULES = ['key_prefix "a/" { policy = "read" }\n', 'service "web" { policy = "write" }', ""];
const PUBLIC_KEY = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ type: "spki", format: "pem" });
/** An earlier one may send requests to a later one. */
const SERVICES = ["web", "api", "db"];

/** @param isOld leaves out what Consul 1.7 lacks. */
export function randomRecords(seed: number, isOld = false): WantedRecord[] {
  const random = new Random(seed);
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!;
  const some = <T>(all: readonly T[]): T[] => all.filter(() => random.below(2) === 0);
  const records: WantedRecord[] = [];
  const add = (kind: RecordKindName, name: string, body: RecordBody): void =>
    void records.push({ kind, name, body, place: { path: `${kind}/${name}`, line: 0 } });
  const entry = (Kind: string, Name: string, fields: RecordBody): void =>
    add("config", `${Kind}/${Name}`, { Kind, Name, ...fields });

  for (const key of some(KEYS))
    add("key", key, { Value: Buffer.from(pick(VALUES)).toString("base64"), ...pick([{}, {}, { Flags: 2n ** 63n }]) });

  const Protocol = pick(["http", "http", "grpc", "tcp"]);
  if (random.below(2) === 0) entry("proxy-defaults", "global", { Config: { protocol: Protocol, on: false } });
  else for (const name of SERVICES) entry("service-defaults", name, { Protocol });
  const subsets = new Map(SERVICES.map((name) => [name, some(["v1", "v2", "v3"])]));
  for (const [at, name] of SERVICES.entries()) {
    const target = (Service = pick(SERVICES.slice(at))) => ({
      Service,
      ServiceSubset: pick([...subsets.get(Service)!, ""]),
    });
    const Subsets = Object.fromEntries(
      subsets.get(name)!.map((each) => [each, { Filter: `Service.Meta.v == ${each}` }]),
    );
    const Failover = name === "db" ? {} : pick([{}, { Failover: { "*": target("db") } }]);
    if (subsets.get(name)!.length > 0)
      entry("service-resolver", name, { Subsets, ConnectTimeout: pick(["5s", "90s"]), ...Failover });
    const isHttp = Protocol !== "tcp";
    const rule =
      isHttp && random.below(2)
        ? { Permissions: [{ Action: "allow", HTTP: { PathPrefix: "/a" } }] }
        : { Action: "deny" };
    if (!isOld && random.below(2))
      entry("service-intentions", name, {
        Sources: [
          { Name: "*", Action: "allow" },
          { Name: "x", ...rule },
        ],
      });
    if (!isHttp) continue;
    const first = target();
    const second = target();
    const isSame = JSON.stringify(first) === JSON.stringify(second);
    const Splits = isSame
      ? [{ Weight: 100, ...first }]
      : [
          { Weight: 33.33, ...first },
          { Weight: 66.67, ...second },
        ];
    if (random.below(2)) entry("service-splitter", name, { Splits });
    if (random.below(2))
      entry("service-router", name, { Routes: [{ Match: { HTTP: { PathPrefix: "/a" } }, Destination: target() }] });
  }
  for (const name of isOld ? [] : some(["in"])) {
    const listener = { Port: 80, Protocol, Services: [{ Name: pick(SERVICES) }] };
    entry("ingress-gateway", name, { Listeners: [listener] });
  }
  if (!isOld && random.below(3) === 0)
    entry("mesh", "mesh", { TransparentProxy: { MeshDestinationsOnly: random.below(2) === 0 } });

  for (const Node of some(["rack-1", "rack-2"])) {
    const own = some([{ CheckID: "ping", Name: "ping", Status: "passing" }]);
    add("node", Node, {
      Address: pick(["10.0.0.1", "db.example.com"]),
      NodeMeta: { rack: pick(["a", ""]) },
      Checks: own,
    });
    for (const ID of some(SERVICES)) {
      const Definition = { HTTP: "http://127.0.0.1:1/", Interval: pick(["10s", "1m"]) };
      const Checks = some([`${ID}-a`, `${ID}-b`]).map((CheckID) => ({
        CheckID,
        Name: CheckID,
        ServiceID: ID,
        Definition,
      }));
      const Service = {
        ID,
        Service: ID,
        Port: pick([80, 81]),
        Tags: some(["x", "y"]),
        Meta: { v: pick(["v1", "v2"]) },
      };
      add("service", `${Node}/${ID}`, { Node, Service, Checks });
    }
  }
  for (const id of some(["pay-1", "pay-2"]))
    add("url", id, {
      Name: "pay",
      URL: `http://127.0.0.1:1${pick(["", "/v2"])}`,
      ...pick([{}, { CheckPath: "/up", Interval: "1m" }]),
    });

  const policies = some(["p1", "p2", "p3"]);
  for (const name of policies)
    add("policy", name, { Rules: pick(RULES), ...pick([{}, { Description: "d", Datacenters: ["dc1"] }]) });
  const roles = some(["r1", "r2"]);
  for (const name of roles)
    add("role", name, {
      Policies: some(policies).map((Name) => ({ Name })),
      ServiceIdentities: some([{ ServiceName: "web" }]),
    });
  for (const AuthMethod of isOld ? [] : some(["m1", "m2"])) {
    const Config = { JWTValidationPubKeys: [PUBLIC_KEY], ClaimMappings: { sub: "sub" } };
    add("auth-method", AuthMethod, { Type: "jwt", MaxTokenTTL: pick(["1h", "90m"]), Config });
    for (const BindName of some(roles)) {
      const rule = {
        AuthMethod,
        BindType: "role",
        BindName,
        ...pick([{}, { Selector: "value.sub == a" }, { Description: "d" }]),
      };
      add("binding-rule", bindingRuleName(rule), rule);
    }
  }
  for (const name of some(["near", "far"]))
    add("query", name, {
      Service: { Service: pick(SERVICES), OnlyPassing: random.below(2) === 0 },
      ...pick([{}, { DNS: { TTL: "5s" } }]),
    });
  return records;
}
