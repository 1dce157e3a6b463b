// Virtual IPs, central defaults and exported services.
import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeIo } from "../../cli/fake-io.ts";
import { decode, queryPacket } from "../../dns/ask.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

function withAgent(
  name: string,
  settings: Record<string, unknown>,
  run: (agent: ReturnType<typeof helpers>) => Promise<void>,
) {
  test(name, async () => {
    const agent = await startTestAgent({ settings });
    await run(helpers(agent)).finally(agent.stop);
  });
}

function helpers(agent: TestAgent) {
  const call = async (method: string, path: string, body?: object) => {
    const { status, text } = await agent.fetch(method, `/v1/${path}`, body);
    assert.equal(status, 200, text);
    return JSON.parse(text || "null");
  };
  return {
    ...agent,
    get: (path: string) => call("GET", path),
    put: (path: string, body: object) => call("PUT", path, body),
    native: (Service: string) =>
      call("PUT", "catalog/register", {
        Node: "m",
        Address: "10.0.0.1",
        Service: { Service, Port: 80, Connect: { Native: true } },
      }),
    async virtual(service: string) {
      const reply = decode(
        (await agent.running.dns(queryPacket("A", `${service}.virtual.consul`), "udp", "127.0.0.1"))!,
      );
      assert.equal(reply.rcode, "NOERROR");
      return reply.answers[0]?.data;
    },
  };
}

withAgent("virtual IPs start at their first use, and last while a service is in the mesh", {}, async (mesh) => {
  const { native, virtual, get, put, fetch } = mesh;
  assert.equal(await virtual("db"), undefined);
  await native("db");
  assert.equal((await get("catalog/service/db"))[0].ServiceTaggedAddresses, undefined);
  assert.equal(await virtual("db"), "240.0.0.1");
  const listed = await get("catalog/service/db");
  assert.deepEqual(listed[0].ServiceTaggedAddresses, { "consul-virtual": { Address: "240.0.0.1", Port: 80 } });
  await native("db");
  assert.deepEqual(await get("catalog/service/db"), listed);
  await put("config", { Kind: "service-resolver", Name: "db" });
  await put("catalog/deregister", { Node: "m" });
  assert.equal(await virtual("db"), "240.0.0.1");
  await fetch("DELETE", "/v1/config/service-resolver/db");
  assert.equal(await virtual("db"), undefined);
  await put("config", { Kind: "terminating-gateway", Name: "out", Services: [{ Name: "billing" }] });
  assert.equal(await virtual("billing"), "240.0.0.2");
});

withAgent(
  "a full range of virtual IPs assigns only freed addresses",
  { connect: { virtual_ip_cidr_v4: "10.9.0.0/30" } },
  async ({ native, virtual, put }) => {
    for (const name of ["a", "b", "c"]) await native(name);
    assert.deepEqual(await Promise.all(["a", "b", "c"].map(virtual)), ["10.9.0.1", "10.9.0.2", undefined]);
    await put("catalog/deregister", { Node: "m", ServiceID: "b" });
    await native("c");
    assert.equal(await virtual("c"), "10.9.0.2");
  },
);

withAgent("there are no virtual IPs without connect.enabled", { connect: { enabled: false } }, async (mesh) => {
  await mesh.native("db");
  assert.equal(await mesh.virtual("db"), undefined);
});

withAgent("a manual virtual IP belongs to one service", {}, async ({ native, get, put }) => {
  const assign = (Service: string, ...ManualVIPs: string[]) =>
    put("internal/service-virtual-ip", { Service, ManualVIPs });
  for (const name of ["a", "b"]) await native(name);
  assert.equal((await assign("a", "10.1.0.1", "10.1.0.2")).Found, true);
  assert.equal((await assign("none", "10.1.0.1")).Found, false);
  assert.deepEqual((await assign("b", "10.1.0.2")).UnassignedFrom, [{ ServiceName: { Name: "a" }, Peer: "" }]);
  const { Chain } = await get("discovery-chain/a");
  assert.deepEqual([Chain.AutoVirtualIPs, Chain.ManualVirtualIPs], [["240.0.0.1"], ["10.1.0.1"]]);
  await assert.rejects(assign("a", "x"), /not a valid IP/);
  await assert.rejects(assign("a", "240.0.0.2"), /outside it/);
});

const PROXY = {
  Name: "proxy",
  Kind: "connect-proxy",
  Port: 1,
  Proxy: {
    DestinationServiceName: "web",
    Config: { own: false },
    Upstreams: [{ DestinationName: "db", LocalBindPort: 2 }],
  },
};
const GLOBAL = {
  Kind: "proxy-defaults",
  Name: "global",
  Config: { own: true, protocol: "http" },
  MeshGateway: { Mode: "local" },
};

withAgent(
  "central defaults fill a proxy's gaps, and the most specific value wins",
  {},
  async ({ get, put, advance }) => {
    await put("agent/service/register", PROXY);
    await put("config", GLOBAL);
    await put("config", { Kind: "service-defaults", Name: "db", Protocol: "grpc" });
    const UpstreamConfig = {
      Defaults: { ConnectTimeoutMs: 5 },
      Overrides: [{ Name: "cache", ConnectTimeoutMs: 7, MeshGateway: { Mode: "none" } }],
    };
    await put("config", {
      Kind: "service-defaults",
      Name: "web",
      Protocol: "http2",
      Mode: "transparent",
      UpstreamConfig,
    });
    await advance(5000);
    const { Proxy } = await get("agent/service/proxy");
    assert.deepEqual(Proxy.Config, { own: false, protocol: "http2" });
    assert.deepEqual(
      Proxy.Upstreams.map((each: Record<string, unknown>) => [each.DestinationName, each.Config, each.MeshGateway]),
      [
        ["db", { protocol: "grpc", connect_timeout_ms: 5 }, { Mode: "local" }],
        ["cache", { protocol: "http", connect_timeout_ms: 7 }, { Mode: "none" }],
        ["*", { connect_timeout_ms: 5 }, { Mode: "local" }],
      ],
    );
    assert.deepEqual((await get("health/connect/web?merge-central-config"))[0].Service.Proxy, Proxy);
    assert.deepEqual((await get("catalog/service/proxy?merge-central-config"))[0].ServiceProxy, Proxy);
    assert.deepEqual((await get("catalog/node-services/n1?merge-central-config")).Services[1].Proxy, Proxy);
    assert.deepEqual((await get("health/connect/web"))[0].Service.Proxy.Config, { own: false });
  },
);

withAgent("an upstream at a peer gets no protocol from central defaults", {}, async ({ get, put }) => {
  const far = { DestinationPeer: "east", DestinationName: "db", LocalBindPort: 2 };
  const Upstreams = [far, { ...far, DestinationName: "own", LocalBindPort: 3, Config: { protocol: "grpc" } }];
  const Service = {
    Service: "proxy",
    Kind: "connect-proxy",
    Port: 1,
    Proxy: { DestinationServiceName: "web", Mode: "transparent", Upstreams },
  };
  await put("catalog/register", { Node: "m", Address: "10.0.0.1", Service });
  await put("config", GLOBAL);
  const Defaults = { Protocol: "http2", ConnectTimeoutMs: 5 };
  await put("config", { Kind: "service-defaults", Name: "web", UpstreamConfig: { Defaults } });
  const [db, own, rest] = (await get("health/connect/web?merge-central-config"))[0].Service.Proxy.Upstreams;
  assert.deepEqual([db.Config, own.Config], [{ connect_timeout_ms: 5 }, { connect_timeout_ms: 5, protocol: "grpc" }]);
  assert.deepEqual(rest, {
    DestinationType: "",
    DestinationNamespace: "default",
    DestinationPartition: "default",
    DestinationName: "*",
    Datacenter: "",
    Config: { protocol: "http2", connect_timeout_ms: 5 },
    MeshGateway: { Mode: "local" },
    CentrallyConfigured: true,
  });
});

withAgent("a discovery chain has a gateway mode, direct dialing, extensions and timeout", {}, async ({ get, put }) => {
  const extension = (Name: string) => ({ Name, Required: false, Arguments: null, ConsulVersion: "", EnvoyVersion: "" });
  const chain = async (name: string) => {
    const { Nodes, StartNode, Targets, EnvoyExtensions } = (await get(`discovery-chain/${name}`)).Chain;
    const { Target, RequestTimeout } = Nodes[StartNode].Resolver;
    return [Targets[Target].MeshGateway, Targets[Target].TransparentProxy, RequestTimeout, EnvoyExtensions];
  };
  assert.deepEqual(await chain("web"), [{}, {}, undefined, undefined]);
  const lua = extension("builtin/lua");
  const wasm = extension("builtin/wasm");
  await put("config", { ...GLOBAL, TransparentProxy: { DialedDirectly: true }, EnvoyExtensions: [lua] });
  await put("config", { Kind: "service-defaults", Name: "web", EnvoyExtensions: [wasm] });
  await put("config", { Kind: "service-resolver", Name: "web", RequestTimeout: "1500ms" });
  assert.deepEqual(await chain("web"), [{ Mode: "local" }, { DialedDirectly: true }, 1.5e9, [lua, wasm]]);
  await put("config", { Kind: "service-defaults", Name: "outside", ExternalSNI: "a.example" });
  assert.deepEqual(await chain("outside"), [{}, {}, undefined, [lua]]);
});

withAgent("a terminating gateway's services have a kind, and say whether the host is rewritten", {}, async (mesh) => {
  const { get, put, fetch, advance } = mesh;
  const register = (Service: string) =>
    put("catalog/register", { Node: "m", Address: "10.0.0.1", Service: { Service } });
  const Destination = { Addresses: ["a.example"], Port: 443 };
  await put("config", { Kind: "service-defaults", Name: "api", Destination });
  await register("web");
  const Services = [{ Name: "api" }, { Name: "db", DisableAutoHostRewrite: true }, { Name: "*" }];
  await put("config", { Kind: "terminating-gateway", Name: "out", Services });
  const link = (Name: string) => ({ Gateway: { Name: "out" }, Service: { Name }, GatewayKind: "terminating-gateway" });
  assert.deepEqual(await get("catalog/gateway-services/out"), [
    { ...link("api"), ServiceKind: "destination", AutoHostRewrite: true },
    link("db"),
    { ...link("web"), FromWildcard: true, ServiceKind: "service", AutoHostRewrite: true },
  ]);
  await put("config", { Kind: "terminating-gateway", Name: "out", Services: [{ Name: "db" }] });
  const path = "catalog/gateway-services/out";
  const blocked = get(`${path}?index=${(await fetch("GET", `/v1/${path}`)).header("x-consul-index")}`);
  await advance(100);
  await register("db");
  assert.equal((await blocked)[0].ServiceKind, "service");
});

withAgent("a change of the central defaults wakes blocking reads", {}, async ({ get, put, fetch, advance }) => {
  await put("agent/service/register", PROXY);
  await advance(5000);
  const path = "health/connect/web?merge-central-config";
  const byIndex = get(`${path}&index=${(await fetch("GET", `/v1/${path}`)).header("x-consul-index")}`);
  const byHash = get(`agent/service/proxy?hash=${(await get("agent/service/proxy")).ContentHash}`);
  await advance(100);
  await put("config", GLOBAL);
  assert.equal((await byIndex)[0].Service.Proxy.Config.protocol, "http");
  assert.equal((await byHash).Proxy.Config.protocol, "http");
});

withAgent("central defaults can be turned off", { enable_central_service_config: false }, async ({ get, put }) => {
  await put("config", GLOBAL);
  await put("agent/service/register", PROXY);
  assert.deepEqual((await get("agent/service/proxy")).Proxy.Config, { own: false });
});

withAgent("services export adds peers to the entry, and exported-services lists them", {}, async (agent) => {
  const fetch = (url: string, init: RequestInit) => agent.running.fetch(new Request(url, init));
  for (const [line, expected] of [
    ["exported-services", /^0 No exported/],
    ["export -name=web", /^1 .*-consumer-peers/],
    ["export -name=web -consumer-peers=a", /^0 Success/],
    ["export -name=db -consumer-peers=a", /^0 Success/],
    ["export -name=web -consumer-peers=b,a", /^0 Success/],
    ["exported-services", /\ndb +a\nweb +a, b\n$/],
    ["exported-services -filter=Service==db", /Peers\ndb +a\n$/],
  ] as const) {
    const io = Object.defineProperty(new FakeIo(["services", ...line.split(" ")], {}), "fetch", { value: fetch });
    assert.match(`${await runCli(io)} ${io.out}${io.err}`, expected);
  }
});

withAgent("a terminating gateway is a mesh instance of the services behind it", {}, async ({ get, put, native }) => {
  const ids = async (name: string) =>
    (await get(`catalog/connect/${name}`)).map((row: { ServiceID: string }) => row.ServiceID);
  const register = (Service: object) => put("catalog/register", { Node: "m", Address: "10.0.0.1", Service });
  assert.deepEqual(await ids("db"), []);
  await put("config", { Kind: "terminating-gateway", Name: "out", Services: [{ Name: "db" }, { Name: "*" }] });
  assert.deepEqual(await ids("db"), []);
  await register({ Service: "out", Kind: "terminating-gateway", Port: 1 });
  assert.deepEqual([await ids("db"), await ids("web")], [["out"], []]);
  await register({ Service: "web" });
  assert.deepEqual(await ids("web"), ["out"]);
  await native("web");
  assert.deepEqual(await ids("web"), ["web"]);
});

withAgent("central defaults cannot multiply into a huge reply", {}, async ({ put, get, fetch }) => {
  const Defaults = { EnvoyListenerJSON: "x".repeat(400_000) };
  await put("config", { Kind: "service-defaults", Name: "web", UpstreamConfig: { Defaults } });
  const proxy = (length: number) => ({
    Kind: "connect-proxy",
    Port: 1,
    Proxy: {
      DestinationServiceName: "web",
      Upstreams: Array.from({ length }, (_, at) => ({ DestinationName: `u${at}`, LocalBindPort: 1000 + at })),
    },
  });
  const refused = async (path: string) =>
    assert.match((await fetch("GET", `/v1/${path}`)).text.slice(0, 200), /defaults would add/);
  await put("agent/service/register", { Name: "one", ...proxy(25) });
  await refused("agent/service/one");
  for (let at = 0; at < 25; at++)
    await put("catalog/register", { Node: `m${at}`, Address: "127.0.0.1", Service: { Service: "many", ...proxy(15) } });
  await refused("catalog/service/many?merge-central-config");
  assert.equal((await get("catalog/service/many")).length, 25);
});
