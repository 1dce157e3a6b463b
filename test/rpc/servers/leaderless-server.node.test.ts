// A client agent leaves a server that is cut off from the leader, and takes a renewal along that hangs there.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../server/cluster.ts";

test("a renewal that was sent just as its server lost the leader succeeds at another server", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  for (let agents = 0; ; agents++) {
    const client = await cluster.join("client");
    await cluster.advance(5000);
    const { upstream } = client.running!.agent.role;
    const used = cluster.servers.find(({ id }) => id === upstream.peer?.id)!;
    assert.ok(agents < 20, "some client agent uses a follower");
    if (used === leader) continue;
    const { ID } = (await cluster.run(client.fetch("PUT", "/v1/session/create", { TTL: "10s" }))).json();
    cluster.cutPair(used, leader);
    const reply = await cluster.run(client.fetch("PUT", `/v1/session/renew/${ID}`), 5000);
    assert.equal(reply.status, 200, reply.text);
    assert.notEqual(upstream.peer?.id, used.id);
    return;
  }
});
