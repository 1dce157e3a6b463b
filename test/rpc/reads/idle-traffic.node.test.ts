// While nothing changes, what waits or replicates does not carry its data again and again.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Cluster, type Node } from "../../server/cluster.ts";
import { noise } from "../../support/noise.ts";

const ENTRIES = 200;
const VALUE_BYTES = 100_000;

/** Counts the replies that are large enough to hold the data. */
function countLarge(cluster: Cluster): { replies: number } {
  const seen = { replies: 0 };
  const carry = cluster.carry.bind(cluster);
  cluster.carry = async (...call) => {
    const reply = await carry(...call);
    if (reply.length > VALUE_BYTES / 2) seen.replies += 1;
    return reply;
  };
  return seen;
}

async function twoDatacenters(t: TestContext) {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { config: { primaryDatacenter: "dc1" } });
  t.after(() => cluster.stop());
  const ask = async (node: Node, method: string, path: string, body?: string | Uint8Array<ArrayBuffer>) => {
    const reply = await cluster.run(
      Promise.resolve(node.running!.fetch(new Request(`http://a/v1/${path}`, { method, ...(body && { body }) }))),
      700_000,
    );
    assert.equal(reply.status, 200, path);
    return new Response(await cluster.run(reply.arrayBuffer()), reply);
  };
  return { cluster, dc1: cluster.leaderOf("dc1")!, dc2: cluster.leaderOf("dc2")!, ask };
}

test("idle config entries cross the link once an hour, and changes and restores still arrive", async (t) => {
  const { cluster, dc1, dc2, ask } = await twoDatacenters(t);
  const setEntry = (at: number) =>
    ask(
      dc1,
      "PUT",
      "config",
      JSON.stringify({ Kind: "service-defaults", Name: `s${at}`, Meta: { a: "x".repeat(500) } }),
    );
  const copied = (count: number) =>
    cluster.until(() => dc2.server.state.configEntries(null).value.length === count, `${count} entries`);
  const empty = await (await ask(dc2, "GET", "snapshot")).bytes();
  for (let at = 0; at < ENTRIES; at++) await setEntry(at);
  await copied(ENTRIES);
  const earlier = await (await ask(dc1, "GET", "snapshot")).bytes();
  await cluster.advance(1000);
  const seen = countLarge(cluster);
  await cluster.advance(3_500_000);
  assert.equal(seen.replies, 0);
  await cluster.advance(200_000);
  assert.equal(seen.replies, 1);

  await setEntry(ENTRIES);
  await copied(ENTRIES + 1);
  await ask(dc1, "PUT", "snapshot", earlier);
  await copied(ENTRIES);
  await ask(dc2, "PUT", "snapshot", empty);
  await copied(ENTRIES);
});

for (const [way, dc] of [
  ["at a client agent", "dc1"],
  ["through a client agent of another datacenter", "dc2"],
] as const)
  test(`a blocking query ${way} gets its value once, at the end of its wait`, async (t) => {
    const { cluster, dc1, ask } = await twoDatacenters(t);
    const client = await cluster.join("client", dc);
    await cluster.advance(5000);
    const value = noise(VALUE_BYTES, 1);
    await ask(dc1, "PUT", "kv/large", value);
    const index = (await ask(dc1, "GET", "kv/large")).headers.get("x-consul-index");
    const seen = countLarge(cluster);
    // The jitter of a slice may outlast a wait that is a little longer than some slices.
    for (const wait of ["5m", "30001ms"]) {
      seen.replies = 0;
      const reply = await ask(client, "GET", `kv/large?raw&dc=dc1&index=${index}&wait=${wait}`);
      assert.deepEqual([reply.headers.get("x-consul-index"), await reply.bytes()], [index, new Uint8Array(value)]);
      assert.equal(seen.replies, dc === "dc1" ? 1 : 2, wait);
    }
  });

test("an idle watch of a list at a client agent does not fetch the list again", async (t) => {
  const { cluster, dc1, ask } = await twoDatacenters(t);
  const client = await cluster.join("client", "dc1");
  const register = (at: number) =>
    ask(
      dc1,
      "PUT",
      "catalog/register",
      JSON.stringify({ Node: `n${at}`, Address: "192.0.2.1", NodeMeta: { a: "x".repeat(500) } }),
    );
  for (let at = 0; at < ENTRIES; at++) await register(at);
  await cluster.advance(120_000);
  const reply = await cluster.run(
    Promise.resolve(client.running!.fetch(new Request("http://a/v1/watch/catalog/nodes"))),
  );
  let text = "";
  const reader = reply.body!.pipeThrough(new TextDecoderStream()).getReader();
  void (async () => {
    for (let next = await reader.read(); !next.done; next = await reader.read()) text += next.value;
  })().catch(() => {});
  await cluster.until(() => text.includes(`"n${ENTRIES - 1}"`), "the state");
  const seen = countLarge(cluster);
  await cluster.advance(300_000);
  assert.equal(seen.replies, 0);
  await register(ENTRIES);
  await cluster.until(() => text.includes(`"n${ENTRIES}"`), "the change");
  await reader.cancel();
});
