// Many reads, keys or clients in one process neither use up an agent's connections nor keep a reader waiting.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientFetch, createClient, text } from "../../../src/client/index.ts";
import { asConsul, names, world } from "./world.ts";

for (const way of ["without watches", "after close()", "at the edge", "with a client each"])
  test(`250 first reads ${way} stay far below an agent's limit on connections`, async (t) => {
    const w = await world(t);
    await w.put(names(250), "on");
    if (way === "at the edge") Object.assign(globalThis, { EdgeRuntime: "test" });
    const clients = Array.from({ length: way === "with a client each" ? 250 : 1 }, () => createClient(w.options));
    try {
      if (way === "after close()") await clients[0]!.close();
      const options = way === "without watches" ? { background: false } : {};
      const reads = names(250).map((key, at) => clients[at % clients.length]!.kv.follow(key, text, options).ready());
      assert.ok((await w.whilst(Promise.all(reads))).every(({ value }) => value === "on"));
      assert.ok(w.peak <= (clients.length > 1 ? 56 : 16), `${w.peak} connections`);
    } finally {
      Reflect.deleteProperty(globalThis, "EdgeRuntime");
      await Promise.all(clients.map((each) => each.close()));
    }
  });

for (const background of [undefined, false])
  test(`first reads outlast the default timeout in a queue that moves (background: ${background})`, async (t) => {
    const w = await world(t);
    w.intercept = asConsul;
    const fetch: ClientFetch = (url, init) => w.clock.sleep(1_000).then(() => w.options.fetch(url, init));
    await using client = createClient({ ...w.options, fetch });
    const reads = names(background === false ? 130 : 50).map((key) =>
      client.kv.follow(key, text, { background }).ready(),
    );
    const impatient = client.kv.follow("last", text, { background, timeoutMs: 5_000 }).ready();
    await w.whilst(Promise.all([...reads, assert.rejects(impatient, { name: "TimeoutError" })]), 15_000);
  });

test("first reads in a queue that does not move time out as usual", async (t) => {
  const w = await world(t);
  w.isLosing = true;
  const reads = names(50).map((key) => w.client.kv.follow(key, text, { background: false }).ready());
  await w.whilst(Promise.all(reads.map((read) => assert.rejects(read, { name: "TimeoutError" }))), 5_500);
});

test("the clients that hot reloads leave behind give their connections to the new one", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const changes = w.follow("awaited").changes();
  await w.whilst(changes.next());
  const next = changes.next();
  let { client } = w;
  const read = () => Promise.all(names(20).map((key) => client.kv.follow(key, text).ready()));
  for (let reload = 0; reload < 10; reload++) {
    const own = (client = createClient(w.options));
    t.after(() => own.close());
    await w.whilst(read());
  }
  await w.pass(21_000);
  const { length } = w.requests;
  await w.pass(6_000);
  assert.deepEqual([w.open.size <= 28, w.requests.length], [true, length]);
  await w.put(["awaited", "flags/19"], "on");
  await w.until(() => client.kv.follow("flags/19", text).lookup().value === "on");
  assert.equal((await w.whilst(next)).value?.value, "on");
});

test("keys that were read once leave room for the watch of a key that is in use", async (t) => {
  const w = await world(t);
  names(1_024).forEach(w.follow);
  await w.whilst(w.follow("further").ready());
  await w.pass(6_000);
  await w.whilst(w.follow("further").ready());
  await w.put("further", "on");
  await w.until(() => w.follow("further").lookup().value === "on");
});

for (const intercept of [undefined, asConsul])
  test(`${intercept ? "without" : "with"} streams, 60 clients that follow the same keys cost what one does`, async (t) => {
    const w = await world(t);
    w.intercept = intercept;
    const loads = [];
    for (let reload = 0; reload < 60; reload++) {
      const client = createClient(w.options);
      t.after(() => client.close());
      const replicas = names(5).map((key) => client.kv.follow(key, text));
      await w.whilst(Promise.all(replicas.map((each) => each.ready())));
      loads.push({ client, replicas });
    }
    // The newest asks for all, so another must take over.
    for (const value of ["a", "b", "c"]) {
      await w.put(names(5), value);
      await w.until(() => loads.every(({ replicas }) => replicas.every((each) => each.lookup().value === value)), 500);
      await w.pass(500);
      assert.equal(w.open.size, intercept ? 5 : 1);
      await loads.pop()!.client.close();
    }
  });

test("clients with different tokens, headers or datacenters share no stream", async (t) => {
  const w = await world(t);
  const ways = [
    {},
    { token: "a" },
    { token: () => "a" },
    { token: () => "b" },
    { headers: { A: "b" } },
    { datacenter: "dc1" },
  ];
  for (const way of [...ways, ...ways]) {
    const client = createClient({ ...w.options, ...way });
    t.after(() => client.close());
    await w.whilst(client.kv.follow("flag", text).ready());
  }
  await w.until(() => w.open.size === ways.length);
});

test("a program's second client takes no watch from its first", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const [first] = names(30).map(w.follow);
  await w.pass(1_000);
  await using second = createClient(w.options);
  second.kv.follow("other", text);
  await w.pass(12_000);
  await w.put("flags/0", "on");
  await w.pass(10);
  assert.equal(first!.lookup().value, "on");
});

test("without streams, pinned watches stay below an agent's limit too", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const replicas = names(210).map((key) => w.client.kv.follow(key, text, { background: true }));
  await w.pass(1_000);
  await w.put("flags/209", "on");
  await w.until(() => replicas[209]!.lookup().value === "on", 6_000);
  assert.ok(w.peak <= 156, `${w.peak} connections`);
});

test("close() ends the loop of a replica that only the program holds", async (t) => {
  const w = await world(t);
  const held = w.follow("held");
  await w.pass(66_000);
  for (const key of names(1_025)) w.client.kv.follow(key, text, { background: false });
  const changes = held.changes();
  await w.whilst(changes.next());
  const next = changes.next();
  await w.client.close();
  assert.equal((await w.whilst(next)).done, true);
});
