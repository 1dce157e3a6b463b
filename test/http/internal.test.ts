import assert from "node:assert/strict";
import { CONSUL_VERSION, VERSION } from "../../src/version.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { testWith } from "../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

const ui = async (path: string): Promise<ReturnType<Awaited<ReturnType<TestAgent["fetch"]>>["json"]>> => {
  const reply = await agent.fetch("GET", `/v1/internal/ui/${path}`);
  assert.equal(reply.status, 200, reply.text);
  return reply.json();
};

/** Two nodes with two instances of web, one of them critical, and a proxy that reaches db. */
async function fill(): Promise<void> {
  const register = async (body: object): Promise<void> => {
    assert.equal((await agent.fetch("PUT", "/v1/catalog/register", body)).status, 200);
  };
  const check = (CheckID: string, Status: string, ServiceID: string): object => ({
    CheckID,
    Name: CheckID,
    Status,
    ServiceID,
  });
  await register({
    Node: "a",
    Address: "10.0.0.1",
    NodeMeta: { rack: "r1" },
    Service: { Service: "web", Port: 80, Tags: ["v1"], Meta: { "external-source": "nomad" } },
    Checks: [check("web-a", "passing", "web"), check("node-a", "warning", "")],
  });
  await register({
    Node: "b",
    Address: "10.0.0.2",
    Service: { Service: "web", Port: 80, Tags: ["v2", "v1"] },
    Check: check("web-b", "critical", "web"),
  });
  await register({
    Node: "a",
    Address: "10.0.0.1",
    NodeMeta: { rack: "r1" },
    Service: {
      Kind: "connect-proxy",
      Service: "web-proxy",
      Port: 1,
      Proxy: {
        DestinationServiceName: "web",
        Mode: "transparent",
        Upstreams: [{ DestinationName: "db", LocalBindPort: 5000 }],
      },
    },
    Check: check("proxy-a", "passing", "web-proxy"),
  });
  await register({ Node: "b", Address: "10.0.0.2", Service: { Service: "db", Port: 5432 } });
}

const put = (entry: object): ReturnType<TestAgent["fetch"]> => agent.fetch("PUT", "/v1/config", entry);

test("the UI's node list has each node's services and checks, and supports filters and blocking", async () => {
  await fill();
  const nodes = (await ui("nodes")) as { Node: string; Services: { ID: string }[]; Checks: { CheckID: string }[] }[];
  assert.deepEqual(
    nodes.map(({ Node, Services, Checks }) => [
      Node,
      Services.map(({ ID }) => ID),
      Checks.map(({ CheckID }) => CheckID),
    ]),
    [
      ["a", ["web", "web-proxy"], ["node-a", "proxy-a", "web-a"]],
      ["b", ["db", "web"], ["web-b"]],
      ["n1", ["consul"], ["serfHealth"]],
    ],
  );
  const filtered = (await ui(`nodes?filter=${encodeURIComponent('Meta.rack == "r1"')}`)) as { Node: string }[];
  assert.deepEqual(
    filtered.map(({ Node }) => Node),
    ["a"],
  );
  const index = (await agent.fetch("GET", "/v1/internal/ui/nodes")).header("x-consul-index");
  const waiting = agent.fetch("GET", `/v1/internal/ui/nodes?index=${index}&wait=5m`);
  await agent.settle();
  await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "b", CheckID: "web-b" });
  assert.deepEqual((await waiting).json()[1].Checks, []);
});

test("the UI's node route returns one node, or 404 without a body", async () => {
  await fill();
  const node = (await ui("node/a")) as Record<string, unknown>;
  assert.deepEqual(Object.keys(node), ["ID", "Node", "Address", "TaggedAddresses", "Meta", "Services", "Checks"]);
  const none = await agent.fetch("GET", "/v1/internal/ui/node/none");
  assert.deepEqual([none.status, none.text], [404, ""]);
  assert.equal((await agent.fetch("GET", "/v1/internal/ui/node/")).text, "Missing node name");
});

test("the UI's service summary includes a proxy's checks in its service's counts", async () => {
  await fill();
  const services = (await ui("services")) as Record<string, unknown>[];
  assert.deepEqual(
    services.map(({ Name }) => Name),
    ["consul", "db", "web", "web-proxy"],
  );
  assert.deepEqual(
    { ...services[2] },
    {
      Name: "web",
      Datacenter: "dc1",
      Tags: ["v1", "v2"],
      Nodes: ["a", "b"],
      ExternalSources: ["nomad"],
      InstanceCount: 2,
      ChecksPassing: 2,
      ChecksWarning: 1,
      ChecksCritical: 1,
      GatewayConfig: {},
      TransparentProxy: true,
      ConnectNative: false,
      ConnectedWithProxy: true,
      ConnectedWithGateway: false,
    },
  );
  assert.deepEqual(
    [services[1]?.["Tags"], services[1]?.["ExternalSources"], services[3]?.["Kind"]],
    [null, null, "connect-proxy"],
  );
  const filtered = (await ui(`services?filter=${encodeURIComponent("Service.Port == 5432")}`)) as { Name: string }[];
  assert.deepEqual(
    filtered.map(({ Name }) => Name),
    ["db"],
  );
});

test("the UI's catalog overview counts nodes, instances and checks by their worst status", async () => {
  await fill();
  const overview = await ui("catalog-overview");
  assert.deepEqual(overview.Nodes, [{ Total: 3, Passing: 2, Warning: 1, Critical: 0 }]);
  assert.deepEqual(
    overview.Services.find(({ Name }: { Name: string }) => Name === "web"),
    { Name: "web", Total: 2, Passing: 0, Warning: 1, Critical: 1 },
  );
  assert.equal(overview.Checks.length, 5);
});

test("a gateway's linked services are listed with addresses, counts and intentions", async () => {
  await fill();
  await put({ Kind: "proxy-defaults", Config: { protocol: "http" } });
  await put({
    Kind: "ingress-gateway",
    Name: "edge",
    Listeners: [{ Port: 8080, Protocol: "http", Services: [{ Name: "web" }, { Name: "db", Hosts: ["db.example"] }] }],
  });
  await put({ Kind: "terminating-gateway", Name: "out", Services: [{ Name: "*" }] });
  await agent.fetch("PUT", "/v1/catalog/register", {
    Node: "a",
    Address: "10.0.0.1",
    NodeMeta: { rack: "r1" },
    Service: { Kind: "ingress-gateway", Service: "edge", Port: 1 },
  });
  const edge = (await ui("gateway-services-nodes/edge")) as {
    Name: string;
    InstanceCount: number;
    GatewayConfig: { Addresses: string[] };
  }[];
  assert.deepEqual(
    edge.map(({ Name, InstanceCount, GatewayConfig }) => [Name, InstanceCount, GatewayConfig.Addresses]),
    [
      ["db", 1, ["db.example:8080"]],
      ["web", 2, ["web.ingress.dc1.consul.:8080"]],
    ],
  );
  const services = (await ui("services")) as { Name: string; ConnectedWithGateway: boolean; GatewayConfig: object }[];
  const named = new Map(services.map((service) => [service.Name, service]));
  assert.equal(named.get("web")?.ConnectedWithGateway, true);
  assert.deepEqual(named.get("edge")?.GatewayConfig, { AssociatedServiceCount: 2 });
  await put({ Kind: "service-intentions", Name: "web", Sources: [{ Name: "edge", Action: "allow" }] });
  await put({ Kind: "service-intentions", Name: "other", Sources: [{ Name: "edge", Action: "deny" }] });
  const intentions = (await ui("gateway-intentions/edge")) as { DestinationName: string }[];
  assert.deepEqual(
    intentions.map(({ DestinationName }) => DestinationName),
    ["web"],
  );
  assert.deepEqual(await ui("gateway-services-nodes/none"), []);
});

test("/v1/catalog/gateway-services and /v1/health/ingress reflect the config entries", async () => {
  await fill();
  const get = async (path: string): Promise<unknown> => (await agent.fetch("GET", path)).json();
  assert.deepEqual(await get("/v1/health/ingress/web"), []);
  await put({ Kind: "proxy-defaults", Config: { protocol: "http" } });
  await put({
    Kind: "ingress-gateway",
    Name: "edge",
    Listeners: [{ Port: 8080, Protocol: "http", Services: [{ Name: "web", Hosts: ["web.example"] }, { Name: "*" }] }],
  });
  await put({
    Kind: "terminating-gateway",
    Name: "out",
    Services: [
      { Name: "*", CAFile: "a" },
      { Name: "db", CAFile: "b" },
    ],
  });
  await agent.fetch("PUT", "/v1/catalog/register", {
    Node: "a",
    Address: "10.0.0.1",
    Service: { Kind: "ingress-gateway", Service: "edge", Port: 1 },
  });
  const edge = { Gateway: { Name: "edge" }, GatewayKind: "ingress-gateway", Port: 8080, Protocol: "http" };
  assert.deepEqual(
    await get("/v1/catalog/gateway-services/edge"),
    [
      { ...edge, Service: { Name: "db" }, FromWildcard: true },
      { ...edge, Service: { Name: "web" }, Hosts: ["web.example"] },
    ],
    "neither proxies nor gateways",
  );
  const out = (await get("/v1/catalog/gateway-services/out")) as { Service: { Name: string }; CAFile: string }[];
  assert.deepEqual(
    out.filter(({ Service }) => Service.Name === "db" || Service.Name === "web").map(({ CAFile }) => CAFile),
    ["b", "a"],
    "what is named itself is not named by * again",
  );
  assert.equal((await agent.fetch("GET", "/v1/catalog/gateway-services/")).text, "Missing gateway name");
  const ingress = (await get("/v1/health/ingress/web")) as { Service: { Service: string }; Node: { Node: string } }[];
  assert.deepEqual(
    ingress.map(({ Node, Service }) => [Node.Node, Service.Service]),
    [["a", "edge"]],
  );
  assert.deepEqual(await get("/v1/health/ingress/nobody"), []);

  // Two gateways offer it. The nearest instance comes first, whichever gateway it belongs to.
  await put({
    Kind: "ingress-gateway",
    Name: "other",
    Listeners: [{ Port: 1, Protocol: "http", Services: [{ Name: "web" }] }],
  });
  for (const [name, service, ms] of [
    ["a", "edge", 9],
    ["b", "other", 1],
  ] as const) {
    const body = { Node: name, Address: "10.0.0.1", Service: { Kind: "ingress-gateway", Service: service, Port: 1 } };
    await agent.fetch("PUT", "/v1/catalog/register", body);
    const Coord = { Vec: Array.from({ length: 8 }, () => ms / 1000), Error: 0.1, Adjustment: 0, Height: 0.0001 };
    assert.equal((await agent.fetch("PUT", "/v1/coordinate/update", { Node: name, Segment: "", Coord })).status, 200);
  }
  for (const near of ["a", "b"]) {
    const [first] = (await get(`/v1/health/ingress/web?near=${near}`)) as { Node: { Node: string } }[];
    assert.equal(first?.Node.Node, near);
  }
});

test("a service's upstreams and downstreams are listed with their intention decisions", async () => {
  await fill();
  await put({ Kind: "service-defaults", Name: "web", Protocol: "grpc" });
  const web = await ui("service-topology/web?kind=");
  assert.deepEqual(
    [web.Protocol, web.TransparentProxy, web.Downstreams, web.FilteredByACLs],
    ["grpc", true, [], false],
  );
  assert.deepEqual(
    web.Upstreams.map(
      ({ Name, Source, Intention }: { Name: string; Source: string; Intention: { Allowed: boolean } }) => [
        Name,
        Source,
        Intention.Allowed,
      ],
    ),
    [["db", "proxy-registration", true]],
  );
  await put({ Kind: "service-intentions", Name: "db", Sources: [{ Name: "*", Action: "deny" }] });
  const db = await ui("service-topology/db?kind=");
  assert.deepEqual(
    [db.Downstreams[0].Name, db.Downstreams[0].Intention.Allowed, db.Downstreams[0].Intention.HasExact],
    ["web", false, false],
  );
  assert.equal((await agent.fetch("GET", "/v1/internal/ui/service-topology/db")).text, "Missing service kind");
  assert.equal(
    (await agent.fetch("GET", "/v1/internal/ui/service-topology/db?kind=x")).text,
    'Unsupported service kind "x"',
  );
});

const absent: readonly [string, string, number, string | RegExp][] = [
  ["GET", "/v1/acl/tokens", 401, "ACL support disabled"],
  ["PUT", "/v1/acl/bootstrap", 401, "ACL support disabled"],
  ["GET", "/v1/acl/token/self", 401, "ACL support disabled"],
  ["DELETE", "/v1/acl/policy/x", 401, "ACL support disabled"],
  ["GET", "/v1/acl/policy/name/x", 401, "ACL support disabled"],
  ["POST", "/v1/internal/acl/authorize", 401, "ACL support disabled"],
  ["GET", "/v1/acl/policy", 405, "method GET not allowed"],
  ["PUT", "/v1/acl/create", 404, /not a recognized/],
  ["GET", "/v1/agent/connect/ca/leaf/", 500, /^URI must be either/],
  ["GET", "/v1/peerings", 200, /^\[\]$/],
  ["GET", "/v1/imported-services", 200, /^\[\]$/],
  ["GET", "/v1/peering/x", 404, 'Peering not found for "x"'],
  ["DELETE", "/v1/peering/x", 501, /Peering .* not supported/],
  ["POST", "/v1/peering/token", 501, /Peering .* not supported/],
  ["GET", "/v1/internal/federation-state/dc2", 404, /not found/],
  ["GET", "/v1/internal/federation-states", 200, /^\[\]$/],
  ["GET", "/v1/internal/federation-states/mesh-gateways", 200, /^\{\}$/],
  ["GET", "/v1/internal/ui/exported-services?peer=x", 200, /^\[\]$/],
  ["GET", "/v1/internal/ui/metrics-proxy/api", 404, "Metrics proxy is not enabled"],
];
for (const [method, path, status, text] of absent) {
  test(`${method} ${path} gets ${status}`, async () => {
    const reply = await agent.fetch(method, path, method === "GET" || method === "DELETE" ? undefined : {});
    assert.equal(reply.status, status, reply.text);
    if (typeof text === "string") assert.equal(reply.text, text);
    else assert.match(reply.text, text);
  });
}

test("the rpc/methods route lists every RPC endpoint once, in order", async () => {
  const methods = (await agent.fetch("GET", "/v1/internal/rpc/methods")).json() as string[];
  assert.deepEqual(methods, [...new Set(methods)].sort());
  for (const name of ["kv.get", "catalog.register", "session.create", "config-entry.set", "operator.usage", "ui.nodes"])
    assert.ok(methods.includes(name), name);
});

test("an agent reports Consul's version, and no gRPC port that does not listen", async () => {
  const { Config, DebugConfig } = (await agent.fetch("GET", "/v1/agent/self")).json();
  const { HumanVersion, ProconsulVersion } = (await agent.fetch("GET", "/v1/agent/version")).json();
  assert.deepEqual([Config.Version, HumanVersion, ProconsulVersion], [CONSUL_VERSION, CONSUL_VERSION, VERSION]);
  assert.ok(agent.agent.config.ports.grpc > 0);
  const { GRPCPort, GRPCTLSPort, GRPCAddrs, GRPCTLSAddrs } = DebugConfig;
  assert.deepEqual([GRPCPort, GRPCTLSPort, GRPCAddrs, GRPCTLSAddrs], [-1, -1, [], []]);
});
