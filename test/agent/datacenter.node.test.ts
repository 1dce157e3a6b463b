// Servers and client agents on virtual time: membership, its effect on the catalog, and request forwarding.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { snapshotSave } from "../../src/agent/actions/snapshots.ts";
import { askedBy, newRequest } from "../../src/rpc/request.ts";
import { OperationalError } from "../../src/types/error.ts";
import { Cluster, type Node } from "../server/cluster.ts";
import type { TestReply } from "../support/agent.ts";

/** Starts three servers and `clients` client agents, and waits until all are in the catalog. */
async function withDatacenter(
  clients: number,
  seed: number,
  body: (cluster: Cluster, clients: Node[]) => Promise<void>,
): Promise<void> {
  const cluster = await Cluster.startByJoin(3, { seed });
  try {
    const joined: Node[] = [];
    for (let at = 0; at < clients; at += 1) joined.push(await cluster.join("client"));
    await cluster.untilLeader();
    await untilHealth(
      cluster,
      cluster.nodes.map(({ name }) => `${name} passing`),
    );
    await body(cluster, joined);
  } finally {
    await cluster.stop();
  }
}

async function json(cluster: Cluster, node: Node, path: string): Promise<unknown> {
  const reply = await cluster.run(node.fetch("GET", path));
  assert.equal(reply.status, 200, `${path} at ${node.name}: ${reply.text}`);
  return reply.json();
}

/** Time passes until the leader's catalog has exactly these nodes with serfHealth. */
async function untilHealth(cluster: Cluster, expected: readonly string[], maxMs = 60_000): Promise<void> {
  const health = (): string[] | undefined =>
    cluster.leader?.server.state
      .nodes()
      .value.map(({ Node: name }) => `${name} ${cluster.leader?.server.state.check(name, "serfHealth").value?.Status}`)
      .sort();
  const wanted = [...expected].sort().join();
  await cluster.until(() => health()?.join() === wanted, `serfHealth: ${wanted}`, maxMs);
}

/** Members as every running agent lists them. */
async function memberLists(cluster: Cluster): Promise<Map<string, string>> {
  const lists = new Map<string, string>();
  for (const node of cluster.nodes) {
    if (node.running === null) continue;
    const members = (await json(cluster, node, "/v1/agent/members")) as { Name: string; Status: number }[];
    lists.set(node.name, members.map(({ Name, Status }) => `${Name}:${Status}`).join());
  }
  return lists;
}

test("all agents of a datacenter list the same members as the catalog", async () => {
  await withDatacenter(2, 31, async (cluster) => {
    for (const list of (await memberLists(cluster)).values()) assert.equal(list, "c4:1,c5:1,s1:1,s2:1,s3:1");
    const consul = (await json(cluster, cluster.nodes[4] as Node, "/v1/catalog/service/consul")) as { Node: string }[];
    assert.deepEqual(consul.map(({ Node: name }) => name).sort(), ["s1", "s2", "s3"]);
  });
});

test("a client agent gives the same answers as a server", async () => {
  await withDatacenter(1, 32, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    const put = await cluster.run(client.fetch("PUT", "/v1/kv/a", "1"));
    assert.equal(put.text, "true");
    for (const mode of ["", "&stale", "&consistent"]) {
      const reply: TestReply = await cluster.run(client.fetch("GET", `/v1/kv/a?raw${mode}`));
      if (mode !== "&stale") assert.equal(reply.text, "1");
      assert.equal(reply.header("x-consul-knownleader"), "true");
      assert.ok(Number(reply.header("x-consul-index")) > 1);
    }
    const registered = await cluster.run(client.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 80 }));
    assert.equal(registered.status, 200, registered.text);
    const known = (): boolean => cluster.leader?.server.state.nodeServices(client.name).value?.Services.length === 1;
    await cluster.until(known, "the catalog has the service");
    const web = (await json(cluster, client, "/v1/health/service/web")) as { Node: { Node: string } }[];
    assert.deepEqual(
      web.map((row) => row.Node.Node),
      [client.name],
    );
    const leader = cluster.leader as Node;
    assert.equal(await json(cluster, client, "/v1/status/leader"), leader.address);
    assert.deepEqual(
      ((await json(cluster, client, "/v1/status/peers")) as string[]).sort(),
      cluster.servers.map(({ address }) => address),
    );
    const raft = (await json(cluster, client, "/v1/operator/raft/configuration?stale")) as { Servers: unknown[] };
    assert.equal(raft.Servers.length, 3);
    const self = (await json(cluster, client, "/v1/agent/self")) as {
      Config: { Server: boolean };
      Stats: { consul: { known_servers: string } };
    };
    assert.equal(self.Config.Server, false);
    assert.equal(self.Stats.consul.known_servers, "3");
  });
});

test("a client agent's blocking query wakes, and survives the death of its server", async () => {
  await withDatacenter(1, 33, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    await cluster.run(client.fetch("PUT", "/v1/kv/a", "1"));
    const first = await cluster.run(client.fetch("GET", "/v1/kv/a?raw"));
    const index = first.header("x-consul-index");
    const waiting = client.fetch("GET", `/v1/kv/a?raw&wait=5m&index=${index}`);
    await cluster.advance(1000);
    // Crash every server in turn, to be sure of hitting the one in use.
    for (const server of cluster.servers) {
      await server.crash();
      await cluster.advance(15_000);
      await server.restart();
      // It was removed from the group while down. Wait until it is a voter again before crashing the next one.
      const voters = (): number | undefined =>
        cluster.leader?.server.raft.configuration.servers.filter(({ voter }) => voter).length;
      await cluster.until(() => voters() === 3, "three voters", 60_000);
    }
    const leader = await cluster.untilLeader();
    await cluster.run(leader.fetch("PUT", "/v1/kv/a", "2"));
    assert.equal((await cluster.run(waiting, 40_000)).text, "2");
  });
});

test("a dead agent is failed in gossip and critical in the catalog until it restarts", async () => {
  await withDatacenter(2, 34, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    await client.crash();
    const killedAt = cluster.nowMs;
    const others = cluster.nodes.filter((node) => node !== client);
    await untilHealth(cluster, [...others.map(({ name }) => `${name} passing`), `${client.name} critical`]);
    assert.ok(cluster.nowMs - killedAt < 15_000, `detected after ${cluster.nowMs - killedAt} ms`);
    await cluster.advance(2000);
    for (const list of (await memberLists(cluster)).values()) assert.equal(list, "c4:4,c5:1,s1:1,s2:1,s3:1");
    await client.restart();
    await untilHealth(
      cluster,
      cluster.nodes.map(({ name }) => `${name} passing`),
    );
  });
});

test("leave and force-leave remove a node and its services from the catalog", async () => {
  await withDatacenter(2, 35, async (cluster, [first, second]) => {
    assert.ok(first !== undefined && second !== undefined);
    await cluster.run(first.fetch("PUT", "/v1/agent/service/register", { Name: "web" }));
    first.mayStop = true;
    assert.equal((await cluster.run(first.fetch("PUT", "/v1/agent/leave"))).status, 200);
    // It is already marked as left, so turning the machine off now would not mark it as failed.
    assert.match((await memberLists(cluster)).get(second.name) ?? "", new RegExp(`${first.name}:3`));
    await cluster.run(first.fetch("PUT", "/v1/agent/service/register", { Name: "late" }));
    await cluster.until(() => first.stoppedWith === 0, "it ends by itself");
    await cluster.advance(2000);
    const known = await json(cluster, second, `/v1/catalog/node/${first.name}`);
    assert.equal(known, null, "its last moments do not bring it back into the catalog");
    await first.crash();
    const others = cluster.nodes.filter((node) => node !== first);
    await untilHealth(
      cluster,
      others.map(({ name }) => `${name} passing`),
    );
    assert.deepEqual(await json(cluster, second, "/v1/catalog/service/web"), []);
    await second.crash();
    await untilHealth(cluster, [...cluster.servers.map(({ name }) => `${name} passing`), `${second.name} critical`]);
    const server = cluster.nodes[0] as Node;
    const unknown = await cluster.run(server.fetch("PUT", "/v1/agent/force-leave/nobody"));
    assert.equal(unknown.status, 500);
    assert.match(unknown.text, /No node found with name 'nobody'/);
    const forced = await cluster.run(server.fetch("PUT", `/v1/agent/force-leave/${second.name}`));
    assert.equal(forced.status, 200, forced.text);
    await untilHealth(
      cluster,
      cluster.servers.map(({ name }) => `${name} passing`),
    );
  });
});

test("reaping a failed member removes its node from the catalog", async () => {
  const cluster = await Cluster.startByJoin(3, { seed: 42, reconnectTimeoutMs: 20_000 });
  try {
    const client = await cluster.join("client");
    await cluster.untilLeader();
    const servers = ["s1 passing", "s2 passing", "s3 passing"];
    await untilHealth(cluster, [...servers, "c4 passing"]);
    await client.crash();
    await untilHealth(cluster, [...servers, "c4 critical"]);
    // The member is reaped after 20 s, checked every 15 s. The leader's periodic reconcile would take another minute.
    await untilHealth(cluster, servers, 45_000);
  } finally {
    await cluster.stop();
  }
});

test("client agents find the servers within seconds after a long partition heals", async () => {
  await withDatacenter(2, 41, async (cluster, clients) => {
    cluster.cut(clients);
    await untilHealth(cluster, [
      ...cluster.servers.map(({ name }) => `${name} passing`),
      ...clients.map(({ name }) => `${name} critical`),
    ]);
    await cluster.advance(120_000);
    cluster.heal();
    const healedAt = cluster.nowMs;
    await untilHealth(
      cluster,
      cluster.nodes.map(({ name }) => `${name} passing`),
    );
    assert.ok(cluster.nowMs - healedAt < 15_000, `${cluster.nowMs - healedAt} ms`);
    for (const client of clients) assert.equal((await cluster.run(client.fetch("PUT", "/v1/kv/a", "1"))).text, "true");
  });
});

test("a spoke agent is a full member whose liveness is tracked even after its hub dies", async () => {
  await withDatacenter(1, 40, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    const spoke = await cluster.join("spoke");
    const all = (): string[] => cluster.nodes.map(({ name }) => `${name} passing`);
    await untilHealth(cluster, all());
    await cluster.until(
      () => cluster.nodes.every(({ running }) => running?.agent.members(false).length === 5),
      "gossip has spread",
    );
    for (const list of (await memberLists(cluster)).values()) assert.equal(list, "c4:1,c5:1,s1:1,s2:1,s3:1");
    assert.equal((await cluster.run(spoke.fetch("PUT", "/v1/kv/a", "1"))).text, "true");
    assert.equal((await cluster.run(spoke.fetch("GET", "/v1/kv/a?raw"))).text, "1");
    const node = (await json(cluster, client, `/v1/catalog/node/${spoke.name}`)) as { Node: { Address: string } };
    assert.equal(node.Node.Address, spoke.host);
    const fired = await cluster.run(client.fetch("PUT", "/v1/event/fire/deploy", "v1"));
    await cluster.advance(5000);
    const events = (await json(cluster, spoke, "/v1/event/list")) as { ID: string }[];
    assert.deepEqual(
      events.map(({ ID }) => ID),
      [fired.json().ID],
    );
    // Crash every server in turn, to be sure of hitting its hub.
    for (const server of cluster.servers) {
      await server.crash();
      await cluster.advance(20_000);
      const lists = await memberLists(cluster);
      assert.match(lists.get(client.name) as string, new RegExp(`${spoke.name}:1`), `while ${server.name} is down`);
      await server.restart();
      await untilHealth(cluster, all());
    }
    await spoke.crash();
    await untilHealth(cluster, [...all().filter((row) => !row.startsWith(spoke.name)), `${spoke.name} critical`]);
  });
});

test("a user event fired at one agent is listed exactly once on every agent", async () => {
  await withDatacenter(1, 36, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    const fired = await cluster.run(client.fetch("PUT", "/v1/event/fire/deploy", "v1"));
    const { ID } = fired.json();
    await cluster.advance(5000);
    for (const node of cluster.nodes) {
      const events = (await json(cluster, node, "/v1/event/list?name=deploy")) as { ID: string; Payload: string }[];
      assert.deepEqual(
        events.map((event) => [event.ID, event.Payload]),
        [[ID, "djE="]],
        node.name,
      );
    }
  });
});

test("a restarting agent receives a service-filtered event that arrives before its services have loaded", async () => {
  const cluster = await Cluster.start(1, { seed: 45, config: { dataDir: "/data" } });
  try {
    const client = await cluster.join("client");
    await cluster.until(() => client.running?.agent.members(false).length === 2, "the client is there");
    await cluster.run(client.fetch("PUT", "/v1/agent/service/register", '{"Name":"web"}'));
    await cluster.advance(2000);
    await client.crash();
    const [server] = cluster.servers as [Node];
    await cluster.run(server.fetch("PUT", "/v1/event/fire/deploy?service=web", "v2"));
    const { blobs } = client;
    const list = blobs.list.bind(blobs);
    blobs.list = async (prefix) => {
      await new Promise<void>((resolve) => cluster.at(cluster.nowMs + 100, resolve));
      return list(prefix);
    };
    await cluster.run(client.restart());
    await cluster.advance(1000);
    const events = (await json(cluster, client, "/v1/event/list")) as { Name: string }[];
    assert.deepEqual(
      events.map(({ Name }) => Name),
      ["deploy"],
    );
  } finally {
    await cluster.stop();
  }
});

test("a client agent saves and restores snapshots", async () => {
  await withDatacenter(1, 37, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    await cluster.run(client.fetch("PUT", "/v1/kv/a", "saved"));
    const saved = await cluster.run(client.fetch("GET", "/v1/snapshot"));
    assert.equal(saved.status, 200, saved.text.slice(0, 200));
    await cluster.run(client.fetch("PUT", "/v1/kv/a", "later"));
    const restored = await cluster.run(client.fetch("PUT", "/v1/snapshot", saved.bytes));
    assert.equal(restored.status, 200, restored.text);
    assert.equal((await cluster.run(client.fetch("GET", "/v1/kv/a?raw"))).text, "saved");
  });
});

test("an abandoned snapshot download spokes nothing on the server", async () => {
  await withDatacenter(1, 44, async (cluster, [client]) => {
    assert.ok(client?.running);
    // Enough data for several chunks, even when it is compressed.
    for (let at = 0; at < 9; at += 1)
      await cluster.run(client.fetch("PUT", `/v1/kv/${at}`, randomBytes(375_000).toString("base64")));
    /** The number of open snapshot readers. */
    let open = 0;
    let isFaulty = false;
    for (const { server } of cluster.servers) {
      const snapshot = server.snapshot.bind(server);
      server.snapshot = () => {
        const { point, chunks } = snapshot();
        // The snapshot is encoded twice: once to measure it, and once to send it.
        let readings = 0;
        return { point, chunks: () => read(chunks(), (readings += 1) > 1) };
      };
    }
    async function* read(bytes: AsyncIterable<Uint8Array>, isPulled: boolean): AsyncGenerator<Uint8Array> {
      open += 1;
      try {
        if (isFaulty && isPulled) throw new OperationalError("storage-failed", "EIO");
        yield* bytes;
      } finally {
        open -= 1;
      }
    }
    const { route } = client.running.agent;
    const save = async () => route.act(newRequest(snapshotSave, { stale: false }, askedBy("")));

    const givenUp = (await cluster.run(save())).tar();
    await cluster.run(givenUp.next());
    assert.equal(open, 1);
    await givenUp.return(undefined);
    await cluster.advance(61_000);
    assert.equal(open, 0, "given up by the client");

    isFaulty = true;
    const failed = (await cluster.run(save())).tar();
    await assert.rejects(cluster.run(failed.next()), /EIO/);
    assert.equal(open, 0, "failed at the server");
  });
});

test("a client agent reports that no server is reachable, and recovers when a server returns", async () => {
  await withDatacenter(1, 38, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    for (const server of cluster.servers) await server.crash();
    await cluster.advance(30_000);
    const refused = await cluster.run(client.fetch("GET", "/v1/kv/a"));
    assert.equal(refused.status, 500);
    assert.match(refused.text, /No known Consul servers|connection refused/);
    for (const server of cluster.servers) await server.restart();
    await cluster.untilLeader();
    await cluster.advance(40_000);
    assert.equal((await cluster.run(client.fetch("PUT", "/v1/kv/a", "1"))).text, "true");
  });
});

test("agents that probe each other store distinct coordinates in the catalog", async () => {
  await withDatacenter(1, 39, async (cluster, [client]) => {
    assert.ok(client !== undefined);
    await cluster.advance(60_000);
    const rows = (await json(cluster, client, "/v1/coordinate/nodes")) as { Node: string; Coord: { Vec: number[] } }[];
    assert.deepEqual(rows.map(({ Node: name }) => name).sort(), ["c4", "s1", "s2", "s3"]);
    for (const { Node: name, Coord } of rows)
      assert.ok(
        Coord.Vec.some((part) => part !== 0),
        `${name} is at the origin`,
      );
  });
});
