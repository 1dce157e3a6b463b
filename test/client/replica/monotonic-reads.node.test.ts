// Readers that move between real servers, of which one is cut off.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createClient, watch } from "../../../src/client/admin.ts";
import { type Clock, longPolls, text } from "../../../src/client/index.ts";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { Cluster } from "../../server/cluster.ts";

/** The follower knows version 1 of a flag and of a service, and the leader version 2. */
async function partition(t: TestContext, watchSource?: typeof longPolls) {
  const cluster = await Cluster.start(3);
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const write = async (Port: number) => {
    await cluster.run(leader.fetch("PUT", "/v1/kv/flag", `${Port}`));
    const instance = { Node: "n", Address: "10.0.0.1", Service: { Service: "web", Port } };
    await cluster.run(leader.fetch("PUT", "/v1/catalog/register", JSON.stringify(instance)));
  };
  const clock: Partial<Clock> = {
    now: () => cluster.nowMs,
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted) return resolve();
        cluster.at(cluster.nowMs + ms, resolve);
        signal?.addEventListener("abort", () => resolve());
      }),
  };
  const balancer = { to: leader, connections: new AbortController(), hidesLag: false };
  const fetch = async (url: string, init: RequestInit) => {
    const signal = AbortSignal.any([init.signal!, balancer.connections.signal]);
    const node = balancer.hidesLag && !url.includes("stale") ? leader : balancer.to;
    const response = await unlessAborted(
      node.running!.fetch(new Request(url, { ...init, signal }), "127.0.0.1"),
      signal,
    );
    if (balancer.hidesLag) response.headers.set("X-Consul-LastContact", "0");
    return response;
  };
  const moveTo = (to: typeof leader) => {
    balancer.connections.abort();
    Object.assign(balancer, { to, connections: new AbortController() });
  };
  const client = createClient({ fetch, clock, watchSource, silenceMs: 60_000 });
  t.after(() => client.close().then(() => cluster.stop()));
  await write(1);
  // The first watch gives the store its ID.
  await cluster.run(leader.fetch("GET", "/v1/watch?once&of=kv/flag"));
  await cluster.untilEqual();
  cluster.cut([follower]);
  await cluster.advance(2_000);
  await write(2);
  return { cluster, leader, follower, client, clock, balancer, moveTo, write };
}

for (const kind of ["refreshes", "streams", "polls"])
  test(`a replica that ${kind} keeps its newer value at a follower that is cut off, and tells its age`, async (t) => {
    const { cluster, leader, follower, client, moveTo, write } = await partition(
      t,
      kind === "polls" ? longPolls : undefined,
    );
    const options = { background: kind !== "refreshes" };
    const flag = client.kv.follow("flag", text, options);
    const web = client.discover("web", options);
    const readAt = async (node: typeof leader, afterMs: number) => {
      moveTo(node);
      await cluster.advance(afterMs);
      const [key, instances] = await cluster.run(Promise.all([flag.ready(), web.ready()]));
      return [key.value, instances.value[0]?.port, key.stale, instances.stale];
    };
    for (const node of [leader, follower, leader, follower])
      assert.deepEqual(await readAt(node, 10_000), ["2", 2, false, false]);
    assert.deepEqual(await readAt(follower, 90_000), ["2", 2, true, true]);
    await write(3);
    assert.deepEqual(await readAt(leader, 10_000), ["3", 3, false, false]);
  });

test("a replica asks the leader about an older answer from a follower that is in contact", async (t) => {
  const { cluster, follower, client, balancer } = await partition(t);
  const flag = client.kv.follow("flag", text, { background: false });
  await cluster.run(flag.ready());
  Object.assign(balancer, { to: follower, hidesLag: true });
  await cluster.advance(6_000);
  assert.equal((await cluster.run(flag.ready())).value, "2");
});

test("a watch of stale reads skips the older answer of a follower that is cut off", async (t) => {
  const { cluster, follower, client, clock, moveTo, write } = await partition(t);
  const answers = watch((options) => client.kv.get("flag", { ...options, consistency: "stale" }), clock);
  await cluster.run(answers.next());
  moveTo(follower);
  const next = answers.next();
  await cluster.advance(140_000);
  await write(3);
  cluster.heal();
  assert.notEqual(text.decode((await cluster.run(next)).value!.value!.Value), "1");
});

test("a stream of a list that resumes at a follower that is cut off fails, and can resume later", async (t) => {
  const { cluster, follower, client, moveTo } = await partition(t);
  const first = async (since?: string) => {
    for await (const message of client.changes.watch(["health/service/web"], { consistency: "stale", since }))
      return message;
  };
  const { ID } = (await cluster.run(first()))!;
  moveTo(follower);
  await assert.rejects(cluster.run(first(ID)), /No cluster leader/);
  cluster.heal();
  assert.equal((await cluster.run(first(ID)))?.Event, "progress");
});
