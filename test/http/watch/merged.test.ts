// /v1/watch?of= without ?compact: its exact messages, its errors and its limits, at one agent with a manual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryRequest } from "../../../src/rpc/request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, TestRequest } from "../../support/agent.ts";
import { CompactReader, keyNames } from "../compact-reader.ts";

const agentTest = (title: string, options: TestAgentOptions, body: (agent: TestAgent) => Promise<void>) =>
  void test(title, async () => {
    const agent = await startTestAgent(options);
    await body(agent).finally(() => agent.stop());
  });

const pathOf = (names: readonly string[], more = ""): string =>
  `/v1/watch?${names.map((name) => `of=${encodeURIComponent(name)}`).join("&")}${more}`;
const ask = async (agent: TestAgent, names: string[], more = "") =>
  agent.running.handle(agent.request("GET", pathOf(names, more)));
const open = async (agent: TestAgent, names: string[], more = "") => new CompactReader(await ask(agent, names, more));

/** Makes the queries for a key fail with the error that `error` returns once their answer is there. */
function breakKey({ agent: { route } }: TestAgent, key: string, error: () => Error | null): void {
  const query = route.query.bind(route);
  const broken = (answer: unknown): unknown => (error() === null ? answer : Promise.reject(error()));
  Object.assign(route, {
    query: (request: QueryRequest<{ key?: string } | null, unknown>) =>
      request.args?.key === key ? Promise.resolve(query(request)).then(broken) : query(request),
  });
}

const blocking = { settings: { http_config: { block_endpoints: ["/v1/kv/secret"] } } };
agentTest("a merged stream's messages name their watch, and carry the IDs of all", blocking, async (agent) => {
  const { ID } = (await (await open(agent, ["kv/a"])).take(1))[0]!;
  const index = parseInt(ID, 10);
  const event = (name: string, ids: string, fields: string): string =>
    `event: ${name}\nid: ${ids}\ndata: {"Event":"${name}","ID":"${ids}",${fields}}\n\n`;
  const failed = `"Of":"kv/secret","Status":403,"Reason":"Endpoint is blocked by agent configuration","Code":"permission-denied"`;
  const said = async (names: string[], headers = {}) =>
    (await agent.fetch("GET", pathOf(names, "&once"), undefined, headers)).text;
  assert.equal(
    await said(["kv/a"]),
    event("state", ID, `"Of":"kv/a","Index":${index},"Part":0,"More":false,"Changes":[]`),
  );
  assert.equal(
    await said(["kv/secret", "kv/a"], { "last-event-id": `${ID},0${ID}` }),
    event("failed", `-,${ID}`, failed) + event("progress", `-,${ID}`, `"Of":"kv/a","Index":${index}`),
  );
  const [, last] = await (await open(agent, ["kv/secret"])).take(2);
  assert.deepEqual(last, { Event: "end", ID: "", Reason: "every watch of this stream has failed" });
});

agentTest("each watch of a merged stream sends its own progress", {}, async (agent) => {
  const stream = await open(agent, [...keyNames(2), "catalog/nodes"]);
  await stream.take(3);
  await agent.advance(27_000);
  assert.deepEqual(stream.drain(), ["progress catalog/nodes", "progress kv/k0", "progress kv/k1"]);
});

agentTest("a merged stream takes a key literally, and a final slash as a prefix", blocking, async (agent) => {
  const keys = ["p/a", "p//a", "p/./a", "p/a b#c", "p/ü\\", "p/?%"];
  const writes = keys.map((Key, at) => ({ KV: { Verb: "set", Key, Value: btoa(`v${at}`) } }));
  assert.equal((await agent.fetch("PUT", "/v1/txn", JSON.stringify(writes))).status, 200);
  const states = [
    ...keys.map((key, at) => [`kv/${key.replace("?%", "%3F%25")}`, ` v${at}`]),
    ["kv/p//", " v1"],
    ["kv/p/./", " v2"],
    ["kv/x/../p/", ""],
    ["kv//p/", ""],
  ] as [string, string][];
  const blocked = ["kv/secret/../p/", "kv/%73ecret"];
  const expected = [...states.map((each) => `state ${each.join("")}`), ...blocked.map((name) => `failed ${name} 403`)];
  const stream = await open(agent, [...states.map(([name]) => name), ...blocked]);
  assert.deepEqual(await stream.news(expected.length), expected.sort());
});

agentTest("one invalid watch makes a merged stream invalid", {}, async (agent) => {
  for (const name of ["nothing", "health/service/", "kv/a?index=1", "kv/a?since=1", "kv/a?stale&consistent"])
    assert.equal((await ask(agent, ["kv/b", name])).status, 400, name);
  assert.equal((await ask(agent, keyNames(17))).status, 400);
});

agentTest("an outage is a merged stream's HTTP error if it comes first, and else its end", {}, async (agent) => {
  let error: OperationalError | null = new OperationalError("rate-limited", "busy", { retryAfterS: 7 });
  breakKey(agent, "k0", () => error);
  const reply = await agent.fetch("GET", pathOf(["kv/k0"]));
  assert.deepEqual(
    [reply.status, reply.text, reply.header("x-proconsul-error"), reply.header("retry-after")],
    [429, "busy", "rate-limited", "7"],
  );
  // After a watch's first message, even a lost permission ends the stream.
  for (const code of ["no-leader", "permission-denied"] as const) {
    error = null;
    const stream = await open(agent, keyNames(2));
    const { ID } = (await stream.take(2))[1]!;
    error = new OperationalError(code, code);
    await agent.fetch("PUT", "/v1/kv/k0", code);
    assert.deepEqual(await stream.take(2), [{ Event: "end", ID, Of: "kv/k0", Reason: code }]);
  }
});

const lines: string[] = [];
const audited: TestAgentOptions = {
  settings: { ...blocking.settings, audit: { enabled: true, sink: { main: { path: "audit.json" } } } },
  platform: { rotatedFile: () => ({ write: (line) => void lines.push(line), close() {} }) },
};
agentTest("the audit log has each watch of a merged stream", audited, async (agent) => {
  await (await open(agent, ["kv/a/b", "kv/secret", "catalog/nodes"])).take(3);
  const logged = lines
    .map((line) => JSON.parse(line).payload)
    .filter(({ response }) => response !== undefined)
    .map(({ request, response }) => `${request.remote_addr} ${request.endpoint} ${response.status}`);
  assert.deepEqual(logged.sort(), [
    "127.0.0.1 /v1/watch 200",
    "127.0.0.1 /v1/watch/catalog/nodes 200",
    "127.0.0.1 /v1/watch/kv/a/b 200",
    "127.0.0.1 /v1/watch/kv/secret 403",
  ]);
});

const limited = { settings: { limits: { request_limits: { mode: "enforcing", read_rate: 1 } } } };
agentTest("a rate limit counts a merged stream and each of its watches", limited, async (agent) => {
  // The burst is ten reads.
  await (await open(agent, keyNames(9))).take(9);
  assert.equal((await agent.fetch("GET", "/v1/kv/a")).status, 429);
  await agent.advance(10_000);
  const refused = await agent.fetch("GET", pathOf(keyNames(10)));
  assert.deepEqual([refused.status, refused.header("retry-after")], [429, "1"]);
});

const small = { platform: { cacheBytes: 64 * 8 * 1024 } };
agentTest("merged and compact streams share the limit on watches, until they are closed", small, async (agent) => {
  // One address may have 48 of the 64.
  const first = await ask(agent, keyNames(16));
  await ask(agent, keyNames(16));
  await ask(agent, keyNames(12), "&compact");
  assert.equal((await ask(agent, ["catalog/nodes"])).status, 429);
  for (let round = 0; round < 3; round++) assert.equal((await ask(agent, keyNames(4), "&once")).status, 200);
  await (first.body as ReadableStream).cancel();
  assert.equal((await ask(agent, keyNames(16))).status, 200);
});

agentTest("a merged stream leaves no query and no timer, whenever its client leaves", {}, async (agent) => {
  await agent.fetch("GET", pathOf(["kv/a"], "&once"));
  await agent.settle();
  const before = agent.agent.timers.pending;
  for (const count of [0, 1, 16]) {
    const request = new TestRequest("GET", pathOf(keyNames(16)), undefined, {});
    const reader = ((await agent.running.handle(request)).body as ReadableStream).getReader();
    for (let at = 0; at < count; at++) await reader.read();
    request.leave();
    await agent.settle();
    assert.deepEqual([agent.agent.timers.pending, agent.agent.server.blocked], [before, 0]);
  }
});
