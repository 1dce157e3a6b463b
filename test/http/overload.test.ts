// An agent with more long work than it can do. With tiny turns, a short list counts as a huge one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkPlaces } from "../../src/host/long-work-limit.ts";
import { askedBy, newRequest } from "../../src/rpc/request.ts";
import { kvKeys } from "../../src/endpoint/kv.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";

async function withKeys(body: (agent: TestAgent) => Promise<void>): Promise<void> {
  const agent = await startTestAgent({ platform: { turnRows: 16 } });
  try {
    for (let at = 0; at < 20; at++) await agent.fetch("PUT", `/v1/kv/k${at}`, "x");
    await body(agent);
  } finally {
    await agent.stop();
  }
}

/** Asks for a list and leaves its body unread. Each separator makes another answer. */
const open = (agent: TestAgent, separator: number, token = ""): Promise<Response> =>
  agent.running.fetch(new Request(`http://127.0.0.1/v1/kv/?keys&separator=-${separator}&token=${token}`));
const times = <T>(length: number, make: (at: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, at) => make(at)));

test("requests beyond the concurrency limit are queued and served fairly between callers", () => {
  const places = new WorkPlaces({ running: [1, 1], held: [4, 3], refusal: "full" });
  const started: string[] = [];
  const take = (work: string) => places.take(work, { token: work[0]!, start: () => started.push(work) });
  const a1 = take("a1");
  const a2 = take("a2");
  const a3 = take("a3");
  assert.throws(() => take("a4"), /full/);
  const b1 = take("b1");
  assert.throws(() => take("c1"), /full/);
  const shared = take("a1");
  for (const leave of [a1, a1, a2]) leave();
  assert.deepEqual(started, ["a1", "a1"]);
  for (const leave of [shared, b1, a3]) leave();
  assert.deepEqual(started, ["a1", "a1", "b1", "a3"]);
});

test("list requests get 429 while too many list responses are open, per caller or in total", () =>
  withKeys(async (agent) => {
    const own = await times(128, (at) => open(agent, at));
    const refused = await open(agent, 128);
    assert.deepEqual([refused.status, refused.headers.get("retry-after")], [429, "1"]);
    const others = await times(128, (at) => open(agent, 200 + at, "other"));
    assert.deepEqual(new Set([...own, ...others].map(({ status }) => status)), new Set([200]));
    assert.equal((await open(agent, 500, "third")).status, 429);
    assert.equal((await agent.fetch("GET", "/v1/kv/k1")).status, 200);

    await own[0]!.body!.cancel();
    await own[1]!.text();
    for (const separator of [501, 502]) assert.equal((await open(agent, separator)).status, 200);
    assert.equal((await open(agent, 503)).status, 429);
    await agent.advance(30_000);
    assert.equal(((await (await open(agent, 503)).json()) as string[]).length, 20);
    await assert.rejects(own[2]!.text());
  }));

test("large HTTP reads get 429 when too many are queued, and disconnects free their slots", () =>
  withKeys(async (agent) => {
    // Without an index, they would wait for admission instead.
    const send = (at: number) => agent.send("GET", `/v1/kv/?keys&index=1&separator=-${at}`);
    const waiting = Array.from({ length: 512 }, (_, at) => send(at));
    const refused = send(512).reply;
    const own = agent.agent.route.query(newRequest(kvKeys, { prefix: "", separator: "/" }, askedBy("")));
    assert.deepEqual([(await refused).status, (await refused).header("retry-after")], [429, "1"]);
    assert.equal((await own).shared.read.value.length, 20);
    for (const each of waiting) each.gone();
    assert.equal((await send(513).reply).status, 200);
  }));

test("blocking queries that share one answer never get 429", () =>
  withKeys(async (agent) => {
    const index = (await agent.fetch("GET", "/v1/kv/?keys")).header("x-consul-index");
    const watching = times(1100, () => agent.running.fetch(new Request(`http://127.0.0.1/v1/kv/?keys&index=${index}`)));
    await agent.fetch("PUT", "/v1/kv/new", "x");
    const replies = await watching;
    assert.deepEqual(new Set(replies.map(({ status }) => status)), new Set([200]));
    await Promise.all(replies.map(({ body }) => body!.cancel()));
  }));

test("every slow request is counted, but logged at a limited rate and only by route name", () =>
  withKeys(async (agent) => {
    const { platform } = agent;
    const { state } = agent.agent.server;
    const now = platform.now.bind(platform);
    const kvGet = state.kvGet.bind(state);
    let spentMs = 0;
    platform.now = () => now() + spentMs;
    state.kvGet = (key) => {
      spentMs += key === "quick" ? 100 : 101;
      return kvGet(key);
    };
    for (const key of ["quick", "secret-1?token=secret", "secret-2"]) await agent.fetch("GET", `/v1/kv/${key}`);
    assert.deepEqual(
      platform.logs.filter(({ message }) => message === "a request held up all others").map(({ fields }) => fields),
      [{ route: "GET /v1/kv/*", ms: 101 }],
    );
    const { Counters } = (await agent.fetch("GET", "/v1/agent/metrics")).json();
    assert.equal(Counters.find(({ Name }: { Name: string }) => Name === "consul.runtime.slow_turns").Count, 2);
  }));
