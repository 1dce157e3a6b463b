import assert from "node:assert/strict";
import { startTestAgent, type TestAgent, type TestReply } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

const register = (Definition: object): Promise<TestReply> =>
  agent.fetch("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Check: { Name: "c", Definition } });

test("a check's definition is shown with Consul's field names, and without empty fields", async () => {
  const header = { Host: ["web"] };
  await register({ http: "http://web", header, interval: "90s", Timeout: 5e9, TCP: "", TLSSkipVerify: false, Odd: 1 });
  const [check] = (await agent.fetch("GET", "/v1/health/node/n")).json();
  assert.deepEqual({ ...check.Definition }, { Interval: "1m30s", Timeout: "5s", HTTP: "http://web", Header: header });
});

test("a check definition that Go clients could not decode is refused", async () => {
  for (const wrong of [{ Header: { Host: "web" } }, { Interval: "soon" }, { HTTP: 80 }]) {
    const reply = await register(wrong);
    assert.equal(reply.status, 400, reply.text);
  }
  assert.deepEqual((await agent.fetch("GET", "/v1/health/node/n")).json(), []);
});

test("a Go client's registration gets weights of 1 for zero, and a check type from its definition", async () => {
  const Service = { ID: "s", Service: "s", Weights: { Passing: 0, Warning: 0 } };
  const Check = {
    Node: "",
    CheckID: "c",
    Type: "",
    Definition: { TCP: "10.0.0.1:80", Interval: "5s", SessionName: "" },
  };
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service, Check });
  const [instance] = (await agent.fetch("GET", "/v1/health/service/s")).json();
  assert.deepEqual({ ...instance.Service.Weights }, { Passing: 1, Warning: 1 });
  assert.equal(instance.Checks[0].Type, "tcp");
});

test("a catalog query for a cluster peer's instances returns an empty list", async () => {
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service: { Service: "s" } });
  for (const area of ["catalog", "health"]) {
    assert.deepEqual((await agent.fetch("GET", `/v1/${area}/service/s?peer=east`)).json(), []);
    assert.equal((await agent.fetch("GET", `/v1/${area}/service/s?peer=`)).json().length, 1);
  }
});

test("a registration with an unknown field or a namespace is refused", async () => {
  const node = { Node: "strict", Address: "10.0.0.1" };
  const table: readonly (readonly [string, object, RegExp])[] = [
    ["register", { ...node, NodeMetas: {} }, /^Request decode failed: json: unknown field "NodeMetas"$/],
    ["register", { ...node, Service: { Service: "a", Tag: ["b"] } }, /unknown field "Tag"$/],
    ["register", { ...node, Check: { Name: "a", TTL: "1s" } }, /unknown field "TTL"$/],
    ["register", { ...node, Service: { Service: "a", Namespace: "b" } }, /Namespaces are a Consul Enterprise feature$/],
    ["deregister", { Node: "strict", Service: "a" }, /unknown field "Service"$/],
  ];
  for (const [verb, body, words] of table) {
    const reply = await agent.fetch("PUT", `/v1/catalog/${verb}`, body);
    assert.deepEqual([reply.status, words.test(reply.text)], [400, true], reply.text);
  }
  assert.equal((await agent.fetch("GET", "/v1/catalog/node/strict")).text.trim(), "null");
});

test("catalog registration accepts both a catalog read's output and the Go client's requests", async () => {
  const Service = { Kind: "", ID: "a", Service: "a", Meta: null, Weights: { Passing: 1, Warning: 1 }, PeerName: "" };
  const Check = { Node: "sent", Name: "c", Status: "passing", Definition: {}, CreateIndex: 7, ModifyIndex: 7 };
  const node = { ID: "", Node: "sent", Address: "10.0.0.1", Datacenter: "", SkipNodeUpdate: false, Locality: null };
  const body = { ...node, Service: { ...Service, CreateIndex: 7, ModifyIndex: 7 }, Check: null, Checks: [Check] };
  assert.equal((await agent.fetch("PUT", "/v1/catalog/register", body)).text.trim(), "true");
});

const SAID_OF_META = "failed inserting service: Invalid Service Meta for node n and serviceID s: ";
const proxy = (more: object, given: object = {}): object => ({
  Kind: "connect-proxy",
  Port: 1,
  ...more,
  Proxy: { DestinationServiceName: "web", ...given },
});

/** The catalog refuses the same invalid services as the agent. */
const cannotBe: readonly (readonly [service: object, said: string | RegExp])[] = [
  [
    { Meta: { "a b": "c" } },
    `${SAID_OF_META}Couldn't load metadata pair ('a b', 'c'): Key contains invalid characters`,
  ],
  [{ Meta: { "": "c" } }, /Key cannot be blank$/],
  [{ Meta: { "consul-a": "c" } }, /Key prefix 'consul-' is reserved for internal use$/],
  [{ Meta: { ["k".repeat(129)]: "c" } }, /Key is too long \(limit: 128 characters\)$/],
  [{ Meta: { k: "c".repeat(513) } }, /Value is too long \(limit: 512 characters\)$/],
  [
    { Meta: Object.fromEntries(Array.from({ length: 65 }, (_, at) => [`k${at}`, ""])) },
    `${SAID_OF_META}Node metadata cannot contain more than 64 key/value pairs`,
  ],
  [{ Kind: "connect-proxy", Port: 1 }, /Proxy\.DestinationServiceName must be non-empty for Connect proxy services/],
  [proxy({}, { DestinationServiceName: "*" }), /must not be a wildcard/],
  [proxy({ Port: 0 }), /^1 error occurred:\n\t\* Port or SocketPath must be set for a connect-proxy\n\n$/],
  [proxy({ Connect: { Native: true } }), /A Proxy cannot also be Connect Native/],
  [proxy({}, { Upstreams: [{ DestinationName: "db" }] }), /upstream local bind port/],
  [proxy({}, { Upstreams: [{ LocalBindPort: 5 }] }), /upstream destination name cannot be empty/],
  [{ Kind: "mesh-gateway" }, /Port must be non-zero for a mesh-gateway/],
  [{ Kind: "terminating-gateway" }, /Port must be non-zero for a terminating-gateway/],
  [{ Kind: "ingress-gateway", Proxy: { DestinationServiceName: "a" } }, /DestinationServiceName .* invalid/],
  [{ Connect: { Native: true } }, /Port or SocketPath must be set for a Connect native service/],
  [{ Port: 1, Ports: [{ Name: "a", Port: 1, Default: true }] }, /Cannot set both Port and Ports/],
  [{ Ports: [{ Port: 1, Default: true }] }, /Ports\.Name cannot be empty/],
  [{ Ports: [{ Name: "a", Default: true }] }, /Ports\.Port must be greater than zero/],
  [{ Ports: [{ Name: "a", Port: 1 }] }, /One of the Ports must be marked as Default/],
  [
    {
      Ports: [
        { Name: "a", Port: 1, Default: true },
        { Name: "a", Port: 2 },
      ],
    },
    /Ports\.Name "a" has to be unique/,
  ],
  [
    {
      Ports: [
        { Name: "a", Port: 1, Default: true },
        { Name: "b", Port: 2, Default: true },
      ],
    },
    /Only one port can be marked as default/,
  ],
  [{ Weights: { Passing: 1, Warning: -1 } }, /Warning must be greater or equal than 0/],
  [{ Weights: { Passing: 70_000, Warning: 1 } }, /DNS Weight must be between 0 and 65535/],
  [{ Locality: { Zone: "z" } }, /zone cannot be set without region/],
  [{ TaggedAddresses: { lan_ipv4: { Address: "::1", Port: 1 } } }, /"lan_ipv4" must be a valid ipv4 address/],
];

test("the catalog refuses an invalid service, and a transaction refuses invalid metadata and weights", async () => {
  const node = { Node: "n", Address: "10.0.0.1" };
  await agent.fetch("PUT", "/v1/catalog/register", node);
  const before = agent.agent.server.appliedIndex;
  const matches = (said: string, wanted: string | RegExp): void =>
    typeof wanted === "string" ? assert.equal(said, wanted) : assert.match(said, wanted);
  for (const [service, wanted] of cannotBe) {
    const Service = { ID: "s", Service: "s", ...service };
    const reply = await agent.fetch("PUT", "/v1/catalog/register", { ...node, Service });
    matches(reply.text, wanted);
    assert.equal(reply.status, 500);
    if (!("Meta" in service || "Weights" in service)) continue;
    const operations = [
      { KV: { Verb: "set", Key: "a" } },
      { Service: { Verb: "set", Node: "n", Service } },
      { Node: { Verb: "set", Node: {} } },
    ];
    const txn = await agent.fetch("PUT", "/v1/txn", operations);
    assert.equal(txn.status, 409, txn.text);
    const [first, second] = txn.json().Errors;
    matches(first.What, wanted);
    assert.deepEqual([first.OpIndex, second], [1, { OpIndex: 2, What: "Must provide node" }]);
  }
  assert.equal(agent.agent.server.appliedIndex, before);
});

test('the catalog stores any check status, but counts only "passing" as passing', async () => {
  const node = { Node: "n", Address: "10.0.0.1", Service: { Service: "worded" } };
  const check = (Name, Status) => ({ Node: "n", Name, Status });
  const Checks = [check("a", "maintenance"), check("b", "")];
  assert.equal((await agent.fetch("PUT", "/v1/catalog/register", { ...node, Checks })).status, 200);
  const txn = await agent.fetch("PUT", "/v1/txn", [{ Check: { Verb: "set", Check: check("b", "unknown") } }]);
  assert.equal(txn.status, 200, txn.text);
  const stored = (await agent.fetch("GET", "/v1/health/node/n")).json();
  assert.deepEqual(
    stored.map(({ Status }) => Status),
    ["maintenance", "unknown"],
  );
  assert.equal((await agent.fetch("GET", "/v1/health/state/maintenance")).json().length, 1);
  assert.deepEqual((await agent.fetch("GET", "/v1/health/service/worded?passing")).json(), []);
});

test("a transaction can delete a stored service that fails current validation", async () => {
  const Service = { ID: "s", Service: "s", Kind: "connect-proxy", Meta: { "a b": "c" } };
  for (const Verb of ["delete", "get"]) {
    const reply = await agent.fetch("PUT", "/v1/txn", [{ Service: { Verb, Node: "n", Service } }]);
    assert.doesNotMatch(reply.text, /Invalid Service Meta|DestinationServiceName/);
  }
});

test("a proxy definition may mix snake_case and CamelCase, and is shown with Consul's field names", async () => {
  const Service = {
    Service: "web-proxy",
    Kind: "connect-proxy",
    Port: 1,
    Proxy: {
      destination_service_name: "web",
      Config: { a: { b: 1 } },
      Upstreams: [{ DestinationName: "db", LocalBindPort: 5 }],
    },
  };
  const reply = await agent.fetch("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service });
  assert.equal(reply.text, "true");
  const [instance] = (await agent.fetch("GET", "/v1/catalog/connect/web")).json();
  assert.deepEqual(instance.ServiceProxy, {
    Mode: "",
    MeshGateway: {},
    Expose: {},
    DestinationServiceName: "web",
    Config: { a: { b: 1 } },
    // Only the agent fills in the type.
    Upstreams: [{ DestinationType: "", DestinationName: "db", Datacenter: "", LocalBindPort: 5, MeshGateway: {} }],
  });
});

test("a registration for a cluster peer is refused instead of being stored as local", async () => {
  const node = { Node: "n", Address: "10.0.0.1" };
  const PeerName = "east";
  for (const [path, body] of [
    ["/v1/catalog/register", { ...node, PeerName }],
    ["/v1/catalog/register", { ...node, Service: { Service: "a", PeerName } }],
    ["/v1/catalog/register", { ...node, Check: { Name: "a", PeerName } }],
    ["/v1/catalog/deregister", { Node: "n", PeerName }],
    ["/v1/txn", [{ Node: { Verb: "set", Node: { ...node, PeerName } } }]],
    ["/v1/txn", [{ Service: { Verb: "set", Node: "n", Service: { Service: "a", PeerName } } }]],
    ["/v1/txn", [{ Check: { Verb: "set", Check: { Node: "n", Name: "a", PeerName } } }]],
  ] as const) {
    const reply = await agent.fetch("PUT", path, body);
    assert.equal(reply.status, 400, reply.text);
    assert.match(reply.text, /PeerName cannot be "east": cluster peering is not supported$/);
  }
  assert.equal((await agent.fetch("GET", "/v1/catalog/node/n")).json(), null);
});

test("a check state is case-insensitive, like the names of nodes and services", async () => {
  await register({});
  for (const [state, names] of [
    ["critical", ["c"]],
    ["Critical", ["c"]],
    ["PASSING", ["serfHealth"]],
    ["Any", ["c", "serfHealth"]],
    ["none", []],
  ] as const) {
    const checks: { CheckID: string }[] = (await agent.fetch("GET", `/v1/health/state/${state}`)).json();
    assert.deepEqual(checks.map(({ CheckID }) => CheckID).sort(), names, state);
  }
});

test("the health of a local service is returned as text if the client prefers text", async () => {
  for (const [accept, type] of [
    ["text/plain", "text/plain"],
    ["text/plain, */*", "text/plain"],
    ["application/json, text/plain", "application/json"],
    ["*/*", "application/json"],
  ] as const) {
    const reply = await agent.fetch("GET", "/v1/agent/health/service/name/none", undefined, { accept });
    assert.deepEqual([reply.status, reply.header("content-type")], [404, type], accept);
  }
});
