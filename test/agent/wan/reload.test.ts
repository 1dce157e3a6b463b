// Reloading the settings for gateway datacenters and key replication, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentConfig, RemoteDatacenter } from "../../../src/config/config-types.ts";
import type { KVRuleInput, Node as Registered } from "../../../src/types/records.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import type { TestReply } from "../../support/agent.ts";

const TOKEN = "a-token-of-the-gateway";
const remote = (name: string, address = `https://${name}.example`, token = TOKEN): RemoteDatacenter => ({
  name,
  address,
  token,
});

const ask = (cluster: Cluster, node: Node, method: string, path: string, body?: string): Promise<TestReply> =>
  cluster.run(node.fetch(method, path, body));

function reload(node: Node, change: Partial<AgentConfig>): void {
  const { agent } = node.running as NonNullable<Node["running"]>;
  agent.reload({ ...agent.config, ...change });
}

const times = (node: Node, text: string): number => node.logs.filter(({ message }) => message === text).length;

/** dc1 with no remote datacenters configured, and two datacenters behind gateways. */
async function withGateways(body: (cluster: Cluster, first: Node, client: Node) => Promise<void>): Promise<void> {
  const cluster = new Cluster({
    seed: 61,
    configOf: ({ datacenter }) => ({ gossipWan: null, gatewayToken: datacenter === "dc1" ? "" : TOKEN }),
  });
  for (const name of ["dc1", "east", "west"]) await cluster.start(name, 1);
  for (const name of ["east", "west"])
    cluster.gateways.set(`https://${name}.example`, cluster.serversOf(name)[0] as Node);
  const client = await cluster.join("client", "dc1");
  await cluster.untilLeaders();
  try {
    await body(cluster, cluster.serversOf("dc1")[0] as Node, client);
  } finally {
    await cluster.stop();
  }
}

test("a reload adds, changes and removes remote_datacenters entries without disturbing other entries", async () => {
  await withGateways(async (cluster, first, client) => {
    // Sort, because their order by distance is random here.
    const names = async (): Promise<unknown> =>
      ((await ask(cluster, client, "GET", "/v1/catalog/datacenters")).json() as string[]).sort();
    assert.equal((await ask(cluster, client, "GET", "/v1/kv/a?dc=east")).text, "No path to datacenter");
    reload(first, { remoteDatacenters: [remote("east")] });
    assert.equal((await ask(cluster, client, "PUT", "/v1/kv/a?dc=east", "x")).text, "true");
    assert.deepEqual(await names(), ["dc1", "east"]);
    await cluster.advance(2000);
    assert.equal(times(first, "remote datacenter is reachable"), 1);

    // Add one datacenter while a blocking query to the other is in flight.
    const index = (await ask(cluster, client, "GET", "/v1/kv/a?dc=east")).header("x-consul-index") as string;
    const waiting = client.fetch("GET", `/v1/kv/a?dc=east&raw&index=${index}`);
    await cluster.advance(1000);
    reload(first, { remoteDatacenters: [remote("west"), remote("east")] });
    await cluster.advance(1000);
    assert.equal(times(first, "remote datacenter is reachable"), 2, "only the new one was pinged anew");
    assert.deepEqual(await names(), ["dc1", "east", "west"]);
    assert.equal((await ask(cluster, client, "PUT", "/v1/kv/a?dc=east", "y")).text, "true");
    assert.equal((await cluster.run(waiting)).text, "y");

    // A changed token takes effect immediately.
    reload(first, { remoteDatacenters: [remote("west"), remote("east", undefined, "another-token-altogether")] });
    await cluster.advance(100);
    assert.match((await ask(cluster, client, "GET", "/v1/kv/a?dc=east")).text, /it answered 401/);
    assert.equal((await ask(cluster, client, "PUT", "/v1/kv/a?dc=west", "z")).text, "true");
    // Reload the remote side with the same token.
    reload(cluster.serversOf("east")[0] as Node, { gatewayToken: "another-token-altogether" });
    await cluster.advance(5000);
    assert.equal((await ask(cluster, client, "GET", "/v1/kv/a?dc=east&raw")).text, "y");

    // Change the address.
    cluster.gateways.set("https://elsewhere.example", cluster.serversOf("west")[0] as Node);
    reload(first, { remoteDatacenters: [remote("west", "https://elsewhere.example")] });
    cluster.gateways.delete("https://west.example");
    assert.equal((await ask(cluster, client, "GET", "/v1/kv/a?dc=west&raw")).text, "z");
    assert.equal((await ask(cluster, client, "GET", "/v1/kv/a?dc=east")).text, "No path to datacenter");
    assert.deepEqual(await names(), ["dc1", "west"]);
    assert.equal(times(first, "remote datacenter is no longer configured"), 1);
    const reached = times(first, "remote datacenter is reachable");
    await cluster.advance(120_000);
    assert.equal(times(first, "remote datacenter is reachable"), reached);
  });
});

test("after a reload, the log names only the settings that need a restart", async () => {
  await withGateways(async (_cluster, first) => {
    const { settings } = (first.running as NonNullable<Node["running"]>).agent.config;
    const warnings = (): string[] => first.logs.flatMap(({ level, message }) => (level === "warn" ? [message] : []));
    const before = warnings().length;
    reload(first, { settings: new Map([...settings, ["kv_replication", []], ["remote_datacenters", []]]) });
    assert.equal(warnings().length, before);
    reload(first, { settings: new Map([...settings, ["node_name", "other"]]) });
    assert.deepEqual(warnings().slice(before), [
      "these configuration keys changed, which takes effect only after a restart: node_name",
    ]);
  });
});

test("a reload changes the node's metadata in the catalog, but its name and address need a restart", async () => {
  await withGateways(async (cluster, _first, client) => {
    const { nodeName, advertiseAddress } = (client.running as NonNullable<Node["running"]>).agent.config;
    reload(client, { nodeName: "other", advertiseAddress: "10.9.9.9", nodeMeta: { rack: "2" } });
    await cluster.advance(5000);
    const nodes = (await ask(cluster, client, "GET", "/v1/catalog/nodes?node-meta=rack:2")).json() as Registered[];
    assert.deepEqual(
      nodes.map(({ Node: name, Address }) => [name, Address]),
      [[nodeName, advertiseAddress]],
    );
  });
});

const copy = (Prefix: string, ToPrefix = Prefix): KVRuleInput => ({ From: "dc1", Prefix, ToPrefix, Mode: "one-way" });

test("a reload adds, changes and removes kv_replication rules without interrupting unchanged rules", async () => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 3, { seed: 62 });
  try {
    const [source] = cluster.serversOf("dc1") as [Node];
    const servers = cluster.serversOf("dc2");
    const setRules = (kvReplication: KVRuleInput[]): void => {
      for (const node of servers) if (node.running !== null) reload(node, { kvReplication });
    };
    const value = (key: string): string | undefined => {
      const { value: pair } = cluster.leaderOf("dc2")?.server.state.kvGet(key) ?? { value: null };
      return pair === null ? undefined : new TextDecoder().decode(pair.Value ?? undefined);
    };
    const has = (key: string, wanted: string | undefined): Promise<void> =>
      cluster.until(() => value(key) === wanted, `${key} is ${wanted}`);
    await ask(cluster, source, "PUT", "/v1/kv/one/a", "1");
    await ask(cluster, source, "PUT", "/v1/kv/two/a", "2");
    await cluster.advance(2000);
    assert.equal(value("one/a"), undefined);
    setRules([copy("one/")]);
    await has("one/a", "1");
    const written = (): number | undefined =>
      [...(cluster.leaderOf("dc2")?.server.federation.links ?? [])].find(({ name }) => name.prefix === "one/")?.status
        .batches;
    const batches = written();
    // Add a second rule, remove it and add it again. The last reload wins.
    setRules([copy("two/", "copy/"), copy("one/")]);
    setRules([copy("one/")]);
    setRules([copy("two/", "copy/"), copy("one/")]);
    await has("copy/a", "2");
    assert.equal(written(), batches, "the first one was not begun anew");
    const refused = await ask(cluster, servers[0] as Node, "PUT", "/v1/kv/copy/b", "x");
    assert.equal(refused.status, 403);
    // A new leader uses the reloaded rules.
    const before = cluster.leaderOf("dc2") as Node;
    await before.crash();
    await cluster.until(() => cluster.leaderOf("dc2") !== null && cluster.leaderOf("dc2") !== before, "a new leader");
    await ask(cluster, source, "PUT", "/v1/kv/two/a", "3");
    await has("copy/a", "3");
    // After the rule is removed, the keys remain and can be written locally.
    setRules([copy("one/")]);
    const up = servers.find(({ running }) => running !== null) as Node;
    await cluster.until(() => cluster.leaderOf("dc2")?.server.federation.status.links.length === 2, "one link less");
    assert.equal((await ask(cluster, up, "PUT", "/v1/kv/copy/a", "own")).text, "true");
    await ask(cluster, source, "PUT", "/v1/kv/two/a", "4");
    await ask(cluster, source, "PUT", "/v1/kv/one/a", "5");
    await has("one/a", "5");
    assert.equal(value("copy/a"), "own");
  } finally {
    await cluster.stop();
  }
});
