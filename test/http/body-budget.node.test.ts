// Large request bodies at an agent with 100 MiB.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LARGE, slowServer } from "../rpc/admission/support.ts";
import type { Node } from "../server/cluster.ts";
import { readReply, TestRequest } from "../support/agent.ts";

const MEMORY = 100 * 1024 * 1024;

/** A put that notes whether its body was read. */
function upload(node: Node, key: string, { value = LARGE, isStalled = false, isChunked = false } = {}) {
  const request = new TestRequest("PUT", `/v1/kv/${key}`, isChunked ? undefined : value, {});
  const state = { isRead: false, request };
  request.body = () => ((state.isRead = true), isStalled ? new Promise(() => {}) : Promise.resolve(value));
  async function* chunks() {
    for (let at = 0; at < value.length; at += 10_000) yield value.subarray(at, at + 10_000);
    state.isRead = true;
  }
  return Object.assign(state, { reply: readReply(node.running!, Object.assign(request, { chunks })) });
}

const many = (node: Node, count: number, options = {}) =>
  Array.from({ length: count }, (_, n) => upload(node, `k${n}`, options));

for (const isChunked of [false, true])
  test(`${isChunked ? "chunked bodies wait" : "bodies wait unread"} for their memory, and a small one passes them`, async (t) => {
    const { cluster, client, server } = await slowServer(t, 0, MEMORY);
    const value = LARGE.map((_, at) => at % 251);
    const uploads = many(client, 18, { isChunked, value });
    await cluster.advance(10);
    const small = upload(client, "small", { isChunked, value: Uint8Array.of(1) });
    await cluster.advance(10);
    assert.deepEqual([uploads.filter(({ isRead }) => isRead).length, small.isRead], [isChunked ? 18 : 9, true]);
    for (const { reply } of uploads) assert.equal((await cluster.run(reply)).status, 200);
    assert.deepEqual((await cluster.run(server.fetch("GET", "/v1/kv/k17?raw"))).bytes, value);
  });

test("a body that has no memory to wait in is refused unread, and the memory comes back", async (t) => {
  const { cluster, client, server } = await slowServer(t, 0, MEMORY);
  const uploads = many(client, 100);
  const replies = await cluster.run(Promise.all(uploads.map(({ reply }) => reply)));
  assert.ok(replies.some(({ status }) => status === 429));
  for (const [n, { status, header }] of replies.entries()) {
    const stored = await cluster.run(server.fetch("GET", `/v1/kv/k${n}?raw`));
    const expected = uploads[n]!.isRead ? [200, null, 200] : [429, "1", 404];
    assert.deepEqual([status, header("retry-after") ?? null, stored.status], expected);
  }
  for (const { reply } of many(client, 30)) assert.equal((await cluster.run(reply)).status, 200);
});

test("chunked bodies count with what has arrived", async (t) => {
  const { cluster, client } = await slowServer(t, 0, MEMORY);
  const statuses = async (count: number, value: Uint8Array) => {
    const replies = many(client, count, { isChunked: true, value }).map(({ reply }) => reply);
    return new Set((await cluster.run(Promise.all(replies))).map(({ status }) => status));
  };
  assert.deepEqual(await statuses(100, LARGE), new Set([200, 429]));
  assert.deepEqual(await statuses(200, LARGE.subarray(0, 40_000)), new Set([200]));
});

test("a large body that has arrived whole is not passed by a small one of the same turn", async (t) => {
  const { cluster, server } = await slowServer(t, 0);
  const large = Object.assign(new TestRequest("PUT", "/v1/kv/key", LARGE, {}), { bufferedBytes: LARGE.length });
  await cluster.run(Promise.all([readReply(server.running!, large), server.fetch("PUT", "/v1/kv/key", "last")]));
  assert.equal((await cluster.run(server.fetch("GET", "/v1/kv/key?raw"))).bytes.length, 4);
});

test("with room, no body waits", async (t) => {
  const { cluster, client } = await slowServer(t, 0);
  const uploads = many(client, 100);
  assert.ok(uploads.every(({ isRead }) => isRead));
  for (const { reply } of uploads) assert.equal((await cluster.run(reply)).status, 200);
});

test("stalled uploads block no other", async (t) => {
  const { cluster, client } = await slowServer(t, 0, MEMORY);
  many(client, 20, { isStalled: true });
  await cluster.advance(3500);
  assert.equal((await cluster.run(upload(client, "quick").reply, 200)).status, 200);
});

test("a large release is carried out although its client has given up, and a plain write is not", async (t) => {
  const { cluster, client, server } = await slowServer(t, 0, MEMORY);
  const { ID } = (await cluster.run(server.fetch("PUT", "/v1/session/create"))).json();
  await cluster.run(server.fetch("PUT", `/v1/kv/lock?acquire=${ID}`));
  const [quitter] = many(client, 30).slice(8);
  const release = upload(client, `lock?release=${ID}`);
  const plain = upload(client, "plain");
  await cluster.advance(500);
  for (const { request } of [quitter!, release, plain]) request.leave();
  assert.equal((await cluster.run(release.reply)).json(), true);
  assert.equal((await cluster.run(plain.reply)).status, 429);
});

for (const quitters of [1, 5])
  test(`after ${quitters} hang-ups, bodies that have waited long are ${quitters > 1 ? "refused unread" : "still served"}`, async (t) => {
    const { cluster, client } = await slowServer(t, 0, MEMORY);
    const uploads = many(client, 40);
    await cluster.advance(1100);
    for (const { request } of uploads.slice(11, 11 + quitters)) request.leave();
    const { status } = await cluster.run(uploads[30]!.reply);
    assert.deepEqual([status, uploads[30]!.isRead], quitters > 1 ? [429, false] : [200, true]);
  });

for (const memoryBytes of [undefined, 10 * MEMORY])
  test(`a script that does not wait loses none of its large writes in ${memoryBytes ?? "ample"} bytes`, async (t) => {
    const { cluster, client } = await slowServer(t, 0, memoryBytes);
    const replies = [];
    for (let n = 0; n < 150; n++) {
      const { request, reply } = upload(client, `k${n}`);
      request.leave();
      replies.push(reply);
      await cluster.advance(20);
    }
    for (const { status } of await cluster.run(Promise.all(replies))) assert.equal(status, 200);
  });

test("a body that was given up while it waited does not overwrite its client's next write", async (t) => {
  const { cluster, client } = await slowServer(t, 0, MEMORY);
  many(client, 9, { isStalled: true });
  const older = upload(client, "key");
  const other = upload(client, "other");
  await cluster.advance(300);
  for (const { request } of [older, other]) request.leave();
  await cluster.run(client.fetch("PUT", "/v1/kv/key", "newer"));
  assert.deepEqual([(await cluster.run(older.reply)).status, (await cluster.run(other.reply)).status], [429, 200]);
  assert.equal((await cluster.run(client.fetch("GET", "/v1/kv/key?raw"))).text, "newer");
});

for (const [method, target, status] of [
  ["DELETE", "/v1/kv/ke?recurse", 429],
  ["DELETE", "/v1/kv/?recurse", 429],
  ["PUT", "/v1/kv/ke", 200],
  ["PUT", "/v1/kv/key?dc=other", 200],
  ["PUT", "/v1/kv/key?token=other", 200],
] as const)
  test(`a waiting body whose client has left gets ${status} after ${method} ${target}`, async (t) => {
    const { cluster, client } = await slowServer(t, 0, MEMORY);
    many(client, 9, { isStalled: true });
    const older = upload(client, "key");
    older.request.leave();
    await cluster.run(client.fetch(method, target));
    assert.equal((await cluster.run(older.reply)).status, status);
  });

test("a large release keeps its place while other bodies are refused", async (t) => {
  const { cluster, client, server } = await slowServer(t, 0, MEMORY);
  const { ID } = (await cluster.run(server.fetch("PUT", "/v1/session/create"))).json();
  await cluster.run(server.fetch("PUT", `/v1/kv/lock?acquire=${ID}`));
  many(client, 9);
  const release = upload(client, `lock?release=${ID}`);
  const [next] = many(client, 100);
  assert.equal((await cluster.run(next!.reply)).status, 429);
  assert.equal((await cluster.run(release.reply)).json(), true);
});

for (const [kind, count, takesMs] of [
  ["stalled", 100, Infinity],
  ["steady", 60, 5000],
] as const)
  test(`${kind} uploads cause no refusal if the listener reports their progress`, async (t) => {
    const { cluster, client } = await slowServer(t, 0, MEMORY);
    for (let n = 0; n < count; n++) {
      const request = new TestRequest("PUT", `/v1/kv/k${n}`, LARGE, {});
      let fromMs = Infinity;
      request.body = () =>
        new Promise((resolve) => cluster.at((fromMs = cluster.nowMs) + takesMs, () => resolve(LARGE)));
      const get = () => (LARGE.length * Math.max(0, cluster.nowMs - fromMs)) / takesMs;
      void readReply(client.running!, Object.defineProperty(request, "bufferedBytes", { get }));
    }
    assert.equal((await cluster.run(upload(client, "next").reply, kind === "stalled" ? 1000 : 30_000)).status, 200);
    assert.equal(client.running!.agent.shed.recent, null);
  });

test("when stalled uploads fill the memory, they are refused before a later one", async (t) => {
  const { cluster, client } = await slowServer(t, 0, MEMORY);
  const [first] = many(client, 43, { isStalled: true });
  await cluster.advance(1500);
  const next = upload(client, "next");
  assert.deepEqual([(await cluster.run(first!.reply)).status, (await cluster.run(next.reply)).status], [429, 200]);
});

test("stalled uploads that break off are not taken for clients that gave up", async (t) => {
  const { cluster, client } = await slowServer(t, 0, MEMORY);
  const stalled = many(client, 36, { isStalled: true });
  await cluster.advance(4500);
  const patient = many(client, 25);
  for (const { request } of stalled) request.leave();
  for (const { reply } of patient) assert.equal((await cluster.run(reply)).status, 200);
});
