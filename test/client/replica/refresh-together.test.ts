// Replicas without a watch refresh in one request, against a real agent on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, type ClientError, createClient, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { FakeClock, until } from "../fake-clock.ts";

const onDemand = { background: false };

interface World {
  agent: TestAgent;
  client: Client;
  clock: FakeClock;
  /** The requests so far. */
  asked: URL[];
  /** Answers in the agent's place. */
  proxy?: ((url: URL) => Promise<Response> | undefined) | undefined;
  value(key: string, options?: object): Promise<string | null>;
  /** Reads five keys and five services one after the other, each second. Returns the paths of the requests. */
  busy(seconds: number): Promise<string[]>;
}

function withWorld(name: string, body: (world: World) => Promise<void>, create = createClient, settings = {}): void {
  test(name, async () => {
    const agent = await startTestAgent({ settings });
    const clock = new FakeClock();
    const fetch = (url: string, init: RequestInit): Promise<Response> => {
      world.asked.push(new URL(url));
      return world.proxy?.(new URL(url)) ?? agent.running.fetch(new Request(url, init));
    };
    const client = create({ fetch, clock });
    const world: World = {
      agent,
      client,
      clock,
      asked: [],
      value: async (key, options) => (await client.kv.follow(key, text, { ...onDemand, ...options }).ready()).value,
      async busy(seconds) {
        const from = world.asked.length;
        for (let second = 0; second < seconds; second++)
          for (let at = 0; at < 5; at++) {
            await world.value(`k${at}`);
            await clock.advance(100);
            assert.equal((await client.discover(`s${at}`, onDemand).ready()).error, null);
            await clock.advance(100);
          }
        return world.asked.slice(from).map(({ pathname }) => pathname);
      },
    };
    await body(world).finally(() => agent.stop());
  });
}

async function oneRequest({ agent, client, asked, busy, value }: World): Promise<void> {
  await busy(12);
  await agent.fetch("PUT", "/v1/kv/k3", "new");
  await agent.fetch("PUT", "/v1/agent/service/register", { Name: "s2", Port: 80 });
  await agent.advance(1000);
  const paths = await busy(51);
  assert.deepEqual(paths, Array(10).fill("/v1/batch"));
  assert.deepEqual([await value("k3"), await value("k4")], ["new", null]);
  assert.equal(client.discover("s2", onDemand).lookup().value.length, 1);
  const alone = await agent.fetch("GET", "/v1/kv/k3");
  assert.equal(`${client.kv.follow("k3", text, onDemand).lookup().index}`, alone.header("x-consul-index"));
  const last = asked.at(-1) as URL;
  assert.doesNotMatch((await agent.fetch("GET", last.pathname + last.search)).text, /Body/);
}

withWorld("a busy client that follows ten keys and services makes one request every 5 s", oneRequest);
withWorld("the routing client refreshes its rules in the same request", oneRequest, createRoutingClient);

withWorld("a client that is used rarely refreshes with one request, and drops what it no longer uses", async (it) => {
  await it.value("once");
  await it.busy(70);
  await it.clock.advance(600_000);
  assert.deepEqual(await it.busy(1), ["/v1/batch"]);
  assert.equal(it.asked.at(-1)?.searchParams.getAll("read").length, 10);
});

withWorld("a server without batches is asked once in an hour", async (it) => {
  it.proxy = ({ pathname }) =>
    pathname === "/v1/batch" ? Promise.resolve(new Response("", { status: 404 })) : undefined;
  await it.agent.fetch("PUT", "/v1/kv/k1", "1");
  assert.equal((await it.busy(90)).filter((path) => path === "/v1/batch").length, 1);
  assert.equal(await it.value("k1"), "1");
  it.proxy = undefined;
  await it.clock.advance(3_600_000);
  assert.deepEqual(await it.busy(1), ["/v1/batch"]);
});

for (const [what, reply] of Object.entries({
  "is refused": () => Promise.resolve(new Response("no", { status: 502 })),
  "gets a web page": () => Promise.resolve(new Response("<html>")),
  "gets other JSON": () => Promise.resolve(new Response("null")),
  "cannot be sent": () => Promise.reject(new TypeError("fetch failed")),
}))
  withWorld(`if a batch ${what}, replicas refresh alone for a minute, without an error`, async (it) => {
    it.proxy = ({ pathname }) => (pathname === "/v1/batch" ? reply() : undefined);
    assert.equal((await it.busy(70)).filter((path) => path === "/v1/batch").length, 2);
  });

withWorld("one replica's error or size does not spoil a batch, and other tokens stay apart", async (it) => {
  const { agent, client, clock, asked, value } = it;
  const round = async (): Promise<string[]> => {
    await clock.advance(6000);
    const from = asked.length;
    for (const key of ["a", "b"]) await value(key);
    await client.kv.followTree("big/", text, onDemand).ready();
    await value("a", { token: "other" });
    return asked.slice(from).map(({ pathname }) => pathname.slice(4));
  };
  await round();
  for (const key of "123") await agent.fetch("PUT", `/v1/kv/big/${key}`, "x".repeat(300_000));
  assert.deepEqual(await round(), ["batch", "kv/big/", "kv/a"]);
  assert.equal(client.kv.followTree("big/", text, onDemand).lookup().value.size, 3);
  await round();
  assert.deepEqual(asked.at(-3)?.searchParams.getAll("read"), ["kv/a?stale=", "kv/b?stale="]);

  const answers = [
    { Status: 200, Headers: {}, Tag: "1", Body: '[{"Key":"a","Value":"bmV3"}]' },
    { Status: 403, Headers: {}, Tag: "2", Body: "Permission denied" },
  ];
  it.proxy = ({ pathname }) => (pathname === "/v1/batch" ? Promise.resolve(Response.json(answers)) : undefined);
  await round();
  assert.equal(await value("a"), "new");
  const { status, body } = client.kv.follow("b", text, onDemand).lookup().error as ClientError;
  assert.deepEqual([status, body], [403, "Permission denied"]);
});

withWorld("a caller that leaves a batch fails nobody, and a silent server fails all in time", async (it) => {
  const { client, clock, asked, value } = it;
  const errorOf = (key: string) => client.kv.follow(key, text, onDemand).lookup().error as Error | null;
  for (const key of ["a", "b"]) await value(key);
  await clock.advance(6000);
  it.proxy = () => new Promise(() => {});
  const leaving = new AbortController();
  const left = client.kv.follow("a", text, onDemand).ready({ signal: leaving.signal });
  await until(() => asked.length === 3);
  leaving.abort();
  assert.equal((await left).error, null);
  const waiting = value("b");
  await until(() => asked.length === 4);
  assert.equal(asked[3]?.pathname, "/v1/batch");
  await clock.advance(5000);
  await waiting;
  assert.deepEqual([errorOf("a")?.name, errorOf("b")?.name], ["TimeoutError", "TimeoutError"]);
});

withWorld("a batch has at most 32 reads, and a URL that proxies take", async ({ clock, asked, value }) => {
  for (const keys of [
    Array.from({ length: 40 }, (_, at) => `k${at}`),
    [..."abcdefgh"].map((key) => key.repeat(1500)),
  ]) {
    for (const key of keys) await value(key);
    await clock.advance(6000);
    asked.length = 0;
    for (const key of keys) await value(key);
    assert.ok(asked.length <= 6, `${asked.length} requests`);
    for (const url of asked) assert.ok(url.href.length < 8000 && url.searchParams.getAll("read").length <= 32);
  }
});
