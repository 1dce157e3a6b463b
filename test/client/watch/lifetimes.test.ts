// How long a watch lives, and what a replica answers without one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../src/client/clock.ts";
import { createClient, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";
import { asConsul, names, world } from "./world.ts";

for (const intercept of [undefined, asConsul])
  test(`${intercept ? "without" : "with"} streams, a lookup every 100 s is current`, async (t) => {
    const w = await world(t);
    w.intercept = intercept;
    const held = w.follow("held");
    await w.whilst(Promise.all([held.ready(), w.follow("asked").ready()]));
    for (const expected of ["a", "b"]) {
      await w.pass(99_000);
      await w.put(["held", "asked"], expected);
      await w.pass(1_000);
      for (const { value, stale } of [held.lookup(), w.follow("asked").lookup()])
        assert.deepEqual([value, stale], [expected, false]);
    }
    if (!intercept) assert.equal(w.requests.length, 1);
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

  test(`a closed ${name} client follows again, and has its old values during an outage`, async (t) => {
    const w = await world(t);
    await w.put("flag", "on");
    await w.whilst(w.writer.transport.write("PUT", "catalog/register", {}, {}, instance));
    const client = create(w.options);
    const read = async () => [
      (await client.kv.follow("flag", text).ready()).value,
      (await client.discover("web").ready()).value.length,
    ];
    await w.whilst(read());
    await w.pass(20_000);
    await client.close();
    await w.until(() => w.open.size + w.clock.sleeps.size === 0);
    await w.put("flag", "off");
    const { value, stale } = client.kv.follow("flag", text).lookup();
    assert.deepEqual([value, stale, await w.whilst(read())], ["on", true, ["off", 1]]);
    await w.put("flag", "again");
    await w.until(() => client.kv.follow("flag", text).lookup().value === "again");
    await client.close();
    w.intercept = () => new Response("No cluster leader", { status: 500 });
    assert.deepEqual(await w.whilst(read(), 5_000), ["again", 1]);
    await client.close();
  });

  test(`a ${name} client that picks every 100 s finds a new instance, and no removed one`, async (t) => {
    const w = await world(t);
    await using client = create(w.options);
    const web = client.discover("web");
    await w.whilst(web.ready());
    for (const [route, expected] of [["register", "10.0.0.1"], ["deregister"]]) {
      await w.pass(99_000);
      await w.whilst(w.writer.transport.write("PUT", `catalog/${route}`, {}, {}, expected ? instance : { Node: "n" }));
      await w.pass(1_000);
      assert.equal(web.pick()?.address, expected);
    }
  });
}

test("a replica beyond the limit of watches tells its age, and gets a watch when there is room", async (t) => {
  const w = await world(t);
  const held = names(2_048).map(w.follow);
  await w.until(() => w.open.size === 8);
  await w.whilst(w.follow("further").ready());
  assert.equal(w.requests.at(-1)?.pathname, "/v1/kv/further");
  await w.pass(90_000);
  const { stale, ageMs } = w.follow("further").lookup();
  assert.deepEqual([stale, ageMs >= 90_000], [true, true]);
  await held[0]!.close();
  await w.put("further", "on");
  await w.until(() => w.follow("further").lookup().value === "on");
});

for (const background of [false, undefined])
  test(`a replica with background: ${background} counts the hour for which its machine was suspended, once`, async (t) => {
    const w = await world(t);
    const { fetch, clock } = w.options;
    const real = { ...systemClock };
    Object.assign(systemClock, { now: clock.now, wall: clock.wall });
    await using client = createClient({ fetch, clock: { sleep: clock.sleep } });
    Object.assign(systemClock, real);
    const flag = client.kv.follow("flag", text, { background });
    await w.whilst(flag.ready());
    w.freeze(3_600_000, true);
    await w.put("flag", "on");
    const ready = flag.ready();
    assert.equal(Math.round(flag.lookup().ageMs / 60_000), 60);
    assert.equal((await w.whilst(ready)).value, "on");
  });
