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

test("equally near instances take turns in DNS and over HTTP, after those of the node that asks", async () => {
  const { nodeName } = agent.running.agent.config;
  const register = (Node: string, at: number) =>
    agent.fetch("PUT", "/v1/catalog/register", {
      Node,
      Address: "10.1.0.1",
      SkipNodeUpdate: true,
      Service: { ID: `db${at}`, Service: "db", Address: `10.2.0.${at}`, Port: at },
    });
  // None of these nodes has coordinates.
  for (const at of [1, 2, 3, 4, 5]) await register(`away-${at}`, at);
  await agent.fetch("POST", "/v1/query", { Name: "db", Service: { Service: "db", Near: "_agent" } });
  const byDns = (type: "A" | "SRV") => async () =>
    decode(
      (await agent.running.dns(queryPacket(type, "db.query.consul"), "udp", "10.0.0.3")) as Uint8Array,
    ).answers.map(({ data }) => Number(type === "A" ? data.split(".")[3] : data.port));
  const byHttp = async () =>
    (await agent.fetch("GET", "/v1/query/db/execute")).json().Nodes.map(({ Service }) => Service.Port);
  const seenAt = async (ask: () => Promise<number[]>, ...places: number[]) => {
    const answers = [];
    for (let count = 0; count < 200; count++) answers.push(await ask());
    return places.map((place) => [...new Set(answers.map((each) => each[place]))].sort().join(""));
  };
  for (const ask of [byDns("A"), byDns("SRV"), byHttp]) assert.deepEqual(await seenAt(ask, 0), ["12345"]);
  for (const at of [6, 7]) await register(nodeName, at);
  for (const ask of [byDns("A"), byDns("SRV"), byHttp])
    assert.deepEqual(await seenAt(ask, 0, 1, 2), ["67", "67", "12345"]);
});

const everyString = (text: string) => ({
  Service: text,
  Near: text,
  Tags: [text],
  IgnoreCheckIDs: [text],
  NodeMeta: { a: text },
  ServiceMeta: { a: text },
});

test("a template fills in every string of Service", async () => {
  const Template = { Type: "name_prefix_match" };
  const failovers = (text: string) => [{ Datacenters: [text] }, { Targets: [{ Peer: text, Datacenter: text }] }];
  for (const [at, Failover] of failovers("${name.suffix}").entries()) {
    const Service = { ...everyString("${name.suffix}"), Failover };
    await agent.fetch("POST", "/v1/query", { Name: `t${at}-`, Template, Service });
    const filled = JSON.stringify((await agent.fetch("GET", `/v1/query/t${at}-api/explain`)).json().Query.Service);
    assert.doesNotMatch(filled, /\$\{/);
    assert.equal(filled.split('"api"').length, JSON.stringify(Service).split("${").length);
  }
});

test("a template with a mistyped variable in any string is refused, and the stored one goes on working", async () => {
  const stored = { Name: "all-", Template: { Type: "name_prefix_match" }, Service: { Service: "${name.suffix}" } };
  const { ID } = (await agent.fetch("POST", "/v1/query", stored)).json();
  for (const [field, value] of Object.entries(everyString("${name.ful}"))) {
    const reply = await agent.fetch("PUT", `/v1/query/${ID}`, {
      ...stored,
      Service: { Service: "web", [field]: value },
    });
    assert.match(reply.text, /Bad format '\$\{name\.ful/, field);
  }
  assert.equal((await agent.fetch("GET", "/v1/query/all-web/execute")).json().Nodes.length, 3);
});
