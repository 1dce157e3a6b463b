// A client belongs to the cluster of its servers, also when another one has the same datacenter name.
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../scripts/whole-api.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

/** Two single-server clusters that are both named dc1, and a client agent of the first. */
async function withClient(
  body: (cluster: Cluster, own: Node, other: Node, client: Node) => Promise<void>,
): Promise<void> {
  const cluster = new Cluster({ seed: 46, configOf: () => ({ datacenter: "dc1" }) });
  try {
    await cluster.start("a", 1);
    await cluster.start("b", 1);
    const [own, other] = cluster.servers as [Node, Node];
    await cluster.until(() => tagOf(own) !== "" && tagOf(other) !== "", "both have an id");
    const client = await cluster.join("client", "a");
    await cluster.until(() => tagOf(client) === tagOf(own), "the client is of its servers' cluster");
    await body(cluster, own, other, client);
  } finally {
    await cluster.stop();
  }
}

const tagOf = (node: Node): string => node.running?.agent.lan.pool.self.tags["cluster"] ?? "";
const isIn = (node: Node, member: Node): boolean =>
  node.running?.agent.members(false).some(({ Name, Status }) => Name === member.name && Status === 1) === true;

test("a restarted client agent whose servers are down cannot join another cluster", async () => {
  await withClient(async (cluster, own, other, client) => {
    await own.crash();
    await client.crash();
    await client.restart();
    const { status } = await cluster.run(client.fetch("PUT", `/v1/agent/join/${other.serfAddress}`));
    assert.equal(status, 500);
    await own.restart();
    await cluster.until(() => isIn(own, client), "it is back where it belongs");
  });
});

test("a client agent that lost its servers can join another cluster only after two minutes", async () => {
  await withClient(async (cluster, own, other, client) => {
    await own.crash();
    await cluster.until(() => !isIn(client, own), "the server is missed");
    const join = () => cluster.run(client.fetch("PUT", `/v1/agent/join/${other.serfAddress}`));
    const { status, text } = await join();
    assert.equal(status, 500);
    assert.match(text, /'c3' is in a different cluster from 's2'.*on a client, correct the address that it joins/);
    const said = other.logs.filter(({ message }) => message.startsWith("refused a call"));
    assert.match(String(said[0]?.fields?.["reason"]), /'c3' is in a different cluster from 's2'/);
    assert.ok(!isIn(other, client));
    await cluster.advance(120_000);
    assert.equal((await join()).status, 200);
    await cluster.until(() => isIn(other, client) && tagOf(client) === tagOf(other), "it is of the other one now");
    // It keeps trying the server that it gave up on, but must not merge the two clusters' pools.
    let isCalled = false;
    const carry = cluster.carry.bind(cluster);
    cluster.carry = (sender, address, ...call) => {
      isCalled ||= sender === client && address === own.serfAddress;
      return carry(sender, address, ...call);
    };
    await own.restart();
    await cluster.until(() => isCalled, "the client calls its old server", 300_000);
    await cluster.advance(2000);
    assert.ok(!isIn(own, other) && !isIn(other, own) && isIn(other, client));
  });
});

test("a client agent rejoins at once when its servers are rebuilt as a new cluster", async () => {
  await withClient(async (cluster, own, _other, client) => {
    const before = tagOf(own);
    await own.crash();
    await cluster.until(() => !isIn(client, own), "it is missed");
    own.wipe();
    own.renew();
    await own.start({ servers: [{ id: own.id, address: own.address, voter: true }] });
    await cluster.until(() => tagOf(own) !== "" && tagOf(client) === tagOf(own), "both are of the new one", 20_000);
    assert.notEqual(tagOf(own), before);
    assert.ok(isIn(own, client));
  });
});

test("a client agent's error for a server-only request lists the servers", async () => {
  await withClient(async (cluster, own, _other, client) => {
    for (const method of ["GET", "PUT"]) {
      const { status, text } = await cluster.run(client.fetch(method, "/v1/operator/raft/recovery?lead=x&index=1"));
      assert.deepEqual([status, text.includes(`${own.name} (`)], [500, true], text);
    }
    // All routes except streams and the one that stops the agent.
    const askable = routes.filter(({ path }) => !/monitor|stream|watch|leave$/.test(path));
    for (const { method, path } of askable) {
      const { text } = await cluster.run(
        client.fetch(method, path.replace("*", "x"), method === "GET" ? undefined : "{}"),
      );
      assert.doesNotMatch(text, /Internal error/, `${method} ${path}`);
    }
  });
});
