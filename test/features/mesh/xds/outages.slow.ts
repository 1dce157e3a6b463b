// Clients must keep what they have while their agent cannot read: without servers or rights.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAgent } from "../../../../src/index.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { aclOn, as, ROOT } from "../../../agent/acl/fixture.ts";
import { Cluster, type ClusterOptions, type Node } from "../../../server/cluster.ts";
import { eventually } from "../../../support/eventually.ts";
import { releasedMaker } from "../../../system/upgrades/released.ts";
import { FakeClient } from "./fake-client.ts";

const Proxy = { Upstreams: [{ DestinationName: "api", LocalBindPort: 90 }] };
const SERVICES = [
  { Name: "web", Port: 80, Connect: { SidecarService: { Proxy } } },
  { Name: "api", Port: 81 },
];

async function withAgent(options: ClusterOptions, use: (cluster: Cluster, server: Node, agent: Node) => Promise<void>) {
  const cluster = await Cluster.start(1, options);
  try {
    const server = await cluster.untilLeader();
    const agent = await cluster.join("client");
    await cluster.advance(5000);
    for (const service of SERVICES) {
      const reply = await cluster.run(agent.fetch("PUT", "/v1/agent/service/register", service, as(ROOT)));
      assert.equal(reply.status, 200, reply.text);
    }
    await use(cluster, server, agent);
  } finally {
    await cluster.stop();
  }
}

/** A gRPC client and a sidecar. With a version, they have been connected before. */
const connect = ({ running }: Node, version = "") =>
  [{ services: ["api"] }, { proxy: "web-sidecar-proxy" }].map(
    (who) => new FakeClient(running!.agent, { ...who, token: ROOT, version }),
  ) as [FakeClient, FakeClient];

/** Making keys takes real time. */
const untilServed = (cluster: Cluster, [grpc, sidecar]: FakeClient[]) =>
  eventually("both clients are served", async () => {
    await cluster.advance(1000);
    return grpc!.ports.length === 1 && sidecar!.has.listener.size === 2 && sidecar!.has.secret.size > 2;
  });

const sentTo = (clients: FakeClient[]) => clients.flatMap(({ received }) => received.splice(0));

async function problemsAt(cluster: Cluster, agent: Node): Promise<string> {
  return (await cluster.run(agent.fetch("GET", "/v1/agent/xds/clients", undefined, as(ROOT)))).text;
}

for (const downPolicy of ["extend-cache", "deny"] as const)
  test(`with down_policy ${downPolicy}, an outage and a restart during it send nothing`, () =>
    withAgent({ config: { acl: aclOn({ downPolicy }), dataDir: "data" } }, async (cluster, server, agent) => {
      const running = connect(agent);
      await untilServed(cluster, running);
      await cluster.advance(10_000);
      sentTo(running);
      await server.crash();
      await cluster.advance(120_000);
      assert.deepEqual(sentTo(running), []);
      assert.deepEqual(
        running.map(({ ended }) => ended.split(":")[0]),
        ["", downPolicy === "deny" ? "permissionDenied" : ""],
      );
      await agent.crash();
      await agent.restart();
      const back = connect(agent, "v");
      back[0].ask("endpoints", [...running[0].has.endpoints.keys(), "api"]);
      await cluster.advance(120_000);
      assert.deepEqual([sentTo(back), back[0].ended, back[1].ended], [[], "", ""]);
      await server.restart();
      await untilServed(cluster, back);
    }));

test("while the servers hang, a proxy is read at once, with the defaults that its sidecar has", () =>
  withAgent({ config: { acl: aclOn() } }, async (cluster, server, agent) => {
    const entry = { Kind: "proxy-defaults", Name: "global", Config: { envoy_stats_tags: ["a=b"] } };
    await cluster.run(server.fetch("PUT", "/v1/config", entry, as(ROOT)));
    await untilServed(cluster, connect(agent));
    cluster.cut([server]);
    const startedMs = cluster.nowMs;
    const reply = await cluster.run(agent.fetch("GET", "/v1/agent/service/web-sidecar-proxy", undefined, as(ROOT)));
    assert.deepEqual(reply.json().Proxy.Config, entry.Config);
    assert.ok(cluster.nowMs - startedMs < 1000, `${cluster.nowMs - startedMs} ms`);
  }));

test("a first read that fails for a passing reason sends nothing, and the status says why", () =>
  withAgent({}, async (cluster, _server, agent) => {
    const { route } = agent.running!.agent;
    const refuse = () => Promise.reject(new OperationalError("migrating", "a migration is under way"));
    route.detour = {
      query: (request, here) => (request.endpoint.name === "mesh.proxy-defaults" ? here() : refuse()),
      command: (_request, here) => here(),
    };
    const clients = connect(agent, "v");
    await cluster.advance(60_000);
    assert.deepEqual(sentTo(clients), []);
    assert.match(await problemsAt(cluster, agent), /Cannot read the mesh entry .*a migration is under way/);
    route.detour = null;
    await untilServed(cluster, clients);
  }));

test("an agent whose servers run 0.8.0 serves", async () => {
  const released = await releasedMaker();
  const makerOf = ({ kind }: Node) => (kind === "server" ? released : createAgent);
  await withAgent(
    { makerOf },
    async (cluster, _server, agent) => void (await untilServed(cluster, connect(agent, "v"))),
  );
});
