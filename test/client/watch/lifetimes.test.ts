// How long a watch lives, and what a replica answers without one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";
import { names, world } from "./world.ts";

test("a watch ends a minute after its last use, and the next ready() has the current value", async (t) => {
  const w = await world(t);
  await w.whilst(w.follow("flag").ready());
  await w.pass(55_000);
  assert.equal(w.open.size, 1);
  await w.pass(11_000);
  assert.equal(w.open.size, 0);
  await w.put("flag", "new");
  const { value, stale } = await w.whilst(w.follow("flag").ready());
  assert.deepEqual([value, stale, w.open.size], ["new", false, 1]);
});

test("a watch goes on while it is looked up, awaited or pinned, and the unused leave its stream", async (t) => {
  const w = await world(t);
  names(20).forEach(w.follow);
  const used = w.follow("used");
  const pinned = w.client.kv.follow("pinned", text, { background: true });
  const changes = w.follow("awaited").changes();
  await w.whilst(changes.next());
  const next = changes.next();
  for (let round = 0; round < 3; round++, used.lookup()) await w.pass(45_000);
  const last = w.requests.findLast(({ pathname }) => pathname === "/v1/watch");
  assert.deepEqual(last?.searchParams.getAll("of").sort(), ["kv/awaited", "kv/pinned", "kv/used"]);
  await w.put(["used", "pinned", "awaited"], "new");
  assert.equal((await w.whilst(next)).value?.value, "new");
  assert.deepEqual([used.lookup().value, pinned.lookup().value], ["new", "new"]);
});

test("a rare lookup gets a value from the last minute, and its watch then lasts until the next one", async (t) => {
  const w = await world(t);
  const replicas = names(20).map(w.follow);
  await w.pass(130_000);
  await w.put(names(20), "second");
  w.requests.length = 0;
  await w.pass(66_000);
  assert.deepEqual([w.open.size, w.requests.map(({ pathname }) => pathname)], [0, ["/v1/batch"]]);
  for (const { value, stale } of replicas.map((each) => each.lookup()))
    assert.deepEqual([value, stale], ["second", false]);
  await w.pass(200_000);
  await w.put("flags/0", "third");
  await w.pass(10);
  assert.equal(replicas[0]?.lookup().value, "third");
});

for (const isSuspended of [false, true])
  test(`after a ${isSuspended ? "suspended machine" : "frozen process"} wakes, ready() refreshes briefly`, async (t) => {
    const w = await world(t);
    const replicas = names(3).map(w.follow);
    await w.whilst(Promise.all(replicas.map((each) => each.ready())));
    for (const ms of [100_000, 10_000]) {
      w.freeze(ms, isSuspended);
      await w.put(names(3), `${ms}`);
      for (const each of replicas) assert.equal((await w.whilst(each.ready())).value, `${ms}`);
    }
    w.freeze(20_000, isSuspended);
    w.isLosing = true;
    const { value, stale, ageMs } = await w.whilst(replicas[0]!.ready(), 1_100);
    assert.deepEqual([value, stale, ageMs > 20_000], ["10000", true, true]);
    // Later callers do not wait again.
    assert.equal((await replicas[1]!.ready()).stale, true);
  });

for (const [name, create] of Object.entries({ plain: createClient, routing: createRoutingClient })) {
  const instance = { Node: "n", Address: "10.0.0.1", Service: { Service: "web", Port: 80 } };

  test(`a closed ${name} client answers from its values, and starts no watch`, async (t) => {
    const w = await world(t);
    await w.put(["flag", "other"], "on");
    await w.whilst(w.writer.transport.write("PUT", "catalog/register", {}, {}, instance));
    const client = create(w.options);
    const read = async () => [
      (await client.kv.follow("flag", text).ready()).value,
      (await client.discover("web").ready()).value.length,
    ];
    await w.whilst(read());
    await w.pass(20_000);
    await client.close();
    w.requests.length = 0;
    assert.deepEqual([await w.whilst(read()), w.requests], [["on", 1], []]);
    assert.equal((await w.whilst(client.kv.follow("other", text, { background: true }).ready())).value, "on");
    await w.put("flag", "off");
    await w.pass(6_000);
    assert.deepEqual([await w.whilst(read()), w.open.size, w.clock.sleeps.size], [["off", 1], 0, 0]);
  });

  test(`a ${name} client ends the watches of an unused service, and finds a new instance at the next call`, async (t) => {
    const w = await world(t);
    await using client = create(w.options);
    const web = client.discover("web", { fetch: async (url) => new Response(url) });
    await w.whilst(web.ready());
    await w.pass(66_000);
    assert.equal(w.open.size, 0);
    await w.whilst(w.writer.transport.write("PUT", "catalog/register", {}, {}, instance));
    assert.equal(await (await w.whilst(web.fetch("/"))).text(), "http://10.0.0.1:80/");
  });
}

test("a replica beyond the limit of watches refreshes on demand, and gets a watch when there is room", async (t) => {
  const w = await world(t);
  const [first] = names(1_024).map(w.follow);
  await w.until(() => w.open.size === 4);
  await w.whilst(w.follow("further").ready());
  assert.equal(w.requests.at(-1)?.pathname, "/v1/kv/further");
  await first?.close();
  await w.put("further", "on");
  await w.until(() => w.follow("further").lookup().value === "on");
});
