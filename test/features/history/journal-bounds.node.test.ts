// What the journal gives up, and what it must not: hot records, a full disk and wrong clocks.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/admin.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { manage } from "../../agent/acl/fixture.ts";
import { random } from "../../state/fixtures.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2030, 0, 1);
const MIB = 1024 * 1024;
const small = { settings: { journal: { max_size: "1MB" } } };
const maintain = ({ agent }: TestAgent) => agent.server.store.recorder.maintain();
const warnings = ({ platform }: TestAgent, about: string) =>
  platform.logs.filter(({ message }) => message.includes(about));

async function restart(agent: TestAgent, options: TestAgentOptions): Promise<TestAgent> {
  await maintain(agent);
  await agent.stop();
  return startTestAgent(options);
}

for (const optionsOf of [disk, onTables])
  test(`${optionsOf.name}: the journal drops only a frequently changing key's history, and never returns wrong values`, async () => {
    const options = { ...optionsOf(), ...small };
    const next = random(7 + Number(process.env["SEED"] ?? 0));
    let agent = await startTestAgent(options);
    const values = new Map<string, string>();
    const states = new Map([[await put(agent, "other", "1"), new Map(values)]]);
    const named = new Set<string>();
    for (let step = 1; step <= 140; step++) {
      const key = next(100) < 85 ? "app/hot" : `app/hot${next(3)}`;
      if (next(10) === 0 && values.delete(key)) await manage(agent, "DELETE", `kv/${key}`);
      else await put(agent, key, values.set(key, `${step},`.repeat(key === "app/hot" ? 4000 : 1)).get(key)!);
      states.set(agent.agent.server.state.lastIndex, new Map(values));
      await maintain(agent);
      for (const line of warnings(agent, "changes so often")) named.add(JSON.stringify(line).match(/app\/\w+/)![0]);
      if (step % 50 === 0) agent = await restart(agent, options);
    }
    assert.deepEqual([...named], ["app/hot"]);
    assert.ok((await stored(options.blobs!)).length <= MIB);
    const answers: boolean[] = [];
    for (const [index, state] of states) {
      assert.equal(await valueAt(agent, "app/hot1", index), state.get("app/hot1") ?? 404);
      const hot = await valueAt(agent, "app/hot", index);
      if (answers.push(hot !== 410) && hot !== 410) assert.equal(hot, state.get("app/hot") ?? 404);
    }
    assert.ok(answers.includes(false) && answers[0] && !answers.slice(-10).includes(false));
    const { Rows, Begins } = await history(agent, "/kv/app/hot?limit=1000");
    assert.deepEqual([Begins.Index, Rows[0]!.Thinned, Rows.at(-1)!.Thinned], [0, undefined, true]);

    // A stream begins after the last dropped row.
    const { changes } = createClient({ fetch: (url, init) => agent.running.fetch(new Request(url, init)) });
    const streamed = (await changes.recent({ prefix: "app/" })).map(({ Index }) => Index);
    assert.ok(streamed.length > 10);
    assert.deepEqual(
      streamed.toSorted((a, b) => a - b),
      [...states.keys()].slice(-streamed.length),
    );

    const [to, state] = [...states][answers.indexOf(false) + 2]!;
    const cas = (await manage(agent, "GET", "kv/app/?keys")).header("x-consul-index");
    const undone = await manage(agent, "PUT", `history/undo/kv/app/?recurse&to=${to}&cas=${cas}`);
    assert.deepEqual([undone.json(), undone.header("x-proconsul-skipped")], [true, "1"]);
    const now = agent.agent.server.state.lastIndex;
    assert.equal(await valueAt(agent, "app/hot", now), values.get("app/hot") ?? 404);
    assert.equal(await valueAt(agent, "app/hot1", now), state.get("app/hot1") ?? 404);
    await agent.stop();
  });

test("a failing check with changing output does not evict the history of keys", async () => {
  const agent = await startTestAgent({ ...disk(), ...small });
  const indexes = [await put(agent, "a", "old")];
  for (let step = 0; step < 200; step++) {
    const Check = { CheckID: "noisy", Name: "c", Status: "critical", Output: `${step},`.repeat(1000) };
    await manage(agent, "PUT", "catalog/register", { Node: "n", Address: "127.0.0.1", Check });
    if (step === 10) indexes.push(await put(agent, "a", "new"));
    await maintain(agent);
  }
  assert.deepEqual([await valueAt(agent, "a", indexes[0]!), await valueAt(agent, "a", indexes[1]!)], ["old", "new"]);
  assert.equal((await agent.fetch("GET", `/v1/health/node/n?at=${indexes[0]}`)).text.trim(), "[]");
  assert.equal((await agent.fetch("GET", `/v1/health/node/n?at=${indexes[1]}`)).status, 410);
  assert.match(JSON.stringify(warnings(agent, "changes so often")), /noisy/);
  await agent.stop();
});

test("a key's history survives a restart after the journal prunes a frequently changing key", async () => {
  const options = { ...disk(), ...small };
  let agent = await startTestAgent(options);
  const index = await put(agent, "a", "old");
  for (let step = 0; step < 40; step++) await put(agent, "hot", `${step},`.repeat(3000));
  // From here on there is no snapshot.
  agent = await restart(agent, { ...options, config: {} });
  for (let step = 0; step < 120; step++) await put(agent, "hot", `${step},`.repeat(3000));
  await maintain(agent);
  assert.equal(warnings(agent, "changes so often").length, 1);
  agent = await restart(agent, { ...options, config: {} });
  await maintain(agent);
  assert.equal(await valueAt(agent, "a", index), "old");
  await agent.stop();
});

test("the journal frees space when a disk quota is hit, so writes continue", async (t) => {
  const options = disk();
  const agent = await startTestAgent(options);
  const index = await put(agent, "a", "old");
  for (let step = 10; step < 50; step++) await put(agent, "hot", `${step}`.repeat(50_000));
  await maintain(agent);
  const sizes = t.mock.method(options.blobs, "delete");
  const isFull = () => !sizes.mock.calls.some(({ arguments: [name] }) => name.startsWith("journal/0"));
  for (const [store, method] of [
    [options.log, "append"],
    [options.blobs, "write"],
  ] as const) {
    const real = (store as unknown as Record<string, (...args: unknown[]) => unknown>)[method]!.bind(store);
    Object.assign(store, {
      [method]: (...args: unknown[]) =>
        isFull() ? Promise.reject(new OperationalError("disk-full", "quota exceeded")) : real(...args),
    });
  }
  assert.match((await agent.fetch("PUT", "/v1/kv/a", "new")).text, /^The disk is full/);
  await agent.advance(5000);
  await put(agent, "a", "new");
  assert.equal(await valueAt(agent, "a", index), "old");
  assert.equal(warnings(agent, "gives up old history").length, 1);
  await agent.stop();
});

/** Starts on some day, and writes until a new file exists. */
async function workOn(day: number, options: TestAgentOptions): Promise<{ agent: TestAgent; index: number }> {
  const agent = await startTestAgent({ ...options, startMs: START_MS + day * DAY_MS });
  const index = await put(agent, "a", `day ${day}`);
  for (let step = 0; step < 34; step++) await put(agent, "b", `${step}`);
  await manage(agent, "DELETE", "history/kv/none");
  await maintain(agent);
  return { agent, index };
}

for (const optionsOf of [disk, onTables]) {
  test(`${optionsOf.name}: starting with the clock 100 days ahead or behind deletes no history`, async () => {
    const options = optionsOf();
    let first: number | undefined;
    for (const day of [0, 100, 100.1, 0.2, -100, 0.4, 36_500, 0.6]) {
      const { agent, index } = await workOn(day, options);
      assert.equal(await valueAt(agent, "a", (first ??= index)), "day 0", `on day ${day}`);
      if (day === 100) assert.equal(warnings(agent, "check the clock").length, 1);
      await agent.stop();
    }
  });

  test(`${optionsOf.name}: a permanent clock jump expires old history but keeps the newest journal files`, async () => {
    const oldestAfter = async (days: number[]) => {
      const options = optionsOf();
      const indexes: number[] = [];
      let oldest = -1;
      for (const day of days) {
        const { agent, index } = await workOn(day, options);
        indexes.push(index);
        const { Begins } = await history(agent, "?limit=1");
        oldest = days[indexes.findIndex((each) => each > Begins.Index)]!;
        await agent.stop();
      }
      return oldest;
    };
    assert.equal(await oldestAfter([0, 30, 60, 95, 125]), 30);
    assert.equal(await oldestAfter([0, 100, 112]), 0);
  });
}

test("starting with the clock ahead does not delete the state from before a restore", async () => {
  const options = disk();
  let agent = await startTestAgent(options);
  await manage(agent, "PUT", "snapshot", (await manage(agent, "GET", "snapshot")).bytes);
  await agent.settle();
  agent = await restart(agent, { ...options, startMs: START_MS + 100 * DAY_MS });
  await maintain(agent);
  assert.equal((await options.blobs.list("replaced/")).length, 1);
  await agent.stop();
});
