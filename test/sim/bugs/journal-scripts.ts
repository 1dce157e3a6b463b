// Scripts about the journal's bounds: a wrong clock, a hot key and a disk that history has filled.
import type { SimAgent } from "../sim-agent.ts";
import type { SimReply } from "../types.ts";
import type { Directed, Script } from "./script.ts";

const DAY_MS = 86_400_000;
const KEPT = "history is kept";

/** Returns the index of the write. */
async function put(script: Script, agent: SimAgent, key: string, value: string): Promise<number> {
  await script.done(agent, "PUT", `/v1/kv/${key}`, value);
  return agent.server?.state.kvGet(key).value?.ModifyIndex ?? 0;
}

async function readAt(script: Script, agent: SimAgent, key: string, index: number): Promise<SimReply | null> {
  const asked = script.ask(agent, "GET", `/v1/kv/${key}?raw&stale&at=${index}`);
  await script.until(() => asked.reply !== undefined, 5000);
  return asked.reply ?? null;
}

async function expectKept(script: Script, agent: SimAgent, index: number): Promise<void> {
  const reply = await readAt(script, agent, "cold", index);
  if (reply?.body !== "old") script.world.found(KEPT, `${agent.name}: cold at ${index} gave ${reply?.body}`);
}

export const clockAhead: Directed = {
  name: "a server starts once with its clock 100 days ahead",
  settings: { servers: 1, snapshotThreshold: 2, snapshotIntervalMs: 500, trailingLogs: 2 },
  async run(script) {
    const [a] = await script.settled();
    const index = await put(script, a, "cold", "old");
    for (const jumpMs of [100 * DAY_MS, -100 * DAY_MS, 0]) {
      for (let i = 0; i < 5; i += 1) await put(script, a, "cold", `${i}`);
      await script.pass(2000);
      await expectKept(script, a, index);
      a.clock.jumpWall(jumpMs);
      await script.restart(a);
      await script.settled();
    }
    return true;
  },
};

export const hotKey: Directed = {
  name: "one key is written until it would fill the journal",
  settings: { servers: 1 },
  async run(script) {
    const [a] = await script.settled();
    const index = await put(script, a, "cold", "old");
    await put(script, a, "cold", "new");
    const written = new Map<number, string>();
    for (let i = 0; i < 180; i += 1) {
      const value = String(i).padEnd(120_000);
      written.set(await put(script, a, "hot", value), value);
    }
    await script.pass(2000);
    await expectKept(script, a, index);
    let refused = 0;
    for (const [at, value] of [...written].filter((_, i) => i % 16 === 0)) {
      const reply = await readAt(script, a, "hot", at);
      if (reply?.status === 410) refused += 1;
      else if (reply?.body !== value) script.world.found("the past does not change", `hot at ${at} has another value`);
    }
    return refused > 0;
  },
};

export const historyFillsDisk: Directed = {
  name: "the disk is full until the journal frees some of it",
  settings: { servers: 1 },
  async run(script) {
    const [a] = await script.settled();
    // The history stores a large value when it is replaced.
    for (let i = 0; i < 16; i += 1)
      for (const value of ["x".repeat(400_000), ""]) await put(script, a, `large/${i}`, value);
    await script.pass(1000);
    const { recorder } = a.server!.store;
    const used = (): number => recorder.files.chain(recorder.mark.from).reduce((sum, { bytes }) => sum + bytes, 0);
    const isWhole = recorder.view(0).start.index === 0;
    const before = used();
    a.disk.faults.full = true;
    script.ask(a, "PUT", "/v1/kv/refused", "x");
    a.disk.faults.full = !(await script.until(() => used() <= before / 2, 5000));
    if (!(await script.done(a, "PUT", "/v1/kv/after", "x")))
      script.world.found("progress", "writes stay refused while history takes the disk");
    return isWhole;
  },
};

export const scripts: readonly Directed[] = [clockAhead, hotKey, historyFillsDisk];
