// Locks, registrations and replicas of a client with `addresses`, against three whole servers on a virtual clock.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type ClientOptions, createClient, text } from "../../../src/client/index.ts";
import { longPolls } from "../../../src/client/watch/blocking-watch.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { isPassing } from "../../../src/endpoint/health.ts";
import { makeConfiguration } from "../../../src/raft/configuration.ts";
import { atTheEdge } from "./fake-cluster.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker();
/** The usual timing. That of `-dev` declares a member dead within a second. */
const { gossipLan, raft, performance } = testConfig({ flags: ["-server", "-data-dir=data", "-bind=10.0.0.1"] });
const configOf = ({ host }: Node) => ({
  dev: false,
  dataDir: "data",
  raft,
  performance,
  gossipLan: { ...gossipLan, advertiseAddress: host },
});
/** Its address makes it start at the first agent. */
const WEB = { Name: "web", Address: "10.9.0.1", Port: 8082 };

/** Every app starts at `own`. */
async function start(t: TestContext, isLeader: boolean, options?: ClusterOptions) {
  const cluster = await Cluster.start(3, { configOf, ...options });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.until(() => leader.server.state.nodes().value.length === 3, "all nodes are registered");
  const own = cluster.nodes.find((node) => (node === leader) === isLeader)!;
  const others = cluster.nodes.filter((node) => node !== own);
  const link = { isSilent: false, connections: new Set<() => void>() };
  const sleep = (ms: number, signal?: AbortSignal) =>
    new Promise<void>((resolve) => {
      if (signal?.aborted) resolve();
      signal?.addEventListener("abort", () => resolve());
      cluster.at(cluster.nowMs + ms, resolve, () => !signal?.aborted);
    });
  const fetch = (url: string, init: RequestInit) =>
    new Promise<Response>((resolve, reject) => {
      const node = cluster.nodes.find(({ host }) => host === new URL(url).host)!;
      const { running } = node;
      const isHeard = () => node.running === running && !(node === own && link.isSilent);
      if (node === own) link.connections.add(() => reject(new TypeError("read ECONNRESET")));
      if (running === null) reject(new TypeError("connect ECONNREFUSED"));
      else if (isHeard()) void running.fetch(new Request(url, init)).then((reply) => isHeard() && resolve(reply));
    });
  const epochMs = own.running!.agent.platform.wall() - cluster.nowMs;
  const app = (more?: ClientOptions) => {
    const now = () => cluster.nowMs;
    const clock = { now, wall: () => epochMs + now(), sleep, random: () => cluster.random.float() / 3 };
    return createClient({
      addresses: [own, ...others].map(({ host }) => host),
      clock,
      fetch: (...sent) => fetch(...sent),
      ...more,
    });
  };
  const kill = () => own.crash().then(() => link.connections.forEach((reset) => reset()));
  const copies = () => others[0]!.server.state.healthService("web").value;
  const passingAt = () =>
    copies()
      .filter(isPassing)
      .map((copy) => copy.Node.Node);
  return { cluster, own, others, link, app, fetch, kill, sleep, copies, passingAt };
}

type World = Awaited<ReturnType<typeof start>>;

const FAULTS = {
  restarts: ({ own, kill, sleep }) =>
    own
      .running!.handOver()
      .then(kill)
      .then(() => sleep(2000))
      .then(() => own.restart()),
  leaves: ({ own, kill }) => own.running!.leave().then(kill),
  dies: ({ kill }) => kill(),
  "is cut off from the others": ({ cluster, own }) => cluster.cut([own]),
  "goes silent": ({ cluster, own, link }) => {
    cluster.cut([own]);
    link.isSilent = true;
  },
} satisfies Record<string, (world: World) => unknown>;

for (const [what, fault] of Object.entries(FAULTS))
  for (const isLeader of [false, true])
    test(`an app keeps its locks and stays discoverable when its ${isLeader ? "leader" : "follower"} ${what}`, async (t) => {
      const world = await start(t, isLeader);
      const { cluster, own, others, app, sleep, copies, passingAt } = world;
      const errors: unknown[] = [];
      const options = { sessionTtlMs: 10_000, onError: (error: unknown) => void errors.push(error) };
      const client = app();
      const lock = await cluster.run(client.lock("lock", options));
      const slot = await cluster.run(
        acquireSemaphore(client, "slots", 1, { ...options, sleep, now: () => cluster.nowMs }),
      );
      const terms: AbortSignal[] = [];
      void client.lead("lead", ({ signal }) => sleep(1e9 * terms.push(signal), signal), options);
      const waiting = app().lock("lock", options);
      await cluster.run(client.register(WEB, options));
      // The worst moment: the registration has just asked whether its agent is ready.
      await cluster.advance(3050);
      assert.deepEqual(passingAt(), [own.name]);

      void fault(world);
      const endMs = cluster.nowMs + 22_000;
      await cluster.until(() => cluster.nowMs >= endMs || passingAt().length === 0, "the TTLs have passed twice");
      assert.equal(passingAt().length, 1);
      if (what === "restarts") assert.equal(copies().length, 1);
      assert.deepEqual(
        [lock.lost, slot.lost, ...terms].map(({ reason }) => reason),
        [undefined, undefined, undefined],
      );
      assert.deepEqual(errors, []);

      // The waiter and the holder's watch have moved too.
      await cluster.run(Promise.all([lock.release(), waiting]), 500);
      void others[0]!.fetch("DELETE", "/v1/kv/slots/.lock");
      await cluster.until(() => slot.lost.aborted, "the holder learns of its loss", 500);
      await cluster.run(client.close(), 2000);
      await cluster.until(() => passingAt().length === 0, "the instance is gone", 2000);
    });

test("with servers of 0.8.0, a registration moves, and a lock outlives the node", async (t) => {
  const world = await start(t, false, { makerOf: () => released });
  const { cluster, others, app, passingAt } = world;
  const lock = await cluster.run(app().lock("lock"));
  await cluster.run(app().register(WEB));
  await cluster.run(FAULTS.leaves(world));
  await cluster.until(() => passingAt().join() === others[0]!.name, "the registration has moved", 6000);
  await cluster.advance(6000);
  assert.equal(lock.lost.aborted, false);
});

test("a registration needs an Address, replaces its predecessor, and expires without heartbeats after a move", async (t) => {
  const { cluster, own, others, app, kill, passingAt } = await start(t, false);
  await assert.rejects(app().register({ Name: "web" }), /needs the service's Address/);
  const register = () => cluster.run(app().register(WEB, { background: false, ttlMs: 3000 }));
  await register();
  const registration = await register();
  await cluster.until(() => passingAt().join() === own.name, "there is one copy", 2000);
  await kill();
  await cluster.run(registration.beat());
  await cluster.until(() => passingAt().includes(others[0]!.name), "it has moved", 2000);
  await cluster.until(() => !passingAt().includes(others[0]!.name), "it has expired", 5000);
});

test("a lock with nodeChecks is still bound to its agent", async (t) => {
  const { cluster, app, kill } = await start(t, false);
  const lock = await cluster.run(app().lock("lock", { nodeChecks: ["serfHealth"] }));
  await kill();
  await cluster.until(() => lock.lost.aborted, "the lock is lost");
});

test("a holder waits out a moment in which only a server of another cluster answers", async (t) => {
  const { cluster, own, others, app, kill } = await start(t, false);
  const lock = await cluster.run(app().lock("lock", { sessionTtlMs: 30_000 }));
  const waiting = app().lock("lock", { onError() {} });
  await cluster.advance(1000);
  const [stray, third] = others as [Node, Node];
  cluster.cut([stray]);
  await stray.crash();
  stray.wipe();
  await stray.start(makeConfiguration([{ id: stray.id, address: stray.address, voter: true }]));
  await third.crash();
  await kill();
  await cluster.advance(8000);
  for (const node of [own, third]) await node.restart();
  await cluster.until(() => own.server.leading || third.server.leading, "a leader");
  assert.equal(lock.lost.reason, undefined);
  await cluster.run(Promise.all([lock.release(), waiting]));
  assert.deepEqual(stray.server.state.sessions().value, []);
});

test("closing a registration does not wait a whole TTL for a silent agent", async (t) => {
  const { cluster, link, app, passingAt } = await start(t, false);
  const registration = await cluster.run(app().register(WEB));
  await cluster.until(() => passingAt().length === 1, "it is listed");
  link.isSilent = true;
  await cluster.run(registration.close(), 5100);
  await cluster.until(() => passingAt().length === 0, "it has expired", 15_000);
});

for (const how of ["a stream", "a shared stream", "long polls", "refreshes at the edge", "a stream through a balancer"])
  for (const isLeader of [false, true])
    test(`a flag that is followed by ${how} leaves a ${isLeader ? "leader" : "follower"} that is cut off`, async (t) => {
      const { cluster, own, others, app, fetch, sleep } = await start(t, isLeader);
      if (how.includes("edge")) atTheEdge(t);
      const set = (value: string) => cluster.run(others[0]!.fetch("PUT", "/v1/kv/flag", value));
      await set("old");
      let backend = own;
      const client = app({
        ...(how === "long polls" && { watchSource: longPolls }),
        ...(how.includes("balancer") && {
          addresses: ["balancer"],
          fetch: (url, init) => fetch(url.replace("balancer", backend.host), init),
        }),
      });
      const keys = how.includes("shared") || how.includes("edge") ? ["flag", "other"] : ["flag"];
      const flags = keys.map((key) => client.kv.follow(key, text));
      const look = async () => (await cluster.run(Promise.all(flags.map((flag) => flag.ready()))))[0]!.value;
      await cluster.advance(500);
      assert.equal(await look(), "old");
      await cluster.advance(2000);

      cluster.cut([own]);
      const cutAt = cluster.nowMs;
      backend = others[0]!;
      await cluster.until(() => others.some(({ server }) => server.leading), "the others have a leader");
      await set("new");
      const mostMs = how === "long polls" ? 75_000 : how.includes("edge") ? 10_000 : 30_000;
      while ((await look()) !== "new") {
        assert.ok(cluster.nowMs - cutAt < mostMs, "the flag is still old");
        await cluster.run(sleep(1000));
      }
      await cluster.run(client.close());
    });

test("if no server has a leader, stale reads stay where they work, and the search for one is rare", async (t) => {
  const { cluster, own, others, app, fetch } = await start(t, false);
  const asked: URL[] = [];
  const { kv } = app({ fetch: (url, init) => (asked.push(new URL(url)), fetch(url, init)) });
  for (const node of others) await node.crash();
  await cluster.until(() => !own.server.leader, "it has no leader");
  await cluster.advance(1000);
  for (let count = 0; count < 100; count++) {
    await cluster.run(kv.get("flag", { consistency: "stale" }));
    await cluster.advance(90);
  }
  const reads = asked.filter(({ pathname }) => pathname === "/v1/kv/flag");
  assert.deepEqual([reads.length, reads.every(({ host }) => host === own.host)], [100, true]);
  assert.equal(asked.length - reads.length, 6);
});
