import assert from "node:assert/strict";
import { test } from "node:test";
import type { XdsServiceStatus } from "../../../../src/types/xds.ts";
import { Cluster } from "../../../server/cluster.ts";
import { FakeClient } from "./fake-client.ts";

test("without servers a client keeps what it has, also at a restarted agent, and the survey says who answered", async () => {
  const cluster = await Cluster.start(1);
  try {
    const server = await cluster.untilLeader();
    const agent = await cluster.join("client");
    const idle = await cluster.join("client");
    const refusing = await cluster.join("client");
    const gone = await cluster.join("client");
    const register = (Port: number) => {
      const body = { Node: "x", Address: "10.9.0.1", Service: { ID: `${Port}`, Service: "api", Port } };
      return cluster.run(server.fetch("PUT", "/v1/catalog/register", body));
    };
    await register(1);
    const client = new FakeClient(agent.running!.agent, { services: ["api"] });
    await cluster.until(() => client.ports.length === 1, "the client has the instance");
    await cluster.until(() => server.running!.agent.members(false).length === 5, "all have joined");

    refusing.running!.agent.network.memberActions.delete("xds.ask");
    await gone.crash();
    const survey = async (query = ""): Promise<XdsServiceStatus> =>
      (await cluster.run(idle.fetch("GET", `/v1/xds/service/api${query}`))).json();
    const { Agents, Asked, NotAsked } = await survey();
    assert.deepEqual(
      [Asked, NotAsked, ...Agents.map(({ Node, Status, Clients }) => `${Node} ${Status} ${Clients[0]?.State}`)],
      [
        5,
        0,
        `${agent.name} answered accepted`,
        `${refusing.name} no-answer undefined`,
        `${gone.name} no-answer undefined`,
      ],
    );
    assert.deepEqual(await survey(`?node=${idle.name}`), { Service: "api", Agents: [], Asked: 1, NotAsked: 0 });

    await server.crash();
    client.received.length = 0;
    await cluster.advance(60_000);
    const late = new FakeClient(agent.running!.agent, { services: ["api"] });
    await cluster.until(() => late.ports.length === 1, "a new client gets the last values");
    assert.deepEqual([client.received, client.ended], [[], ""]);
    const [status] = (await cluster.run(agent.fetch("GET", "/v1/agent/xds/clients"))).json();
    assert.match(JSON.stringify(status.Problems), /Cannot read the instances of \\"api\\"/);
    const polled = await cluster.run(agent.fetch("POST", "/v3/discovery:endpoints", { resource_names: ["api"] }));
    assert.equal(polled.status, 500);

    await agent.crash();
    await agent.restart();
    const back = new FakeClient(agent.running!.agent, { services: ["api"], version: "v" });
    back.ask("cluster", [...client.has.cluster.keys()]);
    back.ask("endpoints", [...client.has.endpoints.keys()]);
    await cluster.advance(60_000);
    assert.deepEqual([back.received, back.ended], [[], ""]);
    await server.restart();
    await cluster.untilLeader();
    await register(2);
    await cluster.until(() => back.ports.length === 2, "the client has both instances", 120_000);
  } finally {
    await cluster.stop();
  }
});
