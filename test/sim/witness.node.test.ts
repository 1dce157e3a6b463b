// Measures how long writes stall when one of two servers with a witness dies. Virtual time excludes machine noise.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { rest, whenRested } from "./event-queue.ts";
import { makeScenario } from "./scenario.ts";
import type { SimAgent } from "./sim-agent.ts";
import { World } from "./world.ts";

const ROUNDS = 4;
const GAP_MS_MAX = 2000;

test("simulator: with a witness, writes resume within two seconds after the leader of two servers dies", async (t) => {
  const scenario = makeScenario(1, [], { witness: true });
  const world = new World(
    { ...scenario, settings: { ...scenario.settings, electionTimeoutMs: 500, joining: false } },
    false,
  );
  const { events, network, nodes } = world;
  await rest();
  await setImmediate();
  world.populate();
  world.begin();
  const far = world.witness?.host;
  // The latency to and from the Worker.
  network.add({
    kind: "far",
    delayMs: (random) => 15 + 10 * random.float(),
    applies: (a, b) => a === far || b === far,
  });

  const pass = async (ms: number): Promise<void> => {
    const untilMs = world.now + ms;
    while (events.step(untilMs)) await new Promise<void>((resolve) => whenRested(resolve));
    events.now = untilMs;
  };
  let dead: SimAgent | null = null;
  let lastMs = 0;
  let gapMs = 0;
  const write = (): void => {
    const alive = nodes.find((node) => node.up && node !== dead) as SimAgent;
    const next = (): void => void events.after(5, write);
    void alive.request("PUT", "/v1/kv/a", "x").then(({ status }) => {
      if (status === 200) {
        gapMs = Math.max(gapMs, world.now - lastMs);
        lastMs = world.now;
      }
      next();
    }, next);
  };
  // Wait for the witness to become a voter.
  await pass(10_000);
  lastMs = world.now;
  write();
  const gaps: number[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    await pass(2000 + 137 * round);
    dead = world.leader as SimAgent;
    gapMs = 0;
    dead.crash();
    await pass(5000);
    gaps.push(Math.round(gapMs));
    world.start(dead);
    dead = null;
    await pass(8000);
  }
  t.diagnostic(`no write for ${gaps.join(", ")} ms`);
  for (const gap of gaps) assert.ok(gap > 500 && gap < GAP_MS_MAX, `${gap} ms`);
});
