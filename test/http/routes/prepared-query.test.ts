import assert from "node:assert/strict";
import { queryUpdate } from "../../../src/endpoint/prepared-query.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { decode, queryPacket } from "../../dns/ask.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
    for (const [Node, Address, x] of [
      ["home", "10.0.0.1", 0],
      ["a", "10.0.0.2", 0.1],
      ["b", "10.0.0.3", 0.2],
    ] as const) {
      await agent.fetch("PUT", "/v1/catalog/register", { Node, Address, Service: { Service: "web" } });
      await place(Node, x);
    }
  },
  after: () => agent.stop(),
});

const place = (Node: string, x: number): Promise<unknown> =>
  agent.fetch("PUT", "/v1/coordinate/update", {
    Node,
    Coord: { Vec: [x, 0, 0, 0, 0, 0, 0, 0], Error: 1, Adjustment: 0, Height: 0.00001 },
  });

async function order(headers: Record<string, string> = {}): Promise<string[]> {
  const reply = await agent.fetch("GET", "/v1/query/web/execute", undefined, headers);
  return reply.json().Nodes.map(({ Node }: { Node: { Node: string } }) => Node.Node);
}

test("a prepared query with Near set to a node sorts instances by distance from that node", async () => {
  await agent.fetch("POST", "/v1/query", { Name: "web", Service: { Service: "web", Near: "home" } });
  assert.deepEqual(await order(), ["home", "a", "b"]);
  await place("a", 0.5);
  assert.deepEqual(await order(), ["home", "b", "a"]);
});

test("a prepared query with Near set to _ip sorts by distance from the node with the requester's IP", async () => {
  await agent.fetch("POST", "/v1/query", { Name: "web", Service: { Service: "web", Near: "_ip" } });
  assert.deepEqual(await order({ "X-Forwarded-For": "10.0.0.1, 10.9.9.9" }), ["home", "a", "b"]);
  assert.deepEqual(await order({ "X-Forwarded-For": "10.0.0.3" }), ["b", "a", "home"]);
  const dns = await agent.running.dns(queryPacket("A", "web.query.consul"), "udp", "10.0.0.3");
  assert.deepEqual(
    decode(dns as Uint8Array).answers.map(({ data }) => data),
    ["10.0.0.3", "10.0.0.2", "10.0.0.1"],
  );
  const firsts = new Set<string | undefined>();
  for (let i = 0; i < 50; i++) firsts.add((await order({ "X-Forwarded-For": "10.9.9.9" }))[0]);
  assert.deepEqual(firsts, new Set(["home", "a", "b"]));
});

test("a prepared query template with an overly expensive regular expression is refused", async () => {
  const Template = { Type: "name_prefix_match", Regexp: `(${"a?".repeat(490)}){1000}` };
  const reply = await agent.fetch("POST", "/v1/query", { Name: "", Service: { Service: "web" }, Template });
  assert.equal(reply.status, 500);
  assert.match(reply.text, /^Bad Regexp: .* its repetitions make it larger than 10000 characters$/);
});

test("a new prepared query for a peer is refused, and a stored peer query never returns local instances", async () => {
  const reply = await agent.fetch("POST", "/v1/query", { Name: "web", Service: { Service: "web", Peer: "east" } });
  assert.equal(reply.status, 400, reply.text);
  assert.match(reply.text, /Peer cannot be "east": cluster peering is not supported$/);
  await agent.fetch("POST", "/v1/query", { Name: "web", Service: { Service: "web" } });
  const [{ CreateIndex: _created, ModifyIndex: _modified, ...query }] = (await agent.fetch("GET", "/v1/query")).json();
  assert.equal((await order()).length, 3);
  // As the released version stores it.
  await agent.agent.route.command(
    newRequest(queryUpdate, { ...query, Service: { ...query.Service, Peer: "east" } }, askedBy("")),
  );
  assert.deepEqual(await order(), []);
  assert.equal((await agent.fetch("DELETE", `/v1/query/${query.ID}`)).status, 200);
});

test("a prepared query's failover target at a peer is stored unchanged", async () => {
  const Targets = [{ Peer: "east", Datacenter: "dc2" }];
  const query = { Name: "far", Service: { Service: "web", Failover: { Targets } } };
  const { ID } = (await agent.fetch("POST", "/v1/query", query)).json();
  const [{ Peer, Datacenter }] = (await agent.fetch("GET", `/v1/query/${ID}`)).json()[0].Service.Failover.Targets;
  assert.deepEqual([{ Peer, Datacenter }], Targets);
});
