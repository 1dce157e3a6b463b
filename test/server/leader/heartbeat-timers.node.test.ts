// Heartbeats in the catalog across elections, outages and restores, on the virtual clock.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { catalogRegister } from "../../../src/endpoint/catalog.ts";
import { Cluster } from "../cluster.ts";

const TTL_MS = 15_000;
const Definition = { TTL: "15s", DeregisterCriticalServiceAfter: "1m" };
const entry = (Type = "heartbeat") => ({
  Node: "app",
  Address: "10.9.9.9",
  Service: { Service: "web", Port: 80 },
  Check: { CheckID: "up", ServiceID: "web", Status: "passing", Type, Definition },
});

async function start(t: TestContext, maxFormatVersion = 6) {
  const cluster = await Cluster.start(3, { config: { maxFormatVersion } });
  t.after(() => cluster.stop());
  const beat = async (body = entry()): Promise<void> => {
    const leader = await cluster.untilLeader();
    const follower = cluster.nodes.find((each) => each !== leader)!;
    assert.equal((await cluster.run(follower.fetch("PUT", "/v1/catalog/register", body))).status, 200);
  };
  const status = (): string => cluster.leader!.server.state.check("app", "up").value?.Status ?? "gone";
  const after = (ms: number): Promise<string> => cluster.advance(ms).then(status);
  await beat();
  return { cluster, beat, status, after };
}

for (const format of [5, 6])
  test(`at format ${format}, an election starts the time again, however long the outage was`, async (t) => {
    const { cluster, after } = await start(t, format);
    assert.equal(await after(TTL_MS - 3000), "passing");
    cluster.cut([cluster.nodes[0]!]);
    cluster.cutPair(cluster.nodes[1]!, cluster.nodes[2]!);
    await cluster.advance(4 * TTL_MS);
    cluster.heal();
    await cluster.untilLeader();
    assert.equal(await after(TTL_MS - 1000), "passing");
    assert.equal(await after(2000), "critical");
    await cluster.leader!.crash();
    await cluster.untilLeader();
    assert.equal(await after(58_000), "critical");
    assert.equal(await after(4000), "gone");
    assert.equal(cluster.leader!.server.state.instance("app", "web"), null);
  });

test("heartbeats through a follower keep the check passing, and no other type of check expires", async (t) => {
  const { beat, after } = await start(t);
  for (let round = 0; round < 3; round++) {
    assert.equal(await after(TTL_MS - 1000), "passing");
    await beat();
  }
  await beat(entry("ttl"));
  assert.equal(await after(2 * TTL_MS), "passing");
});

test("a heartbeat that arrives while the expiry is in the log wins", async (t) => {
  const { cluster, after } = await start(t);
  const leader = cluster.leader!;
  const { mock } = t.mock.method(leader.server, "write");
  await cluster.until(() => mock.calls.some((call) => call.arguments[0].type === "txn"), "the expiry");
  await cluster.run(leader.fetch("PUT", "/v1/catalog/register", entry()));
  assert.equal(await after(1000), "passing");
  assert.equal(await after(TTL_MS), "critical");
});

test("a restored check gets its time again", async (t) => {
  const { cluster, after } = await start(t);
  const { bytes } = await cluster.run(cluster.leader!.fetch("GET", "/v1/snapshot"));
  assert.equal(await after(TTL_MS + 62_000), "gone");
  assert.equal((await cluster.run(cluster.leader!.fetch("PUT", "/v1/snapshot", bytes))).status, 200);
  assert.equal(await after(TTL_MS - 2000), "passing");
  assert.equal(await after(3000), "critical");
});

test("overload sheds no heartbeat", () => {
  const isShed = (Type: string) => catalogRegister.isSheddable!({ checks: [{ Type }] } as never);
  assert.deepEqual([isShed("heartbeat"), isShed("ttl")], [false, true]);
});
