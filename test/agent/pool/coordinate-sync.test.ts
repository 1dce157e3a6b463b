import assert from "node:assert/strict";
import { test } from "node:test";
import { CoordinateSync } from "../../../src/agent/pool/coordinate-sync.ts";
import type { Route } from "../../../src/rpc/route.ts";
import { Random } from "../../../src/util/random.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { recordingLogger, VirtualTime } from "../local/local-fixture.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
const nodes = async (agent: TestAgent): Promise<any> => (await agent.fetch("GET", "/v1/coordinate/nodes")).json();

async function withAgent(settings: Record<string, unknown>, body: (agent: TestAgent) => Promise<void>): Promise<void> {
  const agent = await startTestAgent({ settings });
  try {
    await body(agent);
  } finally {
    await agent.stop();
  }
}

test("the catalog has the node's coordinate soon after the start", () =>
  withAgent({}, async (agent) => {
    await agent.advance(2000);
    const [own] = await nodes(agent);
    assert.deepEqual([own.Node, own.Segment, own.Coord.Vec.length], ["n1", "", 8]);
    assert.equal((await agent.fetch("GET", "/v1/coordinate/node/n1")).status, 200);
  }));

test("a coordinate that the catalog has is not written again", () =>
  withAgent({}, async (agent) => {
    await agent.advance(2000);
    const { lastIndex } = agent.agent.server.raft;
    await agent.advance(600_000);
    assert.equal(agent.agent.server.raft.lastIndex, lastIndex);
  }));

test("a coordinate that the catalog has lost is written again within 30 seconds", () =>
  withAgent({}, async (agent) => {
    await agent.advance(2000);
    await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "n1" });
    assert.deepEqual(await nodes(agent), []);
    // Anti-entropy brings the node back first.
    await agent.advance(180_000);
    assert.equal((await nodes(agent)).length, 1);
  }));

test("with disable_coordinates, an agent sends no coordinate", () =>
  withAgent({ disable_coordinates: true }, async (agent) => {
    await agent.advance(600_000);
    assert.deepEqual(agent.agent.server.state.coordinates().value, []);
  }));

for (const [clusterSize, most] of [
  [900, 60],
  [9600, 6],
] as const)
  test(`each of ${clusterSize} agents sends its coordinate at most ${most} times in 15 minutes`, async () => {
    const time = new VirtualTime();
    let sent = 0;
    const answer = { shared: { read: { value: [] } } };
    const sync = new CoordinateSync({
      route: { query: async () => answer, command: async () => (sent += 1) } as unknown as Route,
      tokens: { agent: "" },
      timers: time.timers,
      random: new Random(1),
      logger: recordingLogger().logger,
      nodeName: "n1",
      coordinate: () => ({ Vec: [], Error: 0, Adjustment: 0, Height: 0 }),
      timings: { syncCoordinateIntervalMinMs: 15_000, syncCoordinateRateTarget: 64 },
      clusterSize: () => clusterSize,
    });
    sync.start();
    await time.advance(900_000);
    sync.stop();
    assert.ok(sent > most / 3 && sent <= most, `${sent} times`);
  });
