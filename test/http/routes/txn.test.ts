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

const txn = (...operations: object[]): Promise<TestReply> => agent.fetch("PUT", "/v1/txn", operations);
const kv = (Verb: string, Key: string, more: object = {}): object => ({ KV: { Verb, Key, ...more } });
const node = { Node: { Verb: "set", Node: { Node: "n", Address: "10.0.0.1", Datacenter: "elsewhere" } } };
const appliedIndex = (): number => agent.agent.server.appliedIndex;

test("a read-only transaction returns the query headers and adds no Raft log entry", async () => {
  await txn(kv("set", "a", { Value: "MQ==" }));
  const before = appliedIndex();
  const reply = await txn(kv("get", "a"), kv("check-not-exists", "b"));
  assert.equal(reply.status, 200);
  assert.deepEqual([reply.header("x-consul-knownleader"), reply.header("x-consul-lastcontact")], ["true", "0"]);
  const { Results, Errors, ...meta } = reply.json();
  assert.equal(Results[0].KV.Value, "MQ==");
  assert.deepEqual(
    { ...meta },
    {
      Index: 1,
      KnownLeader: true,
      LastContact: 0,
      ConsistencyLevel: "",
      NotModified: false,
      Backend: 0,
      ResultsFilteredByACLs: false,
    },
  );
  assert.equal(Errors, null);
  assert.equal(appliedIndex(), before);
});

test("a read-only transaction never blocks, even with ?index", async () => {
  let answered = false;
  void agent.fetch("PUT", "/v1/txn?index=3", [kv("get-or-empty", "a")]).then(() => (answered = true));
  await agent.settle();
  assert.ok(answered);
});

test("a write transaction returns no query headers", async () => {
  const reply = await txn(kv("set", "a", { Value: "MQ==" }), kv("get", "a"));
  assert.equal(reply.header("x-consul-knownleader"), null);
  assert.deepEqual(Object.keys(reply.json()), ["Results", "Errors"]);
});

test("an unknown transaction verb is refused before anything is read", async () => {
  const reply = await txn(kv("odd", "a"), kv("get", "none"));
  assert.equal(reply.status, 409);
  assert.equal(reply.header("x-consul-knownleader"), "false");
  const { Errors, Index, KnownLeader } = reply.json();
  assert.deepEqual([Errors, Index, KnownLeader], [[{ OpIndex: 0, What: "unknown KV operation: odd" }], 0, false]);
});

test("a transaction's validation errors are reported together, and nothing is written to the Raft log", async () => {
  const before = appliedIndex();
  const reply = await txn(
    kv("set", "a", { Value: "MQ==" }),
    { Node: { Verb: "set", Node: { Node: "", Address: "x" } } },
    { Node: { Verb: "set", Node: { Node: "n", ID: "not-a-uuid", Address: "x" } } },
    { Service: { Verb: "set", Node: "n", Service: {} } },
    { Service: { Verb: "delete", Node: "n", Service: { ID: "web" } } },
    { Service: { Verb: "set", Node: "n", Service: { Service: "web", Address: "0.0.0.0" } } },
  );
  assert.equal(reply.status, 409);
  const { Results, Errors } = reply.json();
  assert.equal(Results, null);
  assert.deepEqual(
    Errors.map(({ OpIndex, What }: { OpIndex: number; What: string }) => [OpIndex, What]),
    [
      [1, "Must provide node"],
      [2, "Bad node ID: 'not-a-uuid' is not a UUID"],
      [3, "service name (Service.Service) is required; both Service ID (Service.ID) and Service Name cannot be empty"],
      [4, "Must provide service name (Service.Service) when service ID is provided"],
      [5, "Invalid service address"],
    ],
  );
  assert.equal(appliedIndex(), before);
});

test("transaction results have Consul's shape, with node datacenters and null for unset fields", async () => {
  const reply = await txn(
    node,
    { Service: { Verb: "set", Node: "n", Service: { Service: "web", Port: 80 } } },
    { Check: { Verb: "set", Check: { Node: "n", CheckID: "c", Name: "c", Status: "passing" } } },
    kv("set", "empty"),
    kv("get", "empty"),
  );
  const [first, second, third, , fifth] = reply.json().Results;
  assert.equal(first.Node.Datacenter, "dc1");
  assert.deepEqual([second.Service.ID, second.Service.Tags, second.Service.Node], ["web", null, undefined]);
  assert.deepEqual(second.Service.Proxy, { Mode: "", MeshGateway: {}, Expose: {} });
  assert.equal(third.Check.ServiceTags, null);
  assert.equal(fifth.KV.Value, null);
  assert.equal((await agent.fetch("GET", "/v1/catalog/node/n")).json().Node.Datacenter, "dc1");
});

test("a transaction reads a node and a service by their IDs alone", async () => {
  const ID = "22222222-2222-2222-2222-222222222222";
  await txn(
    { Node: { Verb: "set", Node: { Node: "n", ID, Address: "10.0.0.1" } } },
    { Service: { Verb: "set", Node: "n", Service: { ID: "web1", Service: "web" } } },
  );
  const reply = await txn(
    { Node: { Verb: "get", Node: { ID } } },
    { Service: { Verb: "get", Node: "n", Service: { ID: "web1" } } },
  );
  assert.equal(reply.status, 200, reply.text);
  const [{ Node }, { Service }] = reply.json().Results;
  assert.deepEqual([Node.Node, Service.Service], ["n", "web"]);
});

test("a transaction operation with two types is refused, not half applied", async () => {
  const reply = await txn({ ...kv("set", "a"), ...node });
  assert.equal(reply.status, 400);
  assert.match(reply.text, /an operation has more than one of KV, Node, Service and Check/);
  assert.equal((await agent.fetch("GET", "/v1/kv/a")).status, 404);
});

test("a transaction accepts the default namespace, and refuses other namespaces as Enterprise-only", async () => {
  assert.equal((await txn(kv("set", "a", { Namespace: "default", Partition: "" }))).status, 200);
  const reply = await txn(kv("set", "b", { Namespace: "team" }));
  assert.equal(reply.status, 400);
  assert.match(reply.text, /unknown field "Namespace" - Namespaces are a Consul Enterprise feature$/);
});
