// A flood of large values gives way in the journal, and costs it little.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { crowdedHistory } from "../../../src/doctor/history-check.ts";
import { aclOn, as, manage, newToken, READ_AGENT, readKeys } from "../../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

const small = { settings: { journal: { max_size: "1MB" } } };
const maintain = ({ agent }: TestAgent) => agent.server.store.recorder.maintain();
const valueOf = (step: number, bytes: number) => `${step}`.padEnd(bytes, ".");
const scattered = (step: number) => (Math.imul(step + 1, 0x9e3779b1) >>> 0).toString(16);
const crowded = async (agent: TestAgent) => (await manage(agent, "GET", "agent/doctor")).json().CrowdedFolders;

/** Returns the index of each write. */
async function flood(agent: TestAgent, count: number, bytes: number, keyOf: (step: number) => string, from = 0) {
  const indexes: number[] = [];
  for (let step = from; step < from + count; step++) {
    indexes.push(await put(agent, keyOf(step), valueOf(step, bytes)));
    await maintain(agent);
  }
  return indexes;
}

async function undo(agent: TestAgent, folder: string, to: number) {
  const cas = (await manage(agent, "GET", `kv/${folder}?keys`)).header("x-consul-index");
  assert.equal((await manage(agent, "PUT", `history/undo/kv/${folder}?recurse&to=${to}&cas=${cas}`)).json(), true);
}

for (const optionsOf of [disk, onTables]) {
  test(`${optionsOf.name}: large values give way first, and their folder is named`, async () => {
    const options = { ...optionsOf(), ...small };
    let agent = await startTestAgent(options);
    const keyOf = (step: number) => `tf/state/${step % 40}`;
    const settings = { "tf/limit": "old", "tf/cert": valueOf(0, 3000), [keyOf(0)]: "was small" };
    let index = 0;
    for (const [key, value] of Object.entries(settings)) index = await put(agent, key, value);
    for (const key of ["tf/limit", "tf/cert"]) await put(agent, key, "new");
    const indexes = await flood(agent, 100, 30_000, keyOf);
    const warnings = agent.platform.logs.filter(({ message }) => message.startsWith("large values"));
    assert.deepEqual(JSON.stringify(warnings).match(/tf\/[^"]*/g), ["tf/state/"]);
    await agent.stop();

    agent = await startTestAgent(options);
    for (const [key, value] of Object.entries(settings)) assert.equal(await valueAt(agent, key, index), value);
    const refused = await agent.fetch("GET", `/v1/kv/${keyOf(1)}?at=${indexes[1]}`);
    assert.deepEqual([refused.status, refused.text.includes("large value that gave way")], [410, true]);
    assert.equal(await valueAt(agent, keyOf(59), indexes[59]!), valueOf(59, 30_000));
    assert.equal((await history(agent, `/kv/${keyOf(1)}`)).Rows.length, 3);
    assert.deepEqual(await crowded(agent), ["tf/state/"]);
    // Without a snapshot, the next start would replay the flood.
    await agent.advance(60_000);
    await agent.stop();

    for (const change of [{ settings: { journal: { exclude: ["tf/"] } } }, { startMs: Date.UTC(2030, 0, 3) }]) {
      agent = await startTestAgent({ ...options, ...change });
      assert.equal(await crowded(agent), undefined);
      await agent.stop();
    }
  });

  for (const [names, nameOf] of Object.entries({
    "counted names": (step: number) => `app/blob-${step}`,
    "random names beside a setting": (step: number) => `app/${scattered(step)}`,
    "new top folders": (step: number) => `${scattered(step)}/state`,
  }))
    test(`${optionsOf.name}: a long flood of ${names} leaves little behind, and no wrong past`, async () => {
      const options = { ...optionsOf(), ...small };
      let agent = await startTestAgent(options);
      const keyOf = (step: number) => nameOf(step >> 1);
      const index = await put(agent, "app/db", "old");
      await put(agent, "app/db", "new");
      const indexes: number[] = [];
      for (let run = 0; run < 3; run++) {
        indexes.push(...(await flood(agent, 500, 4000, keyOf, indexes.length)));
        await agent.stop();
        agent = await startTestAgent(options);
      }
      await maintain(agent);
      assert.equal(await valueAt(agent, "app/db", index), "old");
      const left = (await history(agent, `/kv/?recurse&limit=1000&until=${indexes[1200]}`)).Rows.length;
      assert.ok(left < 600, `${left} rows`);
      assert.ok((await stored(options.blobs!)).length <= 1024 * 1024);
      for (let step = 0; step < indexes.length; step += 26) {
        assert.ok([410, 404].includes((await valueAt(agent, keyOf(step), indexes[step]! - 1)) as number));
        assert.ok([410, valueOf(step, 4000)].includes(await valueAt(agent, keyOf(step), indexes[step]!)));
      }
      await put(agent, "app/db", "newer");
      await undo(agent, "app/", indexes[700]!);
      assert.equal((await manage(agent, "GET", "kv/app/db?raw")).text, "new");
      for (let step = 1; step < 700; step += 26)
        assert.equal((await manage(agent, "GET", `kv/${keyOf(step)}?raw`)).text, valueOf(step, 4000));
      await agent.stop();
    });
}

test("the snapshots of a flood do not leave a file each", async () => {
  const options = { ...disk(), ...small, config: {} };
  const agent = await startTestAgent(options);
  const { recorder } = agent.agent.server.store;
  for (let round = 0; round < 40; round++) {
    await flood(agent, 10, 30_000, (step) => `tf/${step % 40}`, round * 10);
    await recorder.flush();
    recorder.snapshotTaken();
  }
  assert.equal((await history(agent, "?limit=1")).Begins.Index, 0);
  assert.ok((await options.blobs.list("journal/0")).length < 16);
  await agent.stop();
});

test("a flood is neither compressed nor read again, but slow large values are compressed", async (t) => {
  const compress = t.mock.fn(async (bytes: Uint8Array) => bytes);
  const compression = { compress, decompress: async (bytes: Uint8Array) => bytes };
  const options = { ...disk(), ...small, config: {}, platform: { compression } };
  const agent = await startTestAgent(options);
  const read = t.mock.method(options.blobs, "read");
  const wasCompressed = () => compress.mock.calls.some(({ arguments: [bytes] }) => bytes.length > 30_000);
  await flood(agent, 100, 30_000, (step) => `tf/${step % 40}`);
  assert.equal(wasCompressed(), false);
  for (const { result } of read.mock.calls) assert.ok(((await result)?.length ?? 0) < 30_000);
  await agent.advance(60_000);
  await flood(agent, 10, 30_000, (step) => `slow/${step >> 1}`);
  assert.equal(wasCompressed(), true);
  await agent.stop();
});

test("a forgotten value does not return when its file's large values give way", async () => {
  const options = { ...disk(), ...small, config: {} };
  const agent = await startTestAgent(options);
  await put(agent, "tf/0", "hunter2");
  await flood(agent, 20, 30_000, (step) => `tf/${step >> 1}`);
  await manage(agent, "DELETE", "history/kv/tf/0");
  await flood(agent, 120, 30_000, (step) => `tf/${step >> 1}`, 20);
  assert.equal((await history(agent, "?limit=1")).Begins.Index, 0);
  assert.ok(!(await stored(options.blobs)).includes("hunter2"));
  await agent.stop();
});

test("doctor names the folder only to a token that may list it", async () => {
  const agent = await startTestAgent({ ...small, config: { acl: aclOn() } });
  await flood(agent, 100, 30_000, (step) => `payroll/${step >> 1}`);
  for (const prefix of ["payroll/", "other/"]) {
    const { secret } = await newToken(agent, `${READ_AGENT}\n${readKeys(prefix)}`);
    const reply = await agent.fetch("GET", "/v1/agent/doctor", undefined, as(secret));
    assert.equal(reply.text.includes("payroll"), prefix === "payroll/");
    assert.match(JSON.stringify(crowdedHistory(reply.json())), prefix === "payroll/" ? /payroll/ : /may not list/);
  }
  await agent.stop();
});

test("a read that is under way while its files are joined misses no row", async () => {
  const agent = await startTestAgent({ ...disk(), ...small, config: {} });
  const after = await put(agent, "setting", "first");
  const expected: number[] = [];
  for (let round = 0; round < 6; round++) {
    expected.unshift(await put(agent, "setting", `${round}`));
    await flood(agent, 6, 30_000, (step) => `tf/${step >> 1}`, 6 * round);
  }
  const view = agent.agent.server.store.recorder.view(after);
  await flood(agent, 80, 30_000, (step) => `tf/${step >> 1}`, 36);
  const seen: number[] = [];
  const wants = ({ key }) => key === "setting";
  await view.scan({ after, until: Infinity, wants, take: ({ index }) => seen.push(index) > 0 });
  assert.deepEqual(seen, expected);
  await agent.stop();
});

test("a flood in many folders names real ones, and one without a folder is described in words", async () => {
  for (const [suffix, expected] of [
    ["/state", /in "team\d+\/"/],
    ["", /in keys outside any folder/],
  ] as const) {
    const agent = await startTestAgent(small);
    await flood(agent, 120, 30_000, (step) => `team${step >> 1}${suffix}`);
    assert.match(crowdedHistory({ CrowdedFolders: await crowded(agent) })[0].Problem, expected);
    await agent.stop();
  }
});

test("doctor names the folder of a few large keys that are rewritten all the time", async () => {
  const agent = await startTestAgent(small);
  await flood(agent, 120, 30_000, (step) => `tf/${step % 2}`);
  assert.deepEqual(await crowded(agent), ["tf/"]);
  await agent.stop();
});
