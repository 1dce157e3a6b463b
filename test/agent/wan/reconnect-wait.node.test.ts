// A Worker's requests wait for its machines to connect, once for each outage.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../server/cluster.ts";

test("a Worker waits for machines that reconnect, but not again for those that are gone", async (t) => {
  const cluster = new Cluster({
    config: { gossipWan: null },
    platformOf: ({ datacenter }) => (datacenter === "edge" ? { alarmAt() {} } : {}),
  });
  t.after(() => cluster.stop());
  await cluster.start("dc1", 1);
  await cluster.start("edge", 1);
  const { id, address } = cluster.serversOf("dc1")[0]!;
  const edge = cluster.serversOf("edge")[0]!;
  const server = { peer: { id, address, datacenter: "dc1" }, name: "s1", isAlive: true, distanceMs: null };
  const connect = (...servers: (typeof server)[]) => {
    const { wan } = edge.running!.agent.serverRole;
    wan.more = () => [{ name: "dc1", servers }];
    wan.changed();
  };
  const wakeAlone = async () => {
    await edge.crash();
    await edge.restart();
    await cluster.untilLeaders();
    connect();
  };
  const write = async (withinMs: number) =>
    (await cluster.run(edge.fetch("PUT", "/v1/kv/a?dc=dc1", "x"), withinMs)).status;
  for (let outage = 0; outage < 2; outage += 1) {
    await wakeAlone();
    cluster.at(cluster.nowMs + 2000, () => connect(server));
    assert.equal(await write(2100), 200);
    await wakeAlone();
    assert.equal(await write(7000), 500);
    assert.equal(await write(10), 500);
    await wakeAlone();
    assert.equal(await write(10), 500);
    connect(server);
    assert.equal(await write(100), 200);
  }
});
