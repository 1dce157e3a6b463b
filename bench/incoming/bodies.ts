// Sends large bodies of many shapes to every route that takes one, and prints each route's longest stall.
//   node bench/incoming/bodies.ts [--agent "node agent.ts"] [--only config] [--over 20]
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { bodyLists, operations } from "../../test/support/body-lists.ts";
import { ROOT, send, stallOf, startServer } from "./stall.ts";

const { values: flags } = parseArgs({
  options: {
    agent: { type: "string", default: `${process.execPath} ${resolve("agent.ts")}` },
    only: { type: "string", default: "" },
    /** Also prints every body whose stall is longer than this. */
    over: { type: "string", default: "Infinity" },
    tokens: { type: "string", default: "none,root" },
  },
});

const BYTES = 510 * 1024;
const ITEMS = 16_300;

/** As many items as the limits allow. */
function filled(item: (at: number) => string, separator = ",", most = ITEMS): string {
  const items: string[] = [];
  for (let bytes = 0; items.length < most;) {
    const next = item(items.length);
    bytes += next.length + separator.length;
    if (bytes >= BYTES) break;
    items.push(next);
  }
  return items.join(separator);
}

/** What a body needs besides the large field, to get as far as it can. */
const NEEDED: Record<string, object> = {
  "/v1/catalog/register": { Node: "n", Address: "10.0.0.1" },
  "/v1/query": { Name: "" },
  "/v1/acl/token": {},
};
const LISTS = {
  empty: `[${filled(() => "{}")}]`,
  named: `[${filled((at) => `{"Name":"n${at}"}`)}]`,
  strings: `[${filled((at) => `"s${at}"`)}]`,
};
const MAPS = { empty: `{${filled((at) => `"k${at}":{}`)}}`, strings: `{${filled((at) => `"k${at}":"v"`)}}` };
const zeros = `[${filled(() => "0")}]`;
const ANY = {
  "unknown fields": MAPS.strings,
  numbers: `{"Config":{${filled((at) => `"k${at}":${zeros}`)}}}`,
  "exact numbers": `{"a":1234567890123456789,${filled((at) => `"k${at}":${zeros}`)}}`,
  "broken at the end": `{${filled((at) => `"k${at}":[${filled(() => '""')}]`)}`,
  nested: `{${filled((at) => `"${at}":${'{"a":'.repeat(60)}0${"}".repeat(60)}`)}}`,
  "many keys": `{${filled((at) => `"${at}":{${filled((key) => `"${at}k${key}":0`, ",", 100)}}`)}}`,
};
const rules = (rule: (at: number) => string): string => JSON.stringify({ Name: "p", Rules: filled(rule, " ", 14_000) });
const OWN: [method: string, path: string, name: string, body: string][] = [
  ["PUT", "/v1/acl/policy", "rules", rules((at) => `key "k${at}"{policy="read"}`)],
  ["POST", "/v1/acl/login", "token", JSON.stringify({ AuthMethod: "m", BearerToken: "a".repeat(BYTES) })],
  ["PUT", "/v1/txn", "value", JSON.stringify([{ KV: { Verb: "set", Key: "k", Value: "a".repeat(680 * 1024) } }])],
  ["PUT", "/v1/kv/large", "value", "a".repeat(BYTES)],
  [
    "PUT",
    "/v1/catalog/register",
    "checks",
    `{"Node":"c","Address":"c","Checks":[${filled((at) => `{"Name":"c${at}"}`)}]}`,
  ],
  ["PUT", "/v1/agent/service/register", "checks", `{"Name":"c","Checks":[${filled(() => `{"TTL":"9h"}`)}]}`],
];

const cases = [...OWN];
for (const { method, path, field, kind, body, fixed } of bodyLists)
  for (const [name, json] of Object.entries(kind === "list" ? LISTS : MAPS)) {
    const needed = JSON.stringify({ ...(NEEDED[path] ?? { Name: "n" }), ...fixed }).slice(1, -1);
    const whole = needed === "" ? body(json) : body(json).replace(/^\{/, `{${needed},`);
    cases.push([method, path, `${Object.values(fixed).join("")}${field} ${name}`, whole]);
  }
for (const { method, path, schema } of operations)
  if (Object.keys(schema).length > 0)
    for (const [name, body] of Object.entries(ANY)) cases.push([method, path, name, body]);

const server = await startServer(flags.agent);
try {
  for (const token of flags.tokens.split(",")) {
    const worst = new Map<string, [number, string]>();
    for (const [method, path, name, body] of cases) {
      const route = `${method} ${path.replace(/0{8}-.*/, "…")}`;
      if (!new RegExp(flags.only).test(`${route} ${name}`)) continue;
      let said = "";
      const stallMs = await stallOf(server, async () => {
        const reply = await send(server, method, `${path}?source=a&destination=b`, body, token === "root" ? ROOT : {});
        said = `${name}: ${reply.status} ${reply.text.slice(0, 50).replaceAll("\n", " ")}`;
      });
      if (stallMs > Number(flags.over)) console.log(`  ${token} ${stallMs} ms ${route} ${said}`);
      if (stallMs >= (worst.get(route)?.[0] ?? 0)) worst.set(route, [stallMs, said]);
      if (name === "checks") await send(server, "PUT", "/v1/agent/service/deregister/c");
    }
    console.log(`token: ${token}`);
    for (const [route, [stallMs, said]] of worst) console.log(`${String(stallMs).padStart(6)} ms  ${route}  ${said}`);
  }
} finally {
  await server.stop();
}
