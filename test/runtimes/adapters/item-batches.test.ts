// The driver's `setItems`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createStorage } from "unstorage";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { datacenter } from "./fixture.ts";

const items = (count: number, size = 1) =>
  Array.from({ length: count }, (_, at) => ({ key: `item:${at}`, value: "é".repeat(size) + at }));

test("400 items take four requests, each item with its own TTL", async () => {
  await using dc = await datacenter();
  const storage = createStorage({ driver: driverOf({ base: "shop", fetch: dc.fetch, ttl: 5 }) });
  await storage.setItems([...items(399), { key: "lasting", value: "x", options: { ttl: 0 } }], { ttl: 60 });
  assert.equal(dc.requests.length, 4);
  assert.deepEqual(await storage.getItems(items(399)), items(399));
  assert.deepEqual([await dc.leftMs("shop/item/398"), await dc.leftMs("shop/lasting")], [60_000, null]);
});

test("large items are written, and so are items behind a proxy that blocks transactions", async () => {
  await using dc = await datacenter();
  const blocking = async (url, init) =>
    url.includes("/txn") ? new Response("Forbidden", { status: 403 }) : dc.fetch(url, init);
  for (const [fetch, all] of [
    [dc.fetch, items(4, 250_000)],
    [dc.fetch, items(30, 25_000)],
    [blocking, items(20)],
  ] as const) {
    const driver = driverOf({ base: "shop", fetch });
    await driver.setItems(all);
    for (const { key, value } of all) assert.equal(await driver.getItem(key), value);
  }
});

test("a bad TTL writes nothing, and a missing right has its usual status", async () => {
  await using dc = await datacenter({ hasAcls: true });
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  await assert.rejects(driver.setItems([...items(200), { key: "a", value: "", options: { ttl: -1 } }]), RangeError);
  assert.deepEqual(dc.requests, []);
  await assert.rejects(driver.setItems(items(2)), { status: 403 });
});
