// A replica of large keys that polls fetches their values only after a change.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { text } from "../../../src/client/index.ts";
import { asConsul, world } from "./world.ts";

const LARGE = "x".repeat(40_000);

async function polling(t: TestContext) {
  const scene = await world(t);
  scene.intercept = asConsul;
  const valueReads = (): number =>
    scene.requests.filter(({ pathname, searchParams }) => pathname.startsWith("/v1/kv/") && !searchParams.has("keys"))
      .length;
  return { scene, valueReads };
}

test("an idle tree reads its values once, stays current, and sees changes and deletions at once", async (t) => {
  const { scene, valueReads } = await polling(t);
  await scene.put(["tree/a", "tree/sub/b"], LARGE);
  const tree = scene.client.kv.followTree("tree/", text);
  await scene.whilst(tree.ready());
  await scene.pass(140_000);
  assert.deepEqual([valueReads(), tree.lookup().stale], [1, false]);
  await scene.put("tree/sub/b", "new");
  await scene.until(() => [...tree.lookup().value.values()].includes("new"), 900);
  await scene.whilst(scene.writer.kv.delete("tree/sub/b"));
  await scene.until(() => tree.lookup().value.size === 1, 900);
  assert.equal(valueReads(), 3);
});

test("so does a large key", async (t) => {
  const { scene, valueReads } = await polling(t);
  await scene.put("big", LARGE);
  const key = scene.follow("big");
  await scene.whilst(key.ready());
  await scene.pass(70_000);
  assert.equal(valueReads(), 1);
  await scene.put("big", "new");
  await scene.until(() => key.lookup().value === "new", 900);
});

for (const [why, refuses] of [
  ["is the start of another", false],
  ["may not be listed", true],
] as const)
  test(`a large key that ${why} goes back to blocking on its value`, async (t) => {
    const { scene } = await polling(t);
    scene.intercept = (url) =>
      refuses && url.searchParams.has("keys") ? new Response("Permission denied", { status: 403 }) : asConsul(url);
    await scene.put("big", LARGE);
    if (!refuses) await scene.put("bigger", "other");
    const key = scene.follow("big");
    await scene.whilst(key.ready());
    await scene.pass(10_000);
    assert.equal(scene.requests.filter(({ searchParams }) => searchParams.has("keys")).length, 1);
    assert.equal(key.lookup().error, null);
    await scene.put("big", "new");
    await scene.until(() => key.lookup().value === "new", 900);
  });

test("fewer names under the same index, as after a change of permissions, make it read the values", async (t) => {
  const { scene, valueReads } = await polling(t);
  await scene.put(["tree/a", "tree/b"], LARGE);
  scene.intercept = (url) =>
    url.searchParams.has("keys")
      ? Response.json(["tree/a"], { headers: { "X-Consul-Index": url.searchParams.get("index")! } })
      : asConsul(url);
  await scene.whilst(scene.client.kv.followTree("tree/", text).ready());
  await scene.until(() => valueReads() >= 2, 900);
});
