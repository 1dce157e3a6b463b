import assert from "node:assert/strict";
import { test } from "node:test";
import { coordinateUpdate } from "../../../src/endpoint/coordinate.ts";
import { newRequest } from "../../../src/rpc/request.ts";
import type { Coordinate } from "../../../src/types/records.ts";
import { ORIGIN } from "../../../src/util/vivaldi.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `node-${at}`);

async function withNodes(count: number, body: (agent: TestAgent) => Promise<void>): Promise<void> {
  const agent = await startTestAgent({ settings: { disable_coordinates: true } });
  try {
    for (const Node of names(count)) await agent.fetch("PUT", "/v1/catalog/register", { Node, Address: "10.0.0.1" });
    await body(agent);
  } finally {
    await agent.stop();
  }
}

/** Sends a node's coordinate as its own agent does, or as a client of that agent at `remoteAddress`. */
async function send({ agent }: TestAgent, Node: string, Height: number, remoteAddress = "", more = {}): Promise<void> {
  const Coord = { ...ORIGIN, Height } as Coordinate;
  const origin = { token: "", datacenter: "", source: { remoteAddress, agentName: Node } };
  await agent.route.command(newRequest(coordinateUpdate, [{ Node, Segment: "", Coord, ...more }], origin));
}

const heights = ({ agent }: TestAgent): Map<string, number> =>
  new Map(agent.server.state.coordinates().value.map(({ Node, Coord }) => [Node, Coord.Height]));

test("the leader stores 200 agents' coordinates in ten log entries within five seconds", () =>
  withNodes(200, async (agent) => {
    const { raft } = agent.agent.server;
    for (const height of [1, 2]) {
      const before = raft.lastIndex;
      for (const name of names(200)) await send(agent, name, height);
      await agent.advance(5000);
      assert.deepEqual(heights(agent), new Map(names(200).map((name) => [name, height])));
      assert.equal(raft.lastIndex - before, 10);
    }
  }));

test("the leader stores an interval's first coordinate updates, and updates from API clients, without batching", () =>
  withNodes(10, async (agent) => {
    for (const name of names(9)) await send(agent, name, 1);
    assert.deepEqual([...heights(agent).keys()], names(8));
    await send(agent, "node-9", 1, "10.0.0.2");
    assert.equal(heights(agent).get("node-9"), 1);
  }));

test("the leader refuses a malformed coordinate, and stores the rest of the batch", () =>
  withNodes(10, async (agent) => {
    for (const name of names(9)) await send(agent, name, 1);
    await assert.rejects(send(agent, "node-9", 1, "", { Coord: { ...ORIGIN, Vec: new Uint8Array(8) } }));
    await agent.advance(5000);
    assert.deepEqual([...heights(agent).keys()], names(9));
  }));
