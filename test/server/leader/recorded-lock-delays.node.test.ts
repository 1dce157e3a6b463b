// Lock delays across elections, restarts and restores, on the virtual clock.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { encode } from "../../../src/codec/value.ts";
import type { TestBody } from "../../support/agent.ts";
import { Cluster, type Node } from "../cluster.ts";

const DELAY_MS = 60_000;
/** What a new leader may repeat: the time between two checkpoints, and the period of their timer. */
const REPEATED_MS = 6000;
const HOUR = 3_600_000;
const NODE = { Node: "app", Address: "10.9.9.9", Check: { CheckID: "up", Name: "up", Status: "passing" } };
const DELETE_CHECK = { Check: { Verb: "delete", Check: { Node: "app", CheckID: "up" } } };

async function start(t: TestContext, size: number, format = 6) {
  const skewMs = new Map<string, number>();
  const cluster = await Cluster.start(size, {
    config: { maxFormatVersion: format },
    platformOf: ({ name, cluster: own }) => ({ wall: () => Date.UTC(2030, 0) + own.nowMs + (skewMs.get(name) ?? 0) }),
  });
  t.after(() => cluster.stop());
  await cluster.until(() => cluster.leader?.server.state.formatVersion === format, "the format", 120_000);
  const ask = async (method: string, path: string, body?: TestBody) => {
    const reply = await cluster.run((await cluster.untilLeader()).fetch(method, `/v1/${path}`, body));
    assert.equal(reply.status, 200, reply.text);
    return reply;
  };
  const put = (path: string, body?: TestBody) => ask("PUT", path, body);
  const create = async (fields = {}): Promise<string> =>
    (await put("session/create", { LockDelay: "60s", NodeChecks: [], ...fields })).json().ID;
  const acquire = async (session: string, key = "k"): Promise<boolean> =>
    (await put(`kv/${key}?acquire=${session}`)).json();
  const rows = (node: Node = cluster.leader!) => node.server.state.lockDelays();
  return {
    cluster,
    skewMs,
    ask,
    put,
    create,
    acquire,
    rows,
    /** Ends a session that holds the key, and returns a time just before that. */
    async abandon(key = "k"): Promise<number> {
      const session = await create();
      assert.equal(await acquire(session, key), true);
      const endedMs = cluster.nowMs;
      await put(`session/destroy/${session}`);
      return endedMs;
    },
    async checkpointsIn(ms: number): Promise<number> {
      const { mock } = t.mock.method(cluster.leader!.server, "write");
      await cluster.advance(ms);
      return mock.calls.filter((call) => call.arguments[0].type === "lock-delay.checkpoint").length;
    },
    /** Restarts the leader, and returns how long there was none. */
    async restartLeader(): Promise<number> {
      const leader = await cluster.untilLeader();
      const fromMs = cluster.nowMs;
      await leader.crash();
      if (size > 1) await cluster.untilLeader();
      await leader.restart();
      await cluster.untilLeader();
      return cluster.nowMs - fromMs;
    },
    /** Tries twice a second, and asserts that the key is free after its delay and at most `lateMs` later. */
    async freedAfter(endedMs: number, lateMs: number, key = "k"): Promise<string> {
      const next = await create();
      while (!(await acquire(next, key))) {
        assert.ok(cluster.nowMs - endedMs <= DELAY_MS + lateMs + 100, `delayed for ${cluster.nowMs - endedMs} ms`);
        await cluster.advance(500);
      }
      assert.ok(cluster.nowMs - endedMs >= DELAY_MS, `free after ${cluster.nowMs - endedMs} ms`);
      return next;
    },
  };
}

test("under one leader a delay is exact, whatever its wall clock does, and then no server keeps a row", async (t) => {
  const dc = await start(t, 3);
  const endedMs = await dc.abandon();
  dc.skewMs.set(dc.cluster.leader!.name, HOUR);
  assert.equal(await dc.checkpointsIn(20_000), 3);
  dc.skewMs.set(dc.cluster.leader!.name, -HOUR);
  await dc.freedAfter(endedMs, 0);
  await dc.cluster.advance(2000);
  await dc.cluster.untilEqual();
  assert.deepEqual(dc.cluster.nodes.flatMap(dc.rows), []);
  assert.equal(await dc.checkpointsIn(20_000), 0);
});

for (const size of [1, 3])
  for (const stepMs of [0, HOUR, -HOUR])
    test(`a delay survives the restart of the leader of ${size}, with the next clock off by ${stepMs} ms`, async (t) => {
      const dc = await start(t, size);
      const endedMs = await dc.abandon();
      await dc.cluster.advance(44_000);
      for (const { name } of dc.cluster.nodes) dc.skewMs.set(name, stepMs);
      await dc.freedAfter(endedMs, (await dc.restartLeader()) + REPEATED_MS);
    });

test("a server that restarts every 13 s does not keep a lock delayed for ever", async (t) => {
  const dc = await start(t, 1);
  const endedMs = await dc.abandon();
  let lateMs = 0;
  for (let round = 0; round < 5; round++) {
    await dc.cluster.advance(13_000);
    lateMs += (await dc.restartLeader()) + REPEATED_MS;
  }
  await dc.freedAfter(endedMs, lateMs);
});

type Datacenter = Awaited<ReturnType<typeof start>>;
const ENDINGS: Record<string, (dc: Datacenter, id: string) => Promise<unknown>> = {
  "its TTL": (dc, id) =>
    dc.cluster.until(() => dc.cluster.leader!.server.state.session(id).value === null, "it expires"),
  "a critical check": (dc) => dc.put("catalog/register", { ...NODE, Check: { ...NODE.Check, Status: "critical" } }),
  "a removed check": (dc) => dc.put("catalog/deregister", { Node: "app", CheckID: "up" }),
  "a removed node": (dc) => dc.put("catalog/deregister", { Node: "app" }),
  "a transaction that removes its node": (dc) => dc.put("txn", [{ Node: { Verb: "delete", Node: { Node: "app" } } }]),
  "a transaction that removes its check": (dc) => dc.put("txn", [DELETE_CHECK]),
};

for (const [name, end] of Object.entries(ENDINGS))
  for (const Behavior of ["release", "delete"])
    test(`the delay survives a restart if a "${Behavior}" session ends by ${name}`, async (t) => {
      const dc = await start(t, 1);
      await dc.put("catalog/register", NODE);
      const id = await dc.create({ Node: "app", NodeChecks: ["up"], TTL: "10s", Behavior });
      assert.equal(await dc.acquire(id), true);
      await end(dc, id);
      await dc.freedAfter(dc.cluster.nowMs, (await dc.restartLeader()) + REPEATED_MS);
    });

test("a released lock, a session without a delay and a failed transaction leave no row", async (t) => {
  const dc = await start(t, 1);
  const released = await dc.create();
  const prompt = await dc.create({ LockDelay: "0s" });
  await dc.put("catalog/register", NODE);
  const kept = await dc.create({ Node: "app", NodeChecks: ["up"] });
  for (const [at, id] of [released, prompt, kept].entries()) assert.equal(await dc.acquire(id, `k${at}`), true);
  await dc.put(`kv/k0?release=${released}`);
  for (const id of [released, prompt]) await dc.put(`session/destroy/${id}`);
  const failing = [DELETE_CHECK, { KV: { Verb: "get", Key: "missing" } }];
  assert.equal((await dc.cluster.run(dc.cluster.leader!.fetch("PUT", "/v1/txn", failing))).status, 409);
  assert.deepEqual(dc.rows(), []);
});

test("thousands of locks take a few small rows, and stay delayed, also for a transaction", async (t) => {
  const dc = await start(t, 1);
  const holder = await dc.create({ LockDelay: "1h" });
  const keys = Array.from({ length: 5000 }, (_, at) => `jobs/nightly/${at}`);
  const lock = (Session: string, some: string[]) => some.map((Key) => ({ KV: { Verb: "lock", Key, Session } }));
  for (let at = 0; at < keys.length; at += 100) await dc.put("txn", lock(holder, keys.slice(at, at + 100)));
  const endedMs = dc.cluster.nowMs;
  await dc.put(`session/destroy/${holder}`);
  assert.equal(dc.rows().length, 6);
  for (const row of dc.rows()) assert.ok(encode(row).length < 32_768);
  const lateMs = (await dc.restartLeader()) + REPEATED_MS;
  const next = await dc.create();
  for (let at = 0; at < keys.length; at += 100) {
    const reply = await dc.cluster.run(
      dc.cluster.leader!.fetch("PUT", "/v1/txn", lock(next, keys.slice(at, at + 100))),
    );
    assert.equal(reply.text.match(/due to lock delay/g)?.length, 100);
  }
  await dc.freedAfter(endedMs, lateMs, keys[2500]);
  await dc.cluster.until(() => dc.rows().length === 0, "the rows go", 2000);
});

test("a restore keeps the running delays, and resumes those of the snapshot", async (t) => {
  const source = await start(t, 1);
  await source.abandon("saved");
  const { bytes } = await source.ask("GET", "snapshot");
  for (const key of ["running", "saved"]) {
    const dc = await start(t, 1);
    // Both rows have the same ID.
    const endedMs = await dc.abandon("running");
    assert.equal(dc.rows()[0]!.ID, source.rows()[0]!.ID);
    await dc.put("snapshot", bytes);
    if (key === "saved") await dc.restartLeader();
    await dc.freedAfter(endedMs, dc.cluster.nowMs - endedMs, key);
    await dc.cluster.until(() => dc.rows().length === 0, "the rows go", 2000);
  }
});

test("the next lock removes the row of a delay that is over", async (t) => {
  const dc = await start(t, 1);
  const holder = await dc.create({ LockDelay: "3100ms" });
  const next = await dc.create();
  await dc.acquire(holder);
  await dc.put(`session/destroy/${holder}`);
  await dc.cluster.advance(3100);
  assert.equal(await dc.acquire(next), true);
  await dc.restartLeader();
  assert.equal(dc.rows().length, 0);
  assert.equal(await dc.acquire(next), true);
});

test("a new leader does not repeat a delay whose key has been locked and released since", async (t) => {
  const { cluster, abandon, create, acquire, put } = await start(t, 3);
  const next = await create();
  const startMs = await abandon();
  await cluster.advance(startMs + DELAY_MS - cluster.nowMs);
  while (!(await acquire(next))) await cluster.advance(1);
  await put(`kv/k?release=${next}`);
  await cluster.leader!.crash();
  assert.equal(await acquire(next), true);
});

test("at format 5 the leader keeps a delay by itself, and writes nothing for it", async (t) => {
  const dc = await start(t, 1, 5);
  const endedMs = await dc.abandon();
  assert.deepEqual([await dc.checkpointsIn(50_000), dc.rows()], [0, []]);
  await dc.freedAfter(endedMs, 0);
});
