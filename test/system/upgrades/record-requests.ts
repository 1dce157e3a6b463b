// Records the requests that a released version accepts, for requests.node.test.ts. Run it before a release:
//
//   unshare -rn sh -c 'ip link set lo up && node test/system/upgrades/record-requests.ts 0.9.0 "node <its checkout>/agent.ts"'
//
// It tries odd values for every parameter and field of the OpenAPI document. Some become the addresses of health checks,
// which is why it needs a network of its own.
import { readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { brotliCompressSync } from "node:zlib";
import { startAgentProcess } from "../../support/process.ts";
import { HEADERS, type Recorded, requestsFile, SETTINGS } from "./recorded-requests.ts";

const document = JSON.parse(readFileSync(new URL("../../../src/http/openapi.json", import.meta.url), "utf8"));
const DEPTH_MAX = 5;
const VALUES = {
  string: [null, "", "other", "Odd Word", "10s", "10.0.0.9", "default"],
  integer: [null, 0, -1, 5, 70_000, "5"],
  number: [null, 0, -1, 0.5, 101],
  boolean: [null, true, false],
  array: [null, []],
  object: [null, {}],
};
const MAPS = [{ a: "b" }, { "a b": "" }, { "consul-a": "b" }];
const PARAMETER_VALUES = ["", "true", "false", "0", "1", "web", "a:b", "10s"];
/** These wait, never end, end the agent, or need other agents. */
const LEFT_OUT =
  /watch|monitor|stream|leave|join|reload|snapshot|keyring|raft|primary|migration|debug|logout|bootstrap|agent\/token|undo|forget|connect\/ca\/(?:leaf|conf)/;
const WAITING = new Set(["index", "wait", "hash", "token", "dc", "at"]);

const node = { Node: "n", Address: "10.0.0.1" };
const http = (name) => ({ Kind: "service-defaults", Name: name, Protocol: "http" });
/** A body that is accepted, by route or by the kind of entry. `name` is new for each request. */
const BODIES = {
  "PUT /v1/agent/service/register": (name) => ({ Name: name, Port: 80, Check: { TTL: "1h" } }),
  "PUT /v1/agent/check/register": (name) => ({ Name: name, TTL: "1h" }),
  "PUT /v1/agent/check/update/{check}": () => ({ Status: "passing" }),
  "PUT /v1/catalog/register": (name) => ({ ...node, Node: name, Service: { Service: name }, Check: { Name: "c" } }),
  "PUT /v1/catalog/deregister": (name) => ({ Node: name }),
  "PUT /v1/coordinate/update": () => ({ Node: "n", Coord: { Vec: Array(8).fill(0), Error: 1, Height: 1 } }),
  "PUT /v1/session/create": () => ({}),
  "PUT /v1/operator/autopilot/configuration": () => ({}),
  "POST /v1/query": (name) => ({ Name: name, Service: { Service: "web" } }),
  "POST /v1/connect/intentions": (name) => ({ SourceName: name, DestinationName: name, Action: "allow" }),
  "POST /v1/discovery-chain/{service}": () => ({}),
  "PUT /v1/acl/policy": (name) => ({ Name: name }),
  "PUT /v1/acl/role": (name) => ({ Name: name }),
  "PUT /v1/acl/token": () => ({}),
  KV: (name) => ({ Verb: "set", Key: name }),
  Node: (name) => ({ Verb: "set", Node: { ...node, Node: name } }),
  Service: (name) => ({ Verb: "set", Node: "n", Service: { ID: name, Service: name } }),
  Check: (name) => ({ Verb: "set", Check: { Node: "n", CheckID: name, Name: name } }),
  "proxy-defaults": () => ({ Name: "global", Config: { protocol: "http" } }),
  "service-splitter": () => ({ Splits: [{ Weight: 100 }] }),
  "service-intentions": () => ({ Sources: [{ Name: "api", Action: "allow" }] }),
  "ingress-gateway": () => ({ Listeners: [{ Port: 80, Protocol: "http", Services: [{ Name: "web" }] }] }),
  "terminating-gateway": () => ({ Services: [{ Name: "web" }] }),
  mesh: () => ({ Name: undefined }),
};
const SET_UP: Recorded[] = [
  ["PUT", "/v1/catalog/register", { ...node, Service: { Service: "web" } }],
  ["PUT", "/v1/agent/service/register", { Name: "web" }],
  ["PUT", "/v1/agent/check/register", { Name: "web", TTL: "1h" }],
  ["PUT", "/v1/config", http("web")],
  ["PUT", "/v1/kv/web", {}],
];

function resolved(part) {
  const target = part.$ref?.split("/").reduce((at, key) => (key === "#" ? at : at[key]), document) ?? part;
  return { ...target, type: [target.type].flat()[0] };
}

/** Copies of `value`, each with one field changed. */
function* variants(described, value, depth = 0) {
  const schema = resolved(described);
  for (const each of schema.anyOf ?? schema.oneOf ?? []) yield* variants(each, value, depth);
  if (depth > 0) yield* [...(VALUES[schema.type] ?? []), ...(schema.enum ?? [])];
  if (depth === DEPTH_MAX) return;
  if (schema.items) for (const item of variants(schema.items, value?.[0], depth + 1)) yield [item];
  if (schema.type === "object" && schema.properties === undefined) yield* MAPS;
  for (const [key, field] of Object.entries(schema.properties ?? {}))
    for (const changed of variants(field, value?.[key], depth + 1)) yield { ...value, [key]: changed };
}

let count = 0;
/** The variants of a body, each with a name of its own, so that they do not affect each other. */
function* bodies(schema, make) {
  const all = new Set([make("@"), ...variants(schema, make("@"))].map((body) => JSON.stringify(body)));
  for (const text of all) yield JSON.parse(text.replaceAll('"@"', `"r${(count += 1)}"`));
}

function* bodiesOf(route, schema) {
  if (route === "PUT /v1/txn")
    for (const [kind, operation] of Object.entries(schema.items.properties))
      for (const body of bodies(operation, BODIES[kind])) yield [{ [kind]: body }];
  else if (route === "PUT /v1/config")
    for (const entry of resolved(schema).oneOf.map(resolved)) {
      const Kind = entry.properties.Kind.const ?? entry.properties.Kind.enum[0];
      const make = (Name) => ({ Kind, Name, ...BODIES[Kind]?.() });
      yield* bodies(entry, make);
      // Later kinds rely on the plain proxy-defaults.
      yield make(`r${(count += 1)}`);
    }
  else if (route in BODIES) yield* bodies(schema, BODIES[route]);
}

function* requests(): Generator<Recorded> {
  for (const [template, methods] of Object.entries(document.paths)) {
    if (LEFT_OUT.test(template)) continue;
    const path = template.replaceAll(/\{\w+\}/g, "web");
    for (const [name, { parameters = [], requestBody }] of Object.entries(methods)) {
      const method = name.toUpperCase();
      const schema = requestBody?.content["application/json"]?.schema;
      yield* SET_UP;
      if (schema !== undefined) {
        for (const body of bodiesOf(`${method} ${template}`, schema)) yield [method, path, body];
        continue;
      }
      yield [method, path];
      for (const { name: key, in: place } of parameters.map(resolved))
        if (place === "query" && !WAITING.has(key))
          for (const value of PARAMETER_VALUES) yield [method, `${path}?${key}=${value}`];
    }
  }
}

const [version, command] = process.argv.slice(2);
if (command === undefined || Object.keys(networkInterfaces()).join() !== "lo")
  throw new Error("give a version and its command, in a network that has only loopback");
const agent = await startAgentProcess(command.split(" "), {
  config: SETTINGS,
  token: HEADERS["X-Consul-Token"],
});
const accepted: Recorded[] = [];
try {
  for (const request of requests()) {
    const [method, path, body] = request;
    const reply = await fetch(agent.base + path, { method, headers: HEADERS, body: JSON.stringify(body) });
    await reply.arrayBuffer();
    if (reply.ok) accepted.push(request);
  }
} finally {
  await agent.stop();
}
writeFileSync(requestsFile(version), brotliCompressSync(JSON.stringify(accepted)));
console.log(`${version} accepted ${accepted.length} requests`);
