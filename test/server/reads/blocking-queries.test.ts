import assert from "node:assert/strict";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

/** A request and whether it has been answered. */
function ask(path: string): {
  answered: () => boolean;
  reply: ReturnType<TestAgent["send"]>["reply"];
  gone: () => void;
} {
  const { reply, gone } = agent.send("GET", path);
  let done = false;
  void reply.then(() => {
    done = true;
  });
  return { answered: () => done, reply, gone };
}

const indexOf = async (path: string): Promise<string> =>
  (await agent.fetch("GET", path)).header("x-consul-index") as string;

test("a blocking query on a key is woken only by that key", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const index = await indexOf("/v1/kv/a");
  const query = ask(`/v1/kv/a?index=${index}&wait=60s&raw`);
  await agent.settle();
  await agent.fetch("PUT", "/v1/kv/b", "1");
  await agent.fetch("PUT", "/v1/kv/a", "1");
  await agent.settle();
  assert.equal(query.answered(), false, "another key, or the same value again, is no change");
  await agent.fetch("PUT", "/v1/kv/a", "2");
  const reply = await query.reply;
  assert.equal(reply.text, "2");
  assert.ok(Number(reply.header("x-consul-index")) > Number(index));
  assert.equal(agent.agent.server.blocked, 0);
});

test("a blocking query times out with the same index, at most 1/16 after its wait time", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const index = await indexOf("/v1/kv/a");
  const query = ask(`/v1/kv/a?index=${index}&wait=16s`);
  await agent.advance(15_999);
  assert.equal(query.answered(), false);
  await agent.advance(1001);
  assert.equal(query.answered(), true);
  assert.equal((await query.reply).header("x-consul-index"), index);
});

test("a blocking query with an index from another store returns after only one second", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const index = await indexOf("/v1/kv/a");
  for (const consistency of ["", "&stale", "&consistent"]) {
    const query = ask(`/v1/kv/a?index=${Number(index) + 1000}&wait=60s${consistency}`);
    await agent.advance(999);
    assert.equal(query.answered(), false, "who takes no lower index must not ask without a pause");
    await agent.advance(64);
    assert.equal(query.answered(), true, consistency);
    assert.equal((await query.reply).header("x-consul-index"), index);
  }
});

test("a blocking query's wait defaults to five minutes, and is capped at ten", async () => {
  const index = await indexOf("/v1/kv/none");
  const long = ask(`/v1/kv/none?index=${index}&wait=24h`);
  const silent = ask(`/v1/kv/none?index=${index}`);
  await agent.advance(299_000);
  assert.equal(silent.answered(), false);
  await agent.advance(1000 + 300_000 / 16);
  assert.equal(silent.answered(), true);
  assert.equal(long.answered(), false);
  await agent.advance(300_000 + 600_000 / 16);
  assert.equal(long.answered(), true);
});

test("blocking queries on a prefix, a missing key and a deleted key wake when their answer changes", async () => {
  await agent.fetch("PUT", "/v1/kv/app/a", "1");
  const prefixIndex = await indexOf("/v1/kv/app/?recurse");
  const prefix = ask(`/v1/kv/app/?recurse&index=${prefixIndex}&wait=60s`);
  const missing = ask(`/v1/kv/other?index=${await indexOf("/v1/kv/other")}&wait=60s`);
  const present = ask(`/v1/kv/app/a?index=${await indexOf("/v1/kv/app/a")}&wait=60s`);
  await agent.fetch("PUT", "/v1/kv/apples", "1");
  await agent.settle();
  assert.deepEqual([prefix.answered(), missing.answered(), present.answered()], [false, false, false]);
  await agent.fetch("DELETE", "/v1/kv/app/a");
  assert.equal((await prefix.reply).status, 404);
  assert.equal((await present.reply).status, 404);
  assert.ok(Number((await prefix.reply).header("x-consul-index")) > Number(prefixIndex));
  assert.equal(missing.answered(), false);
  await agent.fetch("PUT", "/v1/kv/other", "x");
  assert.equal((await missing.reply).status, 200);
});

test("a blocking query on a service wakes only for that service's instances, nodes and checks", async () => {
  const register = (service: string, node: string, status: string): Promise<unknown> =>
    agent.fetch("PUT", "/v1/catalog/register", {
      Node: node,
      Address: "10.0.0.1",
      Service: { Service: service, Port: 1 },
      Check: { CheckID: `${service}-up`, Name: "up", Status: status, ServiceID: service },
    });
  await register("web", "x", "passing");
  const path = "/v1/health/service/web?passing";
  let index = await indexOf(path);
  const first = ask(`${path}&index=${index}&wait=60s`);
  await register("db", "y", "passing");
  await agent.settle();
  assert.equal(first.answered(), false);
  await register("web", "x", "critical");
  assert.deepEqual((await first.reply).json(), []);
  index = (await first.reply).header("x-consul-index") as string;
  const second = ask(`/v1/health/service/web?index=${index}&wait=60s`);
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "x", Address: "10.0.0.2" });
  assert.equal((await second.reply).json()[0].Node.Address, "10.0.0.2");
});

test("a disconnected client's blocking query leaks no timer, watch or waiter", async () => {
  const index = await indexOf("/v1/kv/none");
  const before = agent.agent.timers.pending;
  const queries = Array.from({ length: 100 }, () => ask(`/v1/kv/none?index=${index}&wait=60s`));
  await agent.settle();
  assert.equal(agent.agent.server.blocked, 100);
  assert.equal(agent.agent.server.watches.size >= 100, true);
  const watchers = agent.agent.server.watches.size;
  for (const { gone } of queries) gone();
  await agent.settle();
  assert.equal(agent.agent.server.blocked, 0);
  assert.equal(agent.agent.timers.pending, before);
  assert.equal(agent.agent.server.watches.size, watchers - 100);
});

test("a thousand queries on one service share one evaluation and one encoding", async () => {
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "x", Address: "10.0.0.1", Service: { Service: "web" } });
  const path = "/v1/health/service/web";
  const index = await indexOf(path);
  const replies = Array.from({ length: 1000 }, () =>
    agent.running.handle(agent.request("GET", `${path}?index=${index}&wait=60s`)),
  );
  await agent.fetch("PUT", "/v1/catalog/register", {
    Node: "x",
    Address: "10.0.0.1",
    Service: { Service: "web", Port: 9 },
  });
  const [first, ...rest] = await Promise.all(replies);
  for (const reply of rest) assert.equal(reply, first, "the very same reply");
});

test("identical queries share a cached answer only until the data changes", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const get = (path: string): unknown => agent.running.handle(agent.request("GET", path));
  const once = get("/v1/kv/a");
  assert.equal(get("/v1/kv/a"), once);
  await agent.fetch("PUT", "/v1/kv/b", "1");
  assert.equal(get("/v1/kv/a"), once);
  await agent.fetch("PUT", "/v1/kv/a", "2");
  assert.notEqual(get("/v1/kv/a"), once);
  assert.equal((await agent.fetch("GET", "/v1/kv/a?raw")).text, "2");
});

/** Blocks `count` queries on a service and changes it. Returns how many still wait after one event loop turn. */
async function leftAfterOneTurn(count: number, parameters: string): Promise<number> {
  const register = (Port: number): Promise<unknown> =>
    agent.fetch("PUT", "/v1/catalog/register", { Node: "x", Address: "10.0.0.1", Service: { Service: "web", Port } });
  await register(1);
  const path = `/v1/health/service/web?${parameters}`;
  const index = await indexOf(path);
  const queries = Array.from({ length: count }, () => ask(`${path}&index=${index}&wait=60s`));
  await agent.settle();
  await register(2);
  const left = agent.agent.server.blocked;
  for (const { reply } of queries) assert.equal((await reply).json()[0].Service.Port, 2);
  return left;
}

test("many identical queries are answered in batches, so that heartbeats can run in between", async () => {
  assert.equal(await leftAfterOneTurn(1000, "passing"), 1000 - 256);
});

test("a server builds only one unshareable answer per event loop iteration", async () => {
  assert.equal(await leftAfterOneTurn(5, "near=x"), 5 - 1);
});

test("a server spreads sending a long answer to many blocking queries over several event loop iterations", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "x".repeat(500_000));
  const index = await indexOf("/v1/kv/a");
  const queries = Array.from({ length: 60 }, () => ask(`/v1/kv/a?raw&index=${index}&wait=60s`));
  await agent.settle();
  const { wake } = agent.platform;
  const answered: number[] = [];
  agent.platform.wake = () => {
    answered.push(queries.filter((query) => query.answered()).length);
    wake();
  };
  await agent.fetch("PUT", "/v1/kv/a", "y".repeat(500_000));
  await Promise.all(queries.map(({ reply }) => reply));
  const steps = [...answered, 60].map((count, at) => count - (answered[at - 1] ?? 0));
  assert.ok(Math.max(...steps) <= 20, steps.join());
});
