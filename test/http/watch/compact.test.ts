// /v1/watch?compact: its messages, its errors and its limits, at one agent with a manual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Answer } from "../../../src/rpc/answer.ts";
import type { QueryRequest } from "../../../src/rpc/request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, TestRequest } from "../../support/agent.ts";
import { compactPath, CompactReader, keyNames, shown } from "../compact-reader.ts";

const agentTest = (title: string, options: TestAgentOptions, body: (agent: TestAgent) => Promise<void>) =>
  void test(title, async () => {
    const agent = await startTestAgent(options);
    await body(agent).finally(() => agent.stop());
  });

const ask = async (agent: TestAgent, names: string[], more = "", remoteAddress = "127.0.0.1") =>
  agent.running.handle(Object.assign(agent.request("GET", compactPath(names, more)), { remoteAddress }));
const open = async (agent: TestAgent, names: string[], more = "") => new CompactReader(await ask(agent, names, more));

/** Passes the answers for a key through `change`. */
function intercept({ agent: { route } }: TestAgent, key: string, change: (answer: Answer<unknown>) => unknown): void {
  const query = route.query.bind(route);
  Object.assign(route, {
    query: (request: QueryRequest<{ key?: string } | null, unknown>) =>
      request.args?.key === key ? Promise.resolve(query(request)).then(change) : query(request),
  });
}

agentTest("each of 256 watches has its own ID, and resumes from a whole ID or a bare index", {}, async (agent) => {
  const stream = await open(agent, keyNames(256));
  const first = await stream.take(256);
  assert.deepEqual(first.map(({ Of }) => Of).sort(), keyNames(256).sort());
  for (const { ID } of first) assert.match(ID, /^\d+\.[\da-f-]{36}\.0$/);
  await agent.fetch("PUT", "/v1/kv/k2", "new");
  assert.deepEqual(await stream.news(1), ["change kv/k2 new"]);
  const { ID } = first[0]!;
  const again = await open(agent, keyNames(4), `&since=${ID},-,${parseInt(ID, 10)},${parseInt(ID, 10)}`);
  assert.deepEqual(await again.news(4), ["change kv/k2 new", "progress kv/k0", "progress kv/k3", "state kv/k1"]);
});

agentTest("a watch in a compact stream is a prefix only with recurse, also with once", {}, async (agent) => {
  await agent.fetch("PUT", "/v1/kv/p/a", "x");
  const { text } = await agent.fetch("GET", compactPath(["kv/p/", "kv/p/?recurse=", "kv/p/?recurse=&_=1"], "&once"));
  const stream = new CompactReader(new Response(text));
  assert.deepEqual(await stream.news(3), ["state kv/p/", "state kv/p/?recurse= x", "state kv/p/?recurse=&_=1 x"]);
});

agentTest("one progress has the worst last contact, and none comes while a query hangs", {}, async (agent) => {
  let hangs = false;
  intercept(agent, "k1", (answer) => (hangs ? new Promise(() => {}) : { ...answer, lastContactMs: 700 }));
  const stream = await open(agent, [...keyNames(5), "health/service/web", "kv/"]);
  await stream.take(7);
  for (let round = 0; round < 3; round++) {
    await agent.fetch("PUT", "/v1/kv/k0", `${round}`);
    await stream.take(1);
    await agent.advance(27_000);
    assert.deepEqual(stream.messages.splice(0), [{ Event: "progress", ID: "", LastContact: 700 }]);
  }
  hangs = true;
  await agent.advance(90_000);
  assert.deepEqual(stream.drain(), []);
});

agentTest("watches that hang at their start do not hold back the others", {}, async (agent) => {
  intercept(agent, "slow", () => new Promise(() => {}));
  const stream = await open(agent, [...keyNames(70, "slow?_="), "kv/a"]);
  await agent.advance(60_000);
  assert.deepEqual(stream.drain(), ["state kv/a"]);
});

const blocking = { settings: { http_config: { block_endpoints: ["/v1/kv/secret"] } } };
agentTest("any error before a watch's first message fails that watch alone", blocking, async (agent) => {
  intercept(agent, "down", () => Promise.reject(new OperationalError("no-leader", "No cluster leader")));
  intercept(agent, "bug", () => Promise.reject(new TypeError("a bug")));
  const statuses = {
    400: ["kv/", "kv/%ff", "kv/a?index=1", "kv/a?token=x", "kv/a?dc=x", "kv/a?ns=x", "nothing", "../agent/self"],
    403: ["kv/secret", "kv/%73ecret", "kv//secret", "kv/a/../secret"],
    500: ["kv/down", "kv/bug", "catalog/nodes?filter=((("],
  };
  const failed = Object.entries(statuses).flatMap(([status, all]) => all.map((name) => `failed ${name} ${status}`));
  const stream = await open(agent, [...Object.values(statuses).flat(), "kv/a"]);
  assert.deepEqual(await stream.news(failed.length + 1), [...failed.sort(), "state kv/a"]);
  assert.deepEqual(await (await open(agent, ["kv/"])).news(2), ["end", "failed kv/ 400"]);
});

agentTest("a later error fails one watch if it lasts, and ends the stream if it is an outage", {}, async (agent) => {
  const codes = ["permission-denied", "refused", "no-leader"] as const;
  let isBroken = false;
  for (const [at, code] of codes.entries())
    intercept(agent, `k${at}`, (answer) => (isBroken ? Promise.reject(new OperationalError(code, code)) : answer));
  const stream = await open(agent, keyNames(4));
  await stream.take(4);
  isBroken = true;
  for (const [at, expected] of ["failed kv/k0 403", "failed kv/k1 500", "end"].entries()) {
    await agent.fetch("PUT", `/v1/kv/k${at}`, "x");
    assert.deepEqual(await stream.news(1), [expected]);
  }
});

const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
agentTest(
  "a watch sends its own progress only to say that ACLs leave out rows",
  { settings: { acl } },
  async (agent) => {
    const put = (path: string, body: string | object) => agent.fetch("PUT", `/v1/${path}?token=root`, body);
    await put("acl/policy", {
      Name: "p",
      Rules: 'key_prefix "p/" { policy = "read" }\nkey "p/no" { policy = "deny" }',
    });
    const { SecretID } = (await put("acl/token", { Policies: [{ Name: "p" }] })).json();
    const stream = await open(agent, ["kv/p/?recurse", "kv/other"], `&token=${SecretID}`);
    assert.deepEqual(await stream.news(2), ["failed kv/other 403", "state kv/p/?recurse"]);
    await put("kv/p/no", "1");
    const [news] = await stream.take(1);
    assert.deepEqual([shown(news!), news!.Filtered], ["progress kv/p/?recurse", true]);
    await put("kv/p/no", "2");
    await agent.advance(27_000);
    assert.deepEqual(stream.drain(), ["progress"]);
  },
);

agentTest("a compact stream is refused if it is malformed or too long", {}, async (agent) => {
  for (const names of [[], keyNames(257), ["kv/a", "kv/a"]]) assert.equal((await ask(agent, names)).status, 400);
  for (const since of ["-", "-,-,-", "5,-", "-,x.y", "-,"])
    assert.equal((await ask(agent, keyNames(2), `&since=${since}`)).status, 400, since);
  assert.equal((await ask(agent, keyNames(256, "x".repeat(300)))).status, 414);
  assert.equal((await ask(agent, keyNames(256), `&x=${"x".repeat(300)}`)).status, 414);
});

const lines: string[] = [];
const guarded: TestAgentOptions = {
  settings: {
    audit: { enabled: true, sink: { main: { path: "audit.json" } } },
    limits: { request_limits: { mode: "enforcing", read_rate: 1 } },
  },
  platform: { rotatedFile: () => ({ write: (line) => void lines.push(line), close() {} }) },
};
agentTest("rate limits and the audit log see each watch of a compact stream", guarded, async (agent) => {
  const messages = await (await open(agent, keyNames(40))).take(40);
  assert.equal(messages.filter(({ Status }) => Status === 429).length, 31);
  const logged = lines
    .map((line) => JSON.parse(line).payload)
    .map(({ request, response }) => `${request.remote_addr} ${request.endpoint} ${response?.status}`);
  for (const { Of, Status = 200 } of messages) assert.ok(logged.includes(`127.0.0.1 /v1/watch/${Of} ${Status}`), Of);
});

agentTest("one address and all addresses can hold only so many watches, until they close some", {}, async (agent) => {
  const fill = async (address: string, names = keyNames(256)) => {
    const bodies: ReadableStream[] = [];
    for (let reply; bodies.length < 200 && (reply = await ask(agent, names, "", address)).status !== 429;)
      bodies.push(reply.body as ReadableStream);
    return bodies;
  };
  const first = await fill("10.0.0.1");
  const second = await fill("10.0.0.2");
  const third = await fill("10.0.0.3");
  assert.deepEqual([first.length, second.length, third.length], [64, 64, 0]);
  for (const body of first) await body.cancel();
  assert.equal((await fill("10.0.0.3", keyNames(256, "../health/service/s"))).length, 12);
});

agentTest(
  "callers without a token leave room for the others, from any address",
  { settings: { acl } },
  async (agent) => {
    let count = 0;
    while (count < 200 && (await ask(agent, keyNames(256), "", `10.0.0.${count}`)).status !== 429) count++;
    assert.deepEqual([count, (await ask(agent, keyNames(256), "&token=root", "10.0.0.1")).status], [64, 200]);
  },
);

agentTest(
  "the watches of keys that change together share turns, each of which costs a Worker a frame",
  {},
  async (agent) => {
    const stream = await open(agent, keyNames(64));
    await stream.take(64);
    await agent.settle();
    const { timers } = agent.agent;
    const after = timers.after.bind(timers);
    let turns = 0;
    timers.after = (ms, ...rest) => ((turns += ms === 0 ? 1 : 0), after(ms, ...rest));
    const writes = keyNames(64).map((name) => ({ KV: { Verb: "set", Key: name.slice("kv/".length), Value: "" } }));
    await agent.fetch("PUT", "/v1/txn", JSON.stringify(writes));
    await agent.advance(100);
    assert.equal((await stream.take(64)).length, 64);
    assert.ok(turns < 10, `${turns} turns`);
  },
);

agentTest("a stream leaves no query and no timer, whenever its client leaves", {}, async (agent) => {
  await agent.fetch("GET", compactPath(["kv/a"], "&once"));
  await agent.settle();
  const before = agent.agent.timers.pending;
  for (const count of [0, 1, 40, 256]) {
    const request = new TestRequest("GET", compactPath(keyNames(256)), undefined, {});
    const reader = ((await agent.running.handle(request)).body as ReadableStream).getReader();
    for (let at = 0; at < count; at++) await reader.read();
    request.leave();
    await agent.settle();
    assert.equal(agent.agent.timers.pending, before);
  }
});

agentTest("only a few large values are held for a slow reader, who then gets the latest ones", {}, async (agent) => {
  const reply = await ask(agent, keyNames(40, "large?_="));
  const reader = (reply.body as ReadableStream).getReader();
  for (let at = 0; at < 40; at++) await reader.read();
  reader.releaseLock();
  for (const letter of "ab") {
    await agent.fetch("PUT", "/v1/kv/large", letter.repeat(500_000));
    await agent.advance(1000);
  }
  const news = await new CompactReader(reply).news(48);
  const count = (letter: string) => news.filter((each) => each.endsWith(letter)).length;
  assert.deepEqual([count("a"), count("b")], [8, 40]);
});
