// Sessions with `StrictTTL`, on the virtual clock.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { createAgent } from "../../../src/index.ts";
import { Sleeper } from "../../runtimes/cloudflare/sleeper.ts";
import type { TestBody } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { Cluster, type ClusterOptions, type Node } from "../cluster.ts";

const released = await releasedMaker();
const STRICT = { TTL: "4s", StrictTTL: true, NodeChecks: [] };
/** The TTL with the margin for drift. */
const LIMIT_MS = 4445;

const send = (node: Node, method: string, path: string, body?: TestBody) =>
  node.cluster.run(node.fetch(method, `/v1/${path}`, body));

async function start(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await Cluster.start(3, options);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(8000);
  const put = async (path: string, body?: TestBody) => send(await cluster.untilLeader(), "PUT", path, body);
  const create = async (fields = {}): Promise<string> =>
    (await put("session/create", { ...STRICT, ...fields })).json().ID;
  const next = await create({ StrictTTL: false, TTL: "" });
  return {
    cluster,
    leader,
    put,
    create,
    async hold(fields = {}): Promise<string> {
      const id = await create(fields);
      assert.equal((await put(`kv/k?acquire=${id}`)).json(), true);
      return id;
    },
    /** How long it takes until another session gets the key. */
    async takeoverMs(): Promise<number> {
      const sinceMs = cluster.nowMs;
      while (!(await put(`kv/k?acquire=${next}`)).json() && cluster.nowMs < sinceMs + 60_000) await cluster.advance(20);
      return cluster.nowMs - sinceMs;
    },
  };
}

const near = (ms: number, wantedMs: number): void => assert.ok(Math.abs(ms - wantedMs) < 150, `it took ${ms} ms`);

test("a strict session expires just after its TTL, and its lock is free at once", async (t) => {
  const { cluster, put, hold, takeoverMs } = await start(t);
  const id = await hold({ LockDelay: "60s" });
  await cluster.advance(3000);
  assert.equal((await put(`session/renew/${id}`)).json()[0].StrictTTL, true);
  near(await takeoverMs(), LIMIT_MS);
  await cluster.untilEqual();
});

test("a strict session that ends in another way blocks its lock for as long as its holder may believe in it", async (t) => {
  for (const how of ["destroy", "node", "restore"]) {
    const { leader, put, hold, takeoverMs } = await start(t);
    const { bytes } = await send(leader, "GET", "snapshot");
    await put("catalog/register", { Node: "app", Address: "10.9.9.9" });
    const id = await hold({ Node: "app", LockDelay: "0s" });
    if (how === "destroy") await put(`session/destroy/${id}`);
    else await (how === "node" ? put("catalog/deregister", { Node: "app" }) : put("snapshot", bytes));
    near(await takeoverMs(), LIMIT_MS);
    await leader.cluster.untilEqual();
  }
});

test("a new leader and a restore start a strict TTL again", async (t) => {
  for (const how of ["election", "restore"]) {
    const { cluster, leader, put, create } = await start(t);
    const id = await create();
    await cluster.advance(3000);
    if (how === "restore") await put("snapshot", (await send(leader, "GET", "snapshot")).bytes);
    else await leader.crash().then(() => cluster.untilLeader());
    const sinceMs = cluster.nowMs;
    await cluster.until(() => cluster.leader!.server.state.session(id).value === null, "the session expires");
    near(cluster.nowMs - sinceMs, LIMIT_MS);
  }
});

test("a leader that is cut off renews no strict session, even within its lease", async (t) => {
  const { cluster, leader, create } = await start(t);
  const plain = await create({ StrictTTL: false, TTL: "10s" });
  const strict = await create();
  cluster.cut([leader]);
  assert.equal((await send(leader, "PUT", `session/renew/${plain}`)).status, 200);
  assert.equal((await send(leader, "PUT", `session/renew/${strict}`)).status, 500);
});

test("a renewal fails while the expiry is on its way through the log", async (t) => {
  const { cluster, leader, put, create } = await start(t, { latencyMs: [50, 50] });
  const id = await create();
  await cluster.advance(LIMIT_MS + 20);
  assert.notEqual(leader.server.state.session(id).value, null);
  assert.equal((await put(`session/renew/${id}`)).status, 404);
});

test("a strict TTL has limits of its own, and a plain one keeps Consul's minimum", async (t) => {
  const { put } = await start(t);
  for (const TTL of ["", "0s", "-4s", "999ms", "51s"]) {
    const { status, text } = await put("session/create", { ...STRICT, TTL });
    assert.deepEqual([status, text], [400, `StrictTTL needs a TTL from 1s to 50s, not '${TTL}'`]);
  }
  assert.match((await put("session/create", { ...STRICT, TTL: "soon" })).text, /Session TTL 'soon' invalid/);
  assert.match((await put("session/create", { ...STRICT, StrictTTL: false })).text, /Invalid Session TTL/);
});

async function assertRefused(node: Node, message: RegExp, pass = async (request: Request) => request): Promise<void> {
  const client = createClient({
    fetch: async (url, init) => node.running!.fetch(await pass(new Request(url, init)), "127.0.0.1"),
  });
  // The second is above Consul's minimum, so Consul makes an ordinary session.
  for (const takeoverMs of [5000, 30_000]) {
    await assert.rejects(node.cluster.run(client.lock("k", { takeoverMs })), message);
    await node.cluster.advance(500);
    assert.deepEqual((await send(node, "GET", "session/list")).json(), []);
  }
  await node.cluster.untilEqual();
}

test("takeoverMs throws at format 5, at which a server of 0.8.0 holds the group, whoever leads", async (t) => {
  const cluster = await Cluster.start(3, {
    makerOf: ({ name }) => (name === "s1" ? released : createAgent),
    configOf: ({ name }) => ({ maxFormatVersion: name === "s1" ? 5 : 0 }),
  });
  t.after(() => cluster.stop());
  await cluster.advance(8000);
  const [old, own] = cluster.nodes as [Node, Node];
  for (const next of [own, old]) {
    if (cluster.leader !== next) await send(next, "POST", `operator/raft/transfer-leader?id=${next.id}`);
    await cluster.untilLeader([next]);
    await assertRefused(own, /StrictTTL needs format version 6/);
  }
});

test("takeoverMs throws at an agent that ignores the field, as Consul does", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  await assertRefused(await cluster.untilLeader(), /takeoverMs needs Proconsul/, async (request) => {
    if (!request.url.includes("/session/create")) return request;
    return new Request(request, {
      method: "PUT",
      body: JSON.stringify({ ...(await request.json()), StrictTTL: undefined }),
    });
  });
});

test("a Worker's cold start gives a strict session its whole time, and later ones do not put its end off", async () => {
  const worker = new Sleeper();
  const { ID } = (await worker.put("/v1/session/create", STRICT)).json();
  const isAlive = async (): Promise<boolean> => (await worker.get(`/v1/session/info/${ID}`)).length === 1;
  // The second round finds the deadline that the first has stored, unless the renewal has deleted it.
  for (let round = 0; round < 2; round++) {
    await worker.put(`/v1/session/renew/${ID}`);
    await worker.stayAwake(4400);
    worker.evict();
    for (let step = 0; step < 4; step++) {
      await worker.stayAwake(1100);
      worker.evict();
    }
    assert.equal(await isAlive(), true);
  }
  await worker.stayAwake(100);
  assert.equal(await isAlive(), false);
});

test("a Worker that stays awake ends a strict session on time, and stores no deadline for its renewals", async () => {
  const worker = new Sleeper();
  const { ID } = (await worker.put("/v1/session/create", STRICT)).json();
  // Its start leaves some writes for later.
  await worker.stayAwake(3000);
  await worker.put(`/v1/session/renew/${ID}`);
  const written: unknown[] = [];
  worker.before = (query, bindings) => void (/^\s*SELECT/i.test(query) || written.push(bindings.slice(0, 2)));
  for (let round = 0; round < 5; round++) {
    await worker.stayAwake(1300);
    await worker.put(`/v1/session/renew/${ID}`);
  }
  await worker.stayAwake(LIMIT_MS - 1);
  assert.deepEqual(written, []);
  await worker.stayAwake(2);
  assert.deepEqual(await worker.get("/v1/session/list"), []);
});
