// Datacenters that are reachable only through a gateway address, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { cipher } from "../../../runtimes/node/cipher.ts";
import type { Coordinate } from "../../../src/types/records.ts";
import { distance } from "../../../src/util/vivaldi.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import type { TestReply } from "../../support/agent.ts";

const TOKEN = "a-token-of-the-gateway";
const EDGE = "https://edge.example";

interface Setting {
  name?: string;
  token?: string;
  sleeps?: boolean;
  /** The `encrypt` keys of dc1 and edge. */
  keys?: readonly [string, string];
}

/** Starts dc1 with two servers and "edge" with one. dc1 knows edge's gateway address, and they do not gossip. */
async function withEdge(
  setting: Setting,
  body: (cluster: Cluster, first: Node, edge: Node) => Promise<void>,
): Promise<void> {
  const { name = "edge", token = TOKEN, sleeps = false } = setting;
  const cluster = new Cluster({
    seed: 31,
    cipherOf: () => cipher,
    configOf: (node) =>
      node.datacenter === "edge"
        ? { gossipWan: null, gatewayToken: TOKEN, encrypt: setting.keys?.[1] ?? "" }
        : {
            gossipWan: null,
            remoteDatacenters: [{ name, address: EDGE, token, sleeps }],
            encrypt: setting.keys?.[0] ?? "",
          },
  });
  await cluster.start("dc1", 2);
  await cluster.start("edge", 1);
  const [edge] = cluster.serversOf("edge") as [Node];
  cluster.gateways.set(EDGE, edge);
  await cluster.untilLeaders();
  try {
    await body(cluster, cluster.serversOf("dc1")[0] as Node, edge);
  } finally {
    await cluster.stop();
  }
}

const ask = (cluster: Cluster, node: Node, method: string, path: string, body?: string): Promise<TestReply> =>
  cluster.run(node.fetch(method, path, body));

const warnings = (node: Node): string =>
  node.logs
    .map(({ message, fields }) => `${message} ${String(fields?.["reason"])} ${String(fields?.["error"])}`)
    .join("\n");

test("servers and client agents can read, write and run blocking queries through a gateway", async () => {
  await withEdge({}, async (cluster, first, edge) => {
    const client = await cluster.join("client", "dc1");
    for (const node of [first, client]) {
      assert.equal((await ask(cluster, node, "PUT", `/v1/kv/${node.name}?dc=edge`, "x")).text, "true");
      assert.equal((await ask(cluster, node, "GET", `/v1/kv/${node.name}?dc=edge&raw`)).text, "x");
      assert.deepEqual((await ask(cluster, node, "GET", "/v1/catalog/datacenters")).json(), ["dc1", "edge"]);
      assert.match((await ask(cluster, node, "GET", "/v1/status/leader?dc=edge")).text, /10\.0\.1\.3:8300/);
      const usage = async (query: string): Promise<[string, number][]> => {
        const { Usage } = (await ask(cluster, node, "GET", `/v1/operator/usage?${query}`)).json();
        return Object.entries<{ Nodes: number }>(Usage).map(([name, { Nodes }]) => [name, Nodes]);
      };
      const [[, nodes = 0] = []] = await usage("");
      assert.deepEqual(await usage("dc=edge"), [["edge", 1]]);
      assert.deepEqual(await usage("global"), [
        ["dc1", nodes],
        ["edge", 1],
      ]);
    }
    const index = (await ask(cluster, first, "GET", "/v1/kv/s1?dc=edge")).header("x-consul-index") as string;
    const waiting = first.fetch("GET", `/v1/kv/s1?dc=edge&raw&index=${index}`);
    await cluster.advance(2000);
    await ask(cluster, edge, "PUT", "/v1/kv/s1", "changed");
    assert.equal((await cluster.run(waiting)).text, "changed");
    const saved = await cluster.run(client.fetch("GET", "/v1/snapshot?dc=edge"));
    assert.equal(saved.status, 200, saved.text);
    assert.equal((await cluster.run(client.fetch("PUT", "/v1/snapshot?dc=edge", saved.bytes))).status, 200);
    assert.equal((await ask(cluster, client, "PUT", "/v1/event/fire/e?dc=edge", "p")).status, 200);
    await cluster.until(() => edge.running?.agent.events.list("e").length === 1, "edge has the event");
    // edge knows dc1 only if its own configuration lists it.
    assert.equal((await ask(cluster, edge, "GET", "/v1/kv/a?dc=dc1")).text, "No path to datacenter");
  });
});

test("gateway calls with a missing or wrong token are refused on both sides, and change nothing", async () => {
  for (const token of ["", "another-token-altogether"])
    await withEdge({ token }, async (cluster, first, edge) => {
      await cluster.advance(3000);
      const put = await ask(cluster, first, "PUT", "/v1/kv/a?dc=edge", "x");
      assert.equal(put.status, 500);
      assert.match(put.text, /^Remote DC has no server currently reachable: datacenter 'edge' from datacenter 'dc1'/);
      assert.match(put.text, /answered 401: its gateway_token must match the token in this agent's remote_datacenters/);
      assert.equal((await ask(cluster, edge, "GET", "/v1/kv/a")).status, 404);
      assert.match(warnings(edge), token === "" ? /without a token/ : /a token that does not match gateway_token/);
      assert.match(warnings(first), /remote datacenter cannot be reached.*401/);
    });
});

test("a gateway that reports the wrong datacenter name is refused, and the error gives both names", async () => {
  await withEdge({ name: "egde" }, async (cluster, first, edge) => {
    await cluster.advance(3000);
    const read = await ask(cluster, first, "PUT", "/v1/kv/a?dc=egde", "x");
    assert.equal(read.status, 500);
    assert.match(read.text, /datacenter 'edge', not 'egde'/);
    assert.match(warnings(first), /remote datacenter cannot be reached.*'edge', not 'egde'/);
    assert.equal((await ask(cluster, edge, "GET", "/v1/kv/a")).status, 404);
  });
});

test("requests to an unreachable gateway fail fast, and succeed after the gateway recovers", async () => {
  await withEdge({}, async (cluster, first, edge) => {
    await cluster.advance(5000);
    cluster.cutLink("dc1", "edge");
    const lost = await ask(cluster, first, "GET", "/v1/kv/a?dc=edge");
    assert.match(lost.text, /gateway\.edge at https:\/\/edge\.example: no answer in time/);
    const from = cluster.nowMs;
    await ask(cluster, first, "GET", "/v1/kv/a?dc=edge");
    assert.ok(cluster.nowMs - from < 20);
    const write = await ask(cluster, first, "PUT", "/v1/kv/a?dc=edge", "x");
    assert.match(write.text, /Nothing was done there/);
    await cluster.advance(2 * 60_000);
    const calls = cluster.calls;
    cluster.heal();
    await cluster.until(
      () => /remote datacenter is reachable[^]*cannot be reached[^]*is reachable/.test(warnings(first)),
      "it is back",
      90_000,
    );
    assert.ok(cluster.calls > calls);
    assert.equal((await ask(cluster, first, "PUT", "/v1/kv/a?dc=edge", "x")).text, "true");
    await edge.crash();
    assert.match((await ask(cluster, first, "GET", "/v1/kv/a?dc=edge")).text, /ECONNREFUSED/);
  });
});

test("a gateway answers only cross-datacenter calls", async () => {
  await withEdge({}, async (_cluster, _first, edge) => {
    const { gateway } = edge.running as NonNullable<Node["running"]>;
    for (const path of ["/raft/1/message", "/rpc/1/hello", "/gossip/1/lan"])
      assert.equal(gateway.refusal(path, `Bearer ${TOKEN}`, "10.0.0.1"), 404);
    assert.equal(gateway.refusal("/rpc/1/forward", `Bearer ${TOKEN}`, "10.0.0.1"), null);
    assert.equal(gateway.refusal("/rpc/1/forward", `Bearer ${TOKEN}x`, "10.0.0.1"), 401);
    assert.equal(gateway.refusal("/rpc/1/forward", `Bearer ${TOKEN.slice(1)}`, "10.0.0.1"), 401);
  });
});

test("a datacenter that sleeps behind a gateway is polled every five minutes, and called on demand", async () => {
  await withEdge({ sleeps: true }, async (cluster, first, edge) => {
    await cluster.advance(10_000);
    let asked = 0;
    const { gateway } = edge.running as NonNullable<Node["running"]>;
    const handle = gateway.handle.bind(gateway);
    gateway.handle = (...given) => {
      asked += 1;
      return handle(...given);
    };
    await cluster.advance(4 * 60_000);
    assert.equal(asked, 0);
    await cluster.advance(2 * 60_000);
    assert.ok(asked > 0 && asked <= 4, `${asked} calls`);
    assert.equal((await ask(cluster, first, "PUT", "/v1/kv/a?dc=edge", "x")).text, "true");
    cluster.cutLink("dc1", "edge");
    assert.match((await ask(cluster, first, "GET", "/v1/kv/a?dc=edge")).text, /gateway\.edge at .*: no answer in time/);
    cluster.heal();
    await cluster.advance(60_000);
    assert.equal((await ask(cluster, first, "GET", "/v1/kv/a?dc=edge&raw")).text, "x");
  });
});

const KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const OTHER_KEY = "ICEiIyQlJicoKSorLC0uLw==";

test("gateway calls work when the two datacenters have different gossip keys, or one has no key", async () => {
  for (const keys of [
    [KEY, KEY],
    [KEY, OTHER_KEY],
    [KEY, ""],
    ["", KEY],
  ] as const)
    await withEdge({ keys }, async (cluster, first, edge) => {
      const client = await cluster.join("client", "dc1");
      for (const node of [first, client]) {
        assert.equal((await ask(cluster, node, "PUT", `/v1/kv/${node.name}?dc=edge`, "x")).text, "true");
        assert.equal((await ask(cluster, node, "GET", `/v1/kv/${node.name}?dc=edge&raw`)).text, "x");
      }
      const [own, there] = keys;
      if (own === "") return;
      const rows = (await ask(cluster, client, "GET", "/v1/operator/keyring")).json() as {
        Datacenter: string;
        Keys: Record<string, number>;
        NumNodes: number;
        Messages?: Record<string, string>;
        Error?: string;
      }[];
      assert.deepEqual(
        rows.map(({ Datacenter, Keys, NumNodes, Error }) => [Datacenter, Object.entries(Keys).join(), NumNodes, Error]),
        [
          ["dc1", `${own},3`, 3, undefined],
          ["edge", there === "" ? "" : `${there},1`, there === "" ? 0 : 1, undefined],
        ],
      );
      if (there === "") assert.match(rows[1]?.Messages?.["edge"] ?? "", /have no `encrypt` key/);
      const fresh = JSON.stringify({ Key: "MDEyMzQ1Njc4OTo7PD0+Pw==" });
      const install = await ask(cluster, client, "POST", "/v1/operator/keyring", fresh);
      assert.equal(install.status, 200, install.text);
      assert.equal(edge.running?.agent.encryption.keys.length, there === "" ? 0 : 2);
    });
});

test("a datacenter behind a gateway is listed in the coordinates and sorted by its measured distance", async () => {
  const far = { name: "edge", address: EDGE, token: TOKEN };
  const cluster = new Cluster({
    seed: 32,
    configOf: ({ datacenter }) =>
      datacenter === "edge"
        ? { gossipWan: null, gatewayToken: TOKEN }
        : datacenter === "dc1"
          ? { remoteDatacenters: [far] }
          : {},
  });
  cluster.linkMs.set("dc1 edge", [20, 20]);
  cluster.linkMs.set("dc1 dc2", [50, 50]);
  await cluster.start("dc1", 1);
  await cluster.start("edge", 1);
  await cluster.start("dc2", 1);
  cluster.gateways.set(EDGE, cluster.serversOf("edge")[0] as Node);
  await cluster.untilLeaders();
  try {
    const [first] = cluster.serversOf("dc1") as [Node];
    await ask(cluster, first, "PUT", "/v1/agent/join/10.0.2.3:8302?wan=1");
    await cluster.advance(60_000);
    const rows = (await ask(cluster, first, "GET", "/v1/coordinate/datacenters")).json() as {
      Datacenter: string;
      AreaID: string;
      Coordinates: { Node: string; Coord: Coordinate }[];
    }[];
    const coordinate = (name: string): Coordinate | undefined =>
      rows.find(({ Datacenter }) => Datacenter === name)?.Coordinates[0]?.Coord;
    const own = coordinate("dc1");
    const edge = coordinate("edge");
    assert.ok(own !== undefined && edge !== undefined, JSON.stringify(rows));
    assert.ok(Math.abs(distance(own, edge) - 0.04) < 0.002, String(distance(own, edge)));
    assert.equal(rows.find(({ Datacenter }) => Datacenter === "edge")?.Coordinates[0]?.Node, "gateway");
    assert.deepEqual((await ask(cluster, first, "GET", "/v1/catalog/datacenters")).json(), ["dc1", "edge", "dc2"]);
  } finally {
    await cluster.stop();
  }
});
