// A client agent gets only the changed instances of a service, and must still answer exactly as a server does.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { decodeReply, decodeRequest, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { FORWARD_PATH, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { concat } from "../../../src/util/bytes.ts";
import { ok, ROOT, send, withAcls } from "../../server/acl/acl-cluster.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

const INSTANCES = 20;

describe("the instances of a service at a client agent", () => {
  let cluster: Cluster;
  let server: Node;
  let client: Node;
  /** How many rows the server's last reply had. */
  let sentRows = -1;
  let alter = (call: WireRequest): object => call;

  async function put(path: string, body: object) {
    const reply = await cluster.run(server.fetch("PUT", `/v1/catalog/${path}`, JSON.stringify(body)));
    assert.equal(reply.status, 200, reply.text);
  }
  const register = (at: number, Status = "passing", Port = 80, Address = "10.1.0.1") =>
    put("register", { Node: `n${at}`, Address, Service: { Service: "web", Port }, Check: { Name: "disk", Status } });
  async function read(node: Node, query = "") {
    const reply = await node.fetch("GET", `/v1/health/service/web?${query}`);
    assert.equal(reply.status, 200, reply.text);
    return { index: reply.header("x-consul-index"), text: reply.text };
  }
  const compare = async (query = "") =>
    assert.deepEqual(await cluster.run(read(client, query)), await cluster.run(read(server, query)));

  before(async () => {
    cluster = await Cluster.federate(["dc1"], 1);
    server = cluster.nodes[0]!;
    client = await cluster.join("client");
    await cluster.advance(2000);
    for (let at = 0; at < INSTANCES; at++) await register(at);
    const carry = cluster.carry.bind(cluster);
    cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
      const call = path === FORWARD_PATH ? (decode(decodeRequest(bytes).body) as WireRequest) : null;
      if (call?.name !== "health.service") return carry(sender, address, path, bytes, timeoutMs);
      const altered = concat([encodeRequestHead(decodeRequest(bytes)), encode(alter(call))]);
      const reply = await carry(sender, address, path, altered, timeoutMs);
      sentRows = (decode(decodeReply(reply)) as { value: unknown[] }).value.length;
      return reply;
    };
  });
  after(() => cluster.stop());

  test("each mode of consistency asks the server, which sends only what has changed", async () => {
    for (const [at, mode] of ["", "stale", "consistent"].entries()) {
      await compare(mode);
      assert.equal(sentRows, at === 0 ? INSTANCES : 0);
      await register(at, "critical");
      await compare(mode);
      assert.equal(sentRows, 1);
    }
  });

  test("a blocking query gets one row for one change", async () => {
    const { index } = await cluster.run(read(client));
    const waiting = read(client, `index=${index}`);
    await cluster.advance(100);
    await register(7, "warning");
    assert.deepEqual(await cluster.run(waiting), await cluster.run(read(server)));
    assert.equal(sentRows, 1);
  });

  test("a server that ignores the known rows, as 0.3.0 does, is understood", async () => {
    alter = (call) => ({ ...call, known: undefined });
    await register(8, "warning");
    await compare();
    alter = (call) => call;
    assert.equal(sentRows, INSTANCES);
  });

  test("a blocking query asks again if its rows were dropped while it waited", async () => {
    const { index } = await cluster.run(read(client));
    const waiting = read(client, `index=${index}`);
    await cluster.advance(100);
    alter = (call) => ({ ...call, known: undefined });
    await compare();
    alter = (call) => call;
    await register(10, "warning");
    assert.deepEqual(await cluster.run(waiting), await cluster.run(read(server)));
    assert.equal(sentRows, INSTANCES);
  });

  test("a restarted server sends all rows again", async () => {
    await compare();
    await register(9, "warning");
    await server.crash();
    await cluster.run(server.restart());
    await cluster.untilLeader([server]);
    await compare();
    assert.equal(sentRows, INSTANCES);
  });

  test("after any changes, the answers are those of the server", async () => {
    const below = (count: number) => cluster.random.below(count);
    for (let step = 0; step < 200; step++) {
      const at = below(INSTANCES);
      const removed = [{}, { ServiceID: "web" }, { CheckID: "disk" }][below(9)];
      if (removed === undefined)
        await register(at, ["passing", "critical"][below(2)], 80 + below(2), `10.1.0.${1 + below(2)}`);
      else await put("deregister", { Node: `n${at}`, ...removed });
      await compare(["", "passing", "pretty", "filter=Service.Port==81"][below(4)]);
    }
  });
});

test("a client agent shows no known instance to a token that may not read it, or no longer may", async (t) => {
  const cluster = await Cluster.federate(["dc1"], 1, { config: withAcls() });
  t.after(() => cluster.stop());
  const server = cluster.nodes[0]!;
  const client = await cluster.join("client");
  await cluster.advance(2000);
  for (const Node of ["a", "b"])
    await ok(server, "PUT catalog/register", { Node, Address: "10.1.0.1", Service: { Service: "web" } });
  const policy = (node: string) => ({
    Name: "one-node",
    Rules: `service "web" { policy = "read" } node "${node}" { policy = "read" }`,
  });
  const { ID } = await ok(server, "PUT acl/policy", policy("a"));
  const { SecretID, AccessorID } = await ok(server, "PUT acl/token", { Policies: [{ ID }] });
  const nodesFor = async (token: string) =>
    (await ok(client, "GET health/service/web", undefined, token)).map(({ Node }) => Node.Node);

  assert.deepEqual(await nodesFor(ROOT), ["a", "b"]);
  assert.deepEqual(await nodesFor(SecretID), ["a"]);
  assert.deepEqual(await nodesFor(""), []);
  await ok(server, `PUT acl/policy/${ID}`, policy("b"));
  assert.deepEqual(await nodesFor(SecretID), ["b"]);
  await ok(server, `DELETE acl/token/${AccessorID}`);
  assert.equal((await cluster.run(send(client, "GET health/service/web", undefined, SecretID))).status, 403);
  assert.deepEqual(await nodesFor(ROOT), ["a", "b"]);
});
