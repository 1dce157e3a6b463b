import assert from "node:assert/strict";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

const web = { Kind: "service-defaults", Name: "web", Protocol: "http" };
const put = (body: unknown, query = ""): ReturnType<TestAgent["fetch"]> =>
  agent.fetch("PUT", `/v1/config${query}`, body as object);

test("a config entry is written, read, listed and deleted as in Consul", async () => {
  assert.equal((await put(web)).text, "true");
  const one = await agent.fetch("GET", "/v1/config/service-defaults/web");
  const { Hash, CreateIndex, ModifyIndex, ...rest } = one.json() as Record<string, unknown>;
  assert.deepEqual({ ...rest }, { ...web, TransparentProxy: {}, MeshGateway: {}, Expose: {} });
  assert.ok(Hash !== undefined && CreateIndex === ModifyIndex);
  assert.equal(one.header("x-consul-index"), String(ModifyIndex));
  assert.equal((await agent.fetch("GET", "/v1/config/service-defaults")).json().length, 1);
  assert.equal((await agent.fetch("DELETE", "/v1/config/service-defaults/web")).text, "{}");
  const gone = await agent.fetch("GET", "/v1/config/service-defaults/web");
  assert.deepEqual([gone.status, gone.text], [404, 'Config entry not found for "service-defaults" / "web"']);
  assert.ok(Number(gone.header("x-consul-index")) > Number(ModifyIndex));
  assert.equal((await agent.fetch("DELETE", "/v1/config/service-defaults/web")).text, "{}");
});

test("a cas write or delete succeeds only with the config entry's current index", async () => {
  assert.equal((await put(web, "?cas=0")).text, "true");
  assert.equal((await put({ ...web, Protocol: "grpc" }, "?cas=0")).text, "false");
  const modifyIndex = async (): Promise<number> =>
    (await agent.fetch("GET", "/v1/config/service-defaults/web")).json().ModifyIndex as number;
  const ModifyIndex = await modifyIndex();
  assert.equal((await put({ ...web, Protocol: "grpc" }, `?cas=${ModifyIndex}`)).text, "true");
  const remove = async (index: number): Promise<string> =>
    (await agent.fetch("DELETE", `/v1/config/service-defaults/web?cas=${index}`)).text;
  assert.equal(await remove(ModifyIndex), "false");
  assert.equal(await remove(await modifyIndex()), "true");
  assert.equal((await put(web, "?cas=x")).status, 500);
});

const refusals: readonly [string, string, unknown, number, RegExp][] = [
  ["PUT", "/v1/config", "{", 400, /^Request decoding failed: unexpected EOF$/],
  ["PUT", "/v1/config", {}, 400, /^Request decoding failed: Payload does not contain a kind/],
  ["PUT", "/v1/config", { Kind: "odd" }, 400, /^Request decoding failed: invalid config entry kind: odd$/],
  ["PUT", "/v1/config", { Kind: "mesh", Nope: 1 }, 400, /invalid config key "Nope"/],
  [
    "PUT",
    "/v1/config",
    { Kind: "proxy-defaults", Name: "x" },
    500,
    /^invalid name \("x"\), only "global" is supported$/,
  ],
  ["PUT", "/v1/config", { Kind: "bound-api-gateway", Name: "x" }, 403, /only writable by controller/],
  ["PUT", "/v1/config", { Kind: "service-router", Name: "web" }, 500, /does not permit advanced routing/],
  ["GET", "/v1/config", undefined, 405, /method GET not allowed/],
  ["GET", "/v1/config/odd", undefined, 500, /^invalid config entry kind: odd$/],
  ["GET", "/v1/config/odd/x", undefined, 500, /^invalid config entry kind: odd$/],
  ["GET", "/v1/config/mesh?filter=Kind==mesh", undefined, 500, /^filtering not supported for config entry kind=mesh$/],
  ["DELETE", "/v1/config/odd/x", undefined, 400, /^invalid config entry kind: odd$/],
  ["DELETE", "/v1/config/mesh", undefined, 404, /^Must provide both a kind and name to delete$/],
];

for (const [method, path, body, status, text] of refusals) {
  test(`${method} ${path} ${JSON.stringify(body)} gets ${status}`, async () => {
    const reply = await agent.fetch(method, path, body as object);
    assert.equal(reply.status, status, reply.text);
    assert.match(reply.text, text);
    assert.equal(reply.header("x-consul-index") !== null, path.includes("filter"));
  });
}

test("blocking queries work on a config entry, a missing entry and a list of entries", async () => {
  await put(web);
  const index = (await agent.fetch("GET", "/v1/config/service-defaults/web")).header("x-consul-index");
  const waiting = [
    agent.fetch("GET", `/v1/config/service-defaults/web?index=${index}&wait=5m`),
    agent.fetch("GET", `/v1/config/service-defaults?index=${index}&wait=5m`),
  ];
  await agent.settle();
  await put({ ...web, Protocol: "tcp" });
  const [one, all] = await Promise.all(waiting);
  assert.equal(one?.json().Protocol, "tcp");
  assert.equal(all?.json()[0].Protocol, "tcp");
  const none = await agent.fetch("GET", "/v1/config/mesh/mesh");
  const later = agent.fetch("GET", `/v1/config/mesh/mesh?index=${none.header("x-consul-index")}&wait=5m`);
  await agent.settle();
  await put({ Kind: "mesh" });
  assert.equal((await later).status, 200);
});

test("a filter narrows the list of service defaults", async () => {
  await put(web);
  await put({ ...web, Name: "db", Protocol: "tcp" });
  const filter = encodeURIComponent('Protocol == "tcp"');
  const list = (await agent.fetch("GET", `/v1/config/service-defaults?filter=${filter}`)).json() as { Name: string }[];
  assert.deepEqual(
    list.map(({ Name }) => Name),
    ["db"],
  );
});

test("config_entries.bootstrap creates missing entries and does not overwrite existing entries", async () => {
  const settings = {
    config_entries: { bootstrap: [{ kind: "service-defaults", name: "web", protocol: "grpc" }, { kind: "mesh" }] },
  };
  const { log, blobs } = agent.platform;
  await put(web);
  await agent.stop();
  agent = await startTestAgent({ settings, log, blobs });
  assert.equal((await agent.fetch("GET", "/v1/config/service-defaults/web")).json().Protocol, "http");
  assert.equal((await agent.fetch("GET", "/v1/config/mesh/mesh")).status, 200);
});

test("config_entries.bootstrap may list a gateway before the service-defaults that it depends on", async () => {
  const listeners = [{ port: 1, protocol: "http", services: [{ name: "web" }] }];
  const bootstrap = [
    { kind: "ingress-gateway", name: "g", listeners },
    { kind: "service-defaults", name: "web", protocol: "http" },
  ];
  await agent.stop();
  agent = await startTestAgent({ settings: { config_entries: { bootstrap } } });
  assert.equal((await agent.fetch("GET", "/v1/config/ingress-gateway/g")).status, 200);
});

test("a router is refused if its route leads to a missing subset or to another protocol", async () => {
  const put = (entry: object) => agent.fetch("PUT", "/v1/config", entry);
  const routeTo = (Destination: object) => put({ Kind: "service-router", Name: "web", Routes: [{ Destination }] });
  await put({ Kind: "service-defaults", Name: "web", Protocol: "http" });
  assert.match((await routeTo({ Service: "api" })).text, /inconsistent protocols/);
  await put({ Kind: "service-defaults", Name: "api", Protocol: "http" });
  assert.match((await routeTo({ Service: "api", ServiceSubset: "v2" })).text, /does not have a subset named "v2"/);
  await put({ Kind: "service-resolver", Name: "api", Subsets: { v2: {} } });
  assert.equal((await routeTo({ Service: "api", ServiceSubset: "v2" })).status, 200);
});

test("config_entries.bootstrap may list a router before the resolver that defines its subset", async () => {
  const bootstrap = [
    { kind: "proxy-defaults", name: "global", config: { protocol: "http" } },
    { kind: "service-router", name: "web", routes: [{ destination: { service: "api", service_subset: "v2" } }] },
    { kind: "service-resolver", name: "api", subsets: { v2: {} } },
  ];
  await agent.stop();
  agent = await startTestAgent({ settings: { config_entries: { bootstrap } } });
  assert.equal((await agent.fetch("GET", "/v1/config/service-router/web")).status, 200);
});

test("an invalid config_entries.bootstrap entry fails startup, and the error gives its position", async () => {
  await assert.rejects(
    startTestAgent({ settings: { config_entries: { bootstrap: [{ kind: "mesh" }, { kind: "odd" }] } } }),
    /config_entries\.bootstrap\[1\]: invalid config entry kind: odd/,
  );
  const entry = { kind: "service-splitter", name: "web", splits: [{ weight: 50 }] };
  const said = (await agent.fetch("PUT", "/v1/config", entry)).text;
  assert.match(said, /weight/);
  await assert.rejects(startTestAgent({ settings: { config_entries: { bootstrap: [entry] } } }), {
    message: `config_entries.bootstrap[0]: ${said}`,
  });
});

test("config_entries.bootstrap: client agents report an invalid kind too", async () => {
  await assert.rejects(
    startTestAgent({
      flags: ["-data-dir=d", "-retry-join=10.0.0.1"],
      settings: { config_entries: { bootstrap: [{ kind: "odd" }] } },
    }),
    /config_entries\.bootstrap\[0\]: invalid config entry kind: odd/,
  );
});

test("the keys of Config are read in any case, and read back as they were written", async () => {
  const get = async (path: string) => (await agent.fetch("GET", `/v1/${path}`)).json();
  const Config = { Protocol: "http", Local_Connect_Timeout_Ms: 5 };
  assert.equal((await put({ Kind: "proxy-defaults", Name: "global", Config })).text, "true");
  assert.deepEqual({ ...(await get("config/proxy-defaults/global")).Config }, Config);
  assert.equal((await put({ Kind: "service-router", Name: "api", Routes: [] })).text, "true");
  assert.equal((await get("discovery-chain/api")).Chain.Protocol, "http");

  // The most specific layer wins, however each spells the key.
  await put({ ...web, Protocol: "grpc", LocalConnectTimeoutMs: 6 });
  const Upstreams = [
    { DestinationName: "api", LocalBindPort: 1 },
    { DestinationName: "db", LocalBindPort: 2, Config: { PROTOCOL: "tcp" } },
  ];
  const Proxy = { DestinationServiceName: "web", Config: { Protocol: "http2" }, Upstreams };
  await agent.fetch("PUT", "/v1/agent/service/register", { Kind: "connect-proxy", Name: "p", Port: 3, Proxy });
  const merged = (await get("agent/service/p")).Proxy;
  assert.deepEqual(
    [merged, ...merged.Upstreams].map((each) => ({ ...each.Config })),
    [{ Protocol: "http2", local_connect_timeout_ms: 6 }, { protocol: "http" }, { PROTOCOL: "tcp" }],
  );
  assert.equal((await get("internal/ui/service-topology/api?kind=")).Protocol, "http");
  const wrong = await put({ Kind: "proxy-defaults", Name: "global", Config: { PROTOCOL: {} } });
  assert.match(wrong.text, /Config.protocol must be a string/);
});
