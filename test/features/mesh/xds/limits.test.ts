// What streams can make an agent keep, ask and log.
import assert from "node:assert/strict";
import { test } from "node:test";
import { XdsFeed } from "../../../../src/features/mesh/xds/feed/feed.ts";
import { KEPT_MS } from "../../../../src/features/mesh/xds/feed/kept-clients.ts";
import { REFUSED_MAX } from "../../../../src/features/mesh/xds/name-filter.ts";
import type { HostFacts } from "../../../../src/platform.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { manage, newToken, ROOT, withServer } from "../../../agent/acl/fixture.ts";
import type { TestAgent, TestAgentOptions } from "../../../support/agent.ts";
import { eventually } from "../../../support/eventually.ts";
import { encodeRequest, FakeClient } from "./fake-client.ts";

const MIB = 2 ** 20;
const READS_API = 'service "api" { policy = "read" } node_prefix "" { policy = "read" }';
const names = (count: number, prefix = "", length = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}n${at}`.padEnd(length, "x"));
const until = (server: TestAgent, holds: () => unknown) =>
  eventually(String(holds), () => server.settle().then(() => Boolean(holds())));
const linesOf = ({ platform }: TestAgent) => platform.logs.filter(({ module }) => module === "agent.xds");

interface Scene {
  server: TestAgent;
  feed: XdsFeed;
  /** The arguments of each read. */
  reads: string[];
  /** Reads of these endpoints fail. */
  failing: { endpoints: RegExp | null };
}

/** A server with an instance of "api". */
const withScene = (use: (scene: Scene) => Promise<void>, options: TestAgentOptions = {}) =>
  withServer(async (server) => {
    await manage(server, "PUT", "catalog/register", {
      Node: "x",
      Address: "10.0.0.1",
      Service: { Service: "api", Port: 1 },
    });
    const scene = { server, reads: [], failing: { endpoints: null } } as unknown as Scene;
    const { join } = XdsFeed.prototype;
    XdsFeed.prototype.join = function (...words) {
      scene.feed = this;
      return join.apply(this, words);
    };
    try {
      const first = new FakeClient(server.agent, {});
      await until(server, () => scene.feed);
      first.handler.closed();
    } finally {
      XdsFeed.prototype.join = join;
    }
    server.agent.route.detour = {
      async query({ endpoint, args }, here) {
        const check = (): void => {
          if (scene.failing.endpoints?.test(endpoint.name)) throw new OperationalError("no-leader", "No leader");
        };
        scene.reads.push(JSON.stringify(args));
        check();
        return Promise.resolve(here()).finally(check);
      },
      command: (_request, here) => here(),
    };
    await use(scene);
  }, options);

const withHeap = (limit: number): TestAgentOptions => ({
  platform: {
    host: { heap: () => ({ used: 0, limit }), memory: () => ({ rss: 0, heapUsed: 0, heapTotal: 0 }) } as HostFacts,
  },
});

test("streams without a token keep a few of their names, ask for them once, and log a line each", () =>
  withScene(async ({ server, feed, reads }) => {
    const clients = names(30).map((each) => new FakeClient(server.agent, { services: names(300, each, 1000) }));
    await server.advance(2000);
    assert.ok(feed.budget.bytes < 32 * MIB && feed.size < 2000, `${feed.budget.bytes} bytes in ${feed.size}`);
    const forNames = () => reads.filter((args) => args.includes("xxx")).length;
    const asked = forNames();
    await server.advance(240_000);
    assert.equal(forNames(), asked);
    assert.deepEqual(
      [...new Set(linesOf(server).map(({ message }) => message))],
      ["an xDS client asks for names that its token may not read"],
    );
    assert.equal(linesOf(server).length, 20);
    const good = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    await until(server, () => good.ports.length === 1);
    for (const { handler } of [...clients, good]) handler.closed();
    await server.advance(KEPT_MS + 1000);
    assert.deepEqual([feed.size, feed.budget.bytes], [0, 0]);
  }));

test("a token that may read no service has few streams, and an unknown one starts no read", () =>
  withScene(async ({ server, reads }) => {
    const unknown = new FakeClient(server.agent, { services: names(100), token: "made-up" });
    await until(server, () => unknown.ended);
    assert.deepEqual(reads, []);
    const clients = names(300).map((proxy) => new FakeClient(server.agent, { proxy }));
    await server.advance(1000);
    const ends = clients.map(({ ended }) => ended).filter(Boolean);
    assert.equal(ends.length, 300 - 256);
    assert.match(ends[0]!, /^permissionDenied.*service:read/);
  }));

test("messages that wait are limited, and a full room keeps no valid token out", () =>
  withScene(async ({ server }) => {
    const flood = (message: Uint8Array, count: number): FakeClient => {
      const client = new FakeClient(server.agent, {});
      for (let at = 0; at < count; at++) client.handler.receive(message);
      return client;
    };
    // No turn passes in between, so all of them wait.
    assert.match(flood(encodeRequest({}), 1024).ended, /^resourceExhausted: Too many requests are waiting/);
    const large = encodeRequest({ type_url: "x".repeat(MIB) });
    const ends = [flood(large, 31), flood(large, 1)].map(({ ended }) => ended.split(":")[0]);
    assert.deepEqual(ends, ["", "resourceExhausted"]);
    const metadata = { padding: "x".repeat(MIB) };
    const good = new FakeClient(server.agent, { services: ["api"], token: ROOT, metadata });
    await until(server, () => good.ports.length === 1);
  }));

test("refused names block no other, and are served once the token gets the right", () =>
  withScene(async ({ server }) => {
    const token = await newToken(server, READS_API);
    const [few, many] = [1, 100].map(
      (count) => new FakeClient(server.agent, { services: [...names(count), "api"], token: token.secret }),
    ) as [FakeClient, FakeClient];
    await server.advance(60_000);
    assert.deepEqual([few.ports, many.ports, many.has.listener.size], [[1], [1], REFUSED_MAX + 1]);
    assert.match((await manage(server, "GET", "agent/xds/clients")).text, /asks for 36 more names/);
    await token.setRules(`${READS_API} service_prefix "n" { policy = "read" }`);
    await until(server, () => few.has.cluster.has("proconsul/n0/n0.default.default.dc1"));
    assert.deepEqual([few.ended, many.ended], ["", "unavailable: The token's rights have changed: connect again"]);
  }));

test("streams that are each within the limits share a budget, and one token cannot take all of it", () =>
  withScene(
    async ({ server, feed }) => {
      const { secret } = await newToken(server, 'service_prefix "" { policy = "read" }');
      const clients: FakeClient[] = [];
      for (const each of names(8)) {
        clients.push(new FakeClient(server.agent, { services: names(50, each, 300), token: secret }));
        await server.advance(100);
      }
      assert.equal(clients[0]!.ended, "");
      assert.match(clients.at(-1)!.ended, /^resourceExhausted: The streams of one token may use at most 6 MiB/);
      const good = new FakeClient(server.agent, { services: ["api"], token: ROOT });
      await until(server, () => good.ports.length === 1);
      for (const { handler } of [...clients, good]) handler.closed();
      await server.advance(100);
      assert.ok(feed.budget.bytes < 3 * MIB, "those that have left keep a quarter at most");
      await server.advance(KEPT_MS + 1000);
      assert.deepEqual([feed.size, feed.budget.bytes], [0, 0]);
    },
    withHeap(24 * MIB),
  ));

test("a client that comes back during an outage gets the last values, with the same token and rights only", () =>
  withScene(async ({ server, failing }) => {
    const tokens = [
      await newToken(server, READS_API),
      await newToken(server, READS_API),
      await newToken(server, READS_API),
    ];
    const [same, changed, deleted] = tokens as [(typeof tokens)[0], (typeof tokens)[0], (typeof tokens)[0]];
    const connect = ({ secret }: { secret: string }) =>
      new FakeClient(server.agent, { services: ["api"], token: secret });
    const clients = tokens.map(connect);
    await until(server, () => clients.every(({ ports }) => ports.length === 1));
    for (const { handler } of clients) handler.closed();
    const move = (Port: number) =>
      manage(server, "PUT", "catalog/register", { Node: "x", Address: "10.0.0.1", Service: { Service: "api", Port } });
    await move(2);
    await server.advance(1000);
    failing.endpoints = /health|chain/i;
    await move(3);
    await changed.setRules('service "db" { policy = "read" }');
    await deleted.delete();
    await server.advance(3 * KEPT_MS);
    const back = [same, changed, deleted, { secret: ROOT }].map(connect);
    await server.advance(1000);
    assert.deepEqual(
      back.map(({ ports }) => ports),
      [[2], [], [], []],
    );
  }));

test("a route waits while the instances of its new target are out of date", () =>
  withScene(async ({ server, failing }) => {
    await manage(server, "PUT", "config", { Kind: "proxy-defaults", Name: "global", Config: { protocol: "grpc" } });
    const [client] = [["api"], ["next"]].map((services) => new FakeClient(server.agent, { services, token: ROOT }));
    await server.advance(1000);
    failing.endpoints = /health/i;
    await manage(server, "PUT", "catalog/register", {
      Node: "x",
      Address: "10.0.0.1",
      Service: { Service: "next", Port: 2 },
    });
    await manage(server, "PUT", "config", {
      Kind: "service-splitter",
      Name: "api",
      Splits: [{ Weight: 100, Service: "next" }],
    });
    await server.advance(60_000);
    assert.deepEqual(client!.ports, [1]);
    failing.endpoints = null;
    await server.advance(6000);
    assert.deepEqual(client!.ports, [2]);
  }));
