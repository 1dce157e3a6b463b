// Tries the limits on lists against every route and every list of the OpenAPI document, so a new one is in by itself.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkItems } from "../../src/http/body-limits.ts";
import { startTestAgent } from "../support/agent.ts";
import { bodyLists, operations } from "../support/body-lists.ts";

const ITEMS_MAX = 16_384;
const PARAMETERS_MAX = 1024;
const ROOT = { "x-consul-token": "root" };

let agent;
before(async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  agent = await startTestAgent({ settings: { acl } });
  await agent.advance(3000);
});
after(() => agent.stop());

const said = async (...request) => {
  const { status, text } = await agent.fetch(...request);
  return `${status} ${text}`;
};
const zeros = (length) => Array.from({ length }).fill(0);
const keyed = (length) => Object.fromEntries(zeros(length).entries());
const LONG = { list: JSON.stringify(zeros(ITEMS_MAX + 1)), map: JSON.stringify(keyed(ITEMS_MAX + 1)) };
const TOO_LONG = /^413 Request body has more than 16384 items in one list or map/;

test("every list and map in every request body is refused just past the length limit", async () => {
  assert.ok(bodyLists.length > 200);
  for (const { method, path, field, kind, body } of bodyLists) {
    // One route asks for these before it reads its body.
    const answer = await said(method, `${path}?source=a&destination=b`, body(LONG[kind]), ROOT);
    assert.match(answer, TOO_LONG, `${method} ${path} ${field}`);
  }
});

test("every list and map in every request body passes the length check at the limit", () => {
  const full = { list: zeros(ITEMS_MAX), map: keyed(ITEMS_MAX) };
  for (const { kind, body } of bodyLists)
    checkItems(
      JSON.parse(body('"full"'), (_, value) => (value === "full" ? full[kind] : value)),
      Infinity,
    );
});

test("a list at the limit is stored whole", async () => {
  const Tags = zeros(ITEMS_MAX).map((_, at) => `t${at}`);
  const body = { Node: "n", Address: "10.0.0.1", Service: { Service: "tagged", Tags } };
  assert.equal((await agent.fetch("PUT", "/v1/catalog/register", body, ROOT)).status, 200);
  const [stored] = (await agent.fetch("GET", "/v1/catalog/service/tagged", undefined, ROOT)).json();
  assert.deepEqual(stored.ServiceTags, Tags);
});

test("objects and nulls in all of a body's lists count toward one limit, enforced before ACLs", async () => {
  for (const item of [{}, null]) {
    const links = (length) => zeros(length).map(() => item);
    const role = (more) => said("PUT", "/v1/acl/role", { Policies: links(ITEMS_MAX - 9), NodeIdentities: links(more) });
    assert.match(await role(9), /^403 /);
    assert.match(await role(10), /^413 Request body has more than 16384 objects in all its lists/);
  }
});

const repeated = (pair, length) => zeros(length).fill(pair).join("&");

test("every route refuses a URL with too many parameters", async () => {
  assert.ok(operations.length > 150);
  const query = repeated("tag=a", PARAMETERS_MAX + 1);
  for (const { method, path } of operations)
    assert.match(await said(method, `${path}?${query}`), /^400 The URL has more than 1024 parameters/, path);
});

test("each repeatable parameter is read up to the limit, and refused past it", async () => {
  const Service = { Service: "web", Tags: ["a"] };
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "m", Address: "m", NodeMeta: { a: "1" }, Service }, ROOT);
  for (const [start, pair, last] of [
    ["/v1/health/service/web?stale", "tag=a", "tag=b"],
    ["/v1/catalog/nodes?stale", "node-meta=a:1", "node-meta=a:2"],
    ["/v1/connect/intentions/match?by=source", "name=a", "name=b"],
    ["/v1/history?stale", "kind=kv", "kind=unknown"],
  ]) {
    const ask = (length, end) => said("GET", `${start}&${repeated(pair, length - 2)}&${end}`, undefined, ROOT);
    const same = await ask(PARAMETERS_MAX, pair);
    assert.match(same, /^200 /, start);
    assert.notEqual(await ask(PARAMETERS_MAX, last), same, start);
    assert.match(await ask(PARAMETERS_MAX + 1, pair), /^400 The URL has more than 1024/, start);
  }
});

test("the parameters inside a watch's name count toward the limit on URL parameters", async () => {
  const name = encodeURIComponent(`health/service/web?${repeated("tag=a", PARAMETERS_MAX + 1)}`);
  assert.match(await said("GET", `/v1/watch?of=${name}`, undefined, ROOT), /^400 .*more than 1024 parameters/);
});

test("a config entry's validation error lists only the first 100 problems", async () => {
  const entry = { Kind: "ingress-gateway", Name: "g", Listeners: zeros(500).map(() => ({})) };
  const lines = (await said("PUT", "/v1/config", entry, ROOT)).trim().split("\n");
  assert.equal(lines.length, 102);
  assert.equal(lines.at(-1), `\t* and ${Number(lines[0].split(" ")[1]) - 100} more`);
});

test("the logger truncates a message or a field after 16,384 characters", () => {
  const whole = "x".repeat(16_384);
  const long = "x".repeat(16_385);
  agent.agent.logs.log("warn", "test", long, { whole, long, error: new Error(long), count: 1 });
  const { message, fields } = agent.platform.logs.at(-1);
  const cut = `${whole}... (16385 characters)`;
  assert.deepEqual({ message, ...fields }, { message: cut, whole, long: cut, error: cut, count: 1 });
});
