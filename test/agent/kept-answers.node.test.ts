// A client agent's cached answers when all its servers are down, on virtual time:
// https://developer.hashicorp.com/consul/api-docs/features/caching.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, queryPacket } from "../dns/ask.ts";
import { Cluster, type Node } from "../server/cluster.ts";
import { testConfig } from "../support/agent.ts";

const QUERY = { Name: "q", Service: { Service: "web" } };
const PATHS = [
  "/v1/health/service/web",
  "/v1/health/service/web?passing",
  "/v1/health/connect/web",
  "/v1/health/node/n",
  "/v1/health/checks/web",
  "/v1/health/state/any",
  "/v1/catalog/services",
  "/v1/catalog/nodes",
  "/v1/catalog/service/web",
  "/v1/catalog/connect/web",
  "/v1/catalog/node/n",
  "/v1/catalog/node-services/n",
  "/v1/catalog/datacenters",
  "/v1/query/q/execute",
];
const cached = (path: string): string => `${path}${path.includes("?") ? "&" : "?"}cached`;

/** A datacenter with one service instance and one client agent. */
async function withClient(
  seed: number,
  dns: Partial<ReturnType<typeof testConfig>["dns"]>,
  body: (cluster: Cluster, client: Node) => Promise<void>,
): Promise<void> {
  const cluster = await Cluster.start(1, { seed, config: { dns: { ...testConfig({}).dns, ...dns } } });
  try {
    const client = await cluster.join("client");
    await cluster.untilLeader();
    await cluster.advance(5000);
    const node = { Node: "n", Address: "10.0.0.1" };
    await register(cluster, client, { ...node, Service: { Service: "web", Port: 80 } });
    assert.equal((await cluster.run(client.fetch("POST", "/v1/query", QUERY))).status, 200);
    await body(cluster, client);
  } finally {
    await cluster.stop();
  }
}

async function register(cluster: Cluster, node: Node, body: object): Promise<void> {
  assert.equal((await cluster.run(node.fetch("PUT", "/v1/catalog/register", body))).text, "true");
}

async function crashServers(cluster: Cluster): Promise<void> {
  for (const server of cluster.servers) await server.crash();
}

test("agent cache: with all servers down, ?cached returns the last answer and its age", async () => {
  await withClient(51, {}, async (cluster, client) => {
    const ask = (path: string, headers?: Record<string, string>) =>
      cluster.run(client.fetch("GET", path, undefined, headers));
    const before = new Map<string, string>();
    for (const path of PATHS) {
      const reply = await ask(cached(path));
      assert.equal(reply.status, 200, path);
      // The two node routes share one cache entry.
      if (!path.includes("node-services")) assert.equal(reply.header("x-cache"), "MISS", path);
      before.set(path, reply.text);
    }
    for (const path of PATHS) {
      const reply = await ask(cached(path));
      assert.deepEqual([reply.header("x-cache"), reply.text], ["HIT", before.get(path)], path);
      assert.equal(reply.header("age"), "0", path);
    }
    await crashServers(cluster);
    await cluster.advance(60_000);
    for (const path of PATHS) {
      const startedMs = cluster.nowMs;
      const reply = await ask(cached(path));
      assert.deepEqual([reply.status, reply.header("x-cache"), reply.text], [200, "HIT", before.get(path)], path);
      assert.ok(Math.abs(Number(reply.header("age")) - 60) <= 2, `${path}: ${reply.header("age")}`);
      assert.ok(cluster.nowMs - startedMs < 10, `${path}: answered at once`);
    }
    // Without `?cached`, no cached answer is used.
    assert.equal((await ask("/v1/health/service/web")).status, 500);
    assert.equal((await ask("/v1/health/service/other?cached")).status, 500);
    // For answers without background refresh, the client sets the maximum age.
    const execute = cached("/v1/query/q/execute");
    for (const [control, status] of [
      ["max-age=30", 500],
      ["max-age=3600", 200],
      ["must-revalidate", 500],
      ["max-age=30, stale-if-error=3600", 200],
      ["max-age=30 stale-if-error=3600", 200],
      ["max-age=0, stale-if-error=40", 500],
    ] as const)
      assert.equal((await ask(execute, { "Cache-Control": control })).status, status, control);
  });
});

test("agent cache: cached answers update and wake blocking queries, before and after an outage", async () => {
  await withClient(52, {}, async (cluster, client) => {
    const ports = async (path = "/v1/health/service/web?cached"): Promise<[string, number[]]> => {
      const reply = await cluster.run(client.fetch("GET", path));
      const found = (reply.json() as { Service: { Port: number } }[]).map(({ Service }) => Service.Port);
      return [reply.header("x-consul-index") ?? "", found];
    };
    const web = (Port: number): object => ({ Node: "n", Address: "10.0.0.1", Service: { Service: "web", Port } });
    const [index] = await ports();
    const waiting = client.fetch("GET", `/v1/health/service/web?cached&index=${index}&wait=60s`);
    await register(cluster, client, web(81));
    const woken = await cluster.run(waiting);
    assert.equal((woken.json() as { Service: { Port: number } }[])[0]?.Service.Port, 81);
    assert.deepEqual((await ports())[1], [81]);
    const [server] = cluster.servers;
    assert.ok(server !== undefined);
    await server.crash();
    await cluster.advance(30_000);
    assert.deepEqual((await ports())[1], [81]);
    await server.restart();
    await cluster.untilLeader();
    await cluster.advance(10_000);
    await register(cluster, server, web(82));
    await cluster.advance(1000);
    const reply = await cluster.run(client.fetch("GET", "/v1/health/service/web?cached"));
    assert.deepEqual([reply.header("x-cache"), reply.header("age")], ["HIT", "0"]);
    assert.deepEqual((await ports())[1], [82]);
  });
});

test("agent cache: DNS answers during a server outage only if dns_config.use_cache is set", async () => {
  for (const [dns, rcode] of [
    [{ useCache: true }, "NOERROR"],
    [{ useCache: true, cacheMaxAgeMs: 1000 }, "NOERROR"],
    [{ useCache: false }, "SERVFAIL"],
  ] as const)
    await withClient(53, dns, async (cluster, client) => {
      const names = ["web.service.consul", "n.node.consul", "q.query.consul"];
      const ask = async (name: string): Promise<string> => {
        const packet = await cluster.run(
          Promise.resolve(client.running?.dns(queryPacket("A", name), "udp", "10.0.0.9")),
        );
        const { rcode: code, answers } = decode(packet as Uint8Array);
        return `${code} ${answers?.length}`;
      };
      for (const name of names) assert.equal(await ask(name), "NOERROR 1", name);
      await crashServers(cluster);
      await cluster.advance(60_000);
      for (const name of names) assert.equal(await ask(name), `${rcode} ${rcode === "NOERROR" ? 1 : 0}`, name);
    });
});

test("agent cache: answers keep updating when one of several servers dies", async () => {
  const cluster = await Cluster.start(3, { seed: 55 });
  try {
    await cluster.untilLeader();
    const client = await cluster.join("client");
    await cluster.advance(5000);
    const instances = async (): Promise<number> => {
      const reply = await cluster.run(client.fetch("GET", "/v1/catalog/service/web?cached"));
      assert.equal(reply.status, 200, reply.text);
      return reply.json().length;
    };
    assert.equal(await instances(), 0);
    for (const [at, server] of cluster.servers.entries()) {
      await server.crash();
      await cluster.untilLeader();
      await register(cluster, client, { Node: `n${at}`, Address: "10.0.0.1", Service: { Service: "web" } });
      const untilMs = cluster.nowMs + 2000;
      while ((await instances()) <= at && cluster.nowMs < untilMs) await cluster.advance(100);
      assert.equal(await instances(), at + 1);
      await server.restart();
      await cluster.advance(5000);
    }
  } finally {
    await cluster.stop();
  }
});

test("agent cache: a server without a leader answers from its store, and reports the answer's age", async () => {
  const cluster = await Cluster.startByJoin(3, { seed: 54 });
  try {
    await cluster.untilLeader();
    const [first, ...others] = cluster.servers;
    assert.ok(first !== undefined);
    await register(cluster, first, { Node: "n", Address: "10.0.0.1", Service: { Service: "web" } });
    await cluster.until(() => first.server.state.node("n").value !== null, "it has applied the write");
    for (const other of others) await other.crash();
    await cluster.advance(60_000);
    const startedMs = cluster.nowMs;
    const reply = await cluster.run(first.fetch("GET", "/v1/catalog/service/web?cached"));
    assert.deepEqual([reply.status, reply.json().length, reply.header("x-cache")], [200, 1, "HIT"]);
    assert.ok(cluster.nowMs - startedMs < 10, "at once");
    assert.ok(Number(reply.header("age")) >= 55, `${reply.header("age")}`);
  } finally {
    await cluster.stop();
  }
});
