import assert from "node:assert/strict";
import { test } from "node:test";
import { CoordinateSync } from "../../../src/agent/pool/coordinate-sync.ts";
import type { Route } from "../../../src/rpc/route/route.ts";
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

test("a node's coordinate reaches the catalog soon after startup", () =>
  withAgent({}, async (agent) => {
    await agent.advance(2000);
    const [own] = await nodes(agent);
    assert.deepEqual([own.Node, own.Segment, own.Coord.Vec.length], ["n1", "", 8]);
    assert.equal((await agent.fetch("GET", "/v1/coordinate/node/n1")).status, 200);
  }));

test("an agent does not rewrite a coordinate that is already in the catalog", () =>
  withAgent({}, async (agent) => {
    await agent.advance(2000);
    const { lastIndex } = agent.agent.server.raft;
    await agent.advance(600_000);
    assert.equal(agent.agent.server.raft.lastIndex, lastIndex);
  }));

test("an agent rewrites its coordinate within 30 seconds if the catalog loses it", () =>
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

/** Runs one agent's sync against a scripted catalog, and returns its requests. */
async function requestsOf({ clusterSize = 1, forMs = 900_000, seed = 1, hasNode = true, moves = false }) {
  const time = new VirtualTime();
  const requests: { name: string; atMs: number }[] = [];
  const startMs = time.timers.now;
  const send = async ({ endpoint: { name } }: { endpoint: { name: string } }) => {
    requests.push({ name, atMs: time.timers.now - startMs });
    return { shared: { read: { value: name === "coordinate.node" ? [] : hasNode ? {} : null } } };
  };
  const sync = new CoordinateSync({
    route: { query: send, command: send } as unknown as Route,
    tokens: { agent: "" },
    timers: time.timers,
    random: new Random(seed),
    logger: recordingLogger().logger,
    nodeName: "n1",
    coordinate: () => ({ Vec: [], Error: 0, Adjustment: 0, Height: moves ? time.timers.now : 0 }),
    timings: { syncCoordinateIntervalMinMs: 15_000, syncCoordinateRateTarget: 64 },
    clusterSize: () => clusterSize,
  });
  sync.start();
  await time.advance(forMs);
  sync.stop();
  return requests;
}

for (const [clusterSize, most] of [
  [900, 60],
  [9600, 6],
] as const)
  test(`each of ${clusterSize} agents sends its coordinate at most ${most} times in 15 minutes`, async () => {
    const sent = (await requestsOf({ clusterSize })).filter(({ name }) => name === "coordinate.update").length;
    assert.ok(sent > most / 3 && sent <= most, `${sent} times`);
  });

test("an agent whose coordinate keeps changing sends updates without rereading the catalog", async () => {
  const names = (await requestsOf({ moves: true })).map(({ name }) => name);
  assert.ok(names.length > 30);
  assert.deepEqual(new Set(names.slice(2)), new Set(["coordinate.update"]));
});

test("coordinate sync backs off while the agent's node is missing from the catalog", async () => {
  const looks = (await requestsOf({ hasNode: false, forMs: 60_000 })).filter(({ name }) => name === "coordinate.node");
  assert.deepEqual(
    looks.map(({ atMs }) => atMs / 1000),
    [1, 2, 4, 8, 16, 31, 46],
  );
});

test("agents that start together in a large cluster stagger their first coordinate updates", async () => {
  const seconds = new Set<number>();
  for (let seed = 0; seed < 40; seed++) {
    const [first, ...others] = await requestsOf({ clusterSize: 1000, forMs: 17_000, hasNode: false, seed });
    seconds.add(Math.floor((first?.atMs as number) / 1000));
    assert.ok(others.length <= 3, "it looks for its node at the cluster's rate");
  }
  assert.ok(seconds.size >= 10 && !seconds.has(Number.NaN), [...seconds].join());
});
