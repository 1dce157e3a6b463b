// In a flood, the journal skips the large values that lasted only seconds, and says so.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/admin.ts";
import { rowsTable } from "../../../src/features/history/commands/print-rows.ts";
import { manage } from "../../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

const BYTES = 512 * 1024;
const large = (name: string | number, bytes = BYTES) => `<${name}>`.padEnd(bytes, ".");
const nameOf = (value: string | number) => (typeof value === "number" ? value : value.slice(1, value.indexOf(">")));
const nameAt = async (agent: TestAgent, key: string, at: number) => nameOf(await valueAt(agent, key, at));

/** Returns the index of each version. The first 16 use up the allowance of the key's folder. */
async function rewrite(agent: TestAgent, key: string, count: number, bytes = BYTES): Promise<number[]> {
  const indexes: number[] = [];
  for (let step = 0; step < count; step++) indexes.push(await put(agent, key, large(step, bytes)));
  return indexes;
}

async function versions(agent: TestAgent, key: string, indexes: number[]): Promise<(string | number)[]> {
  const found: (string | number)[] = [];
  for (const index of indexes) found.push(await nameAt(agent, key, index));
  return found;
}

const roomy = { settings: { journal: { max_size: "256MB" } } };
const all = (count: number) => Array.from({ length: count }, (_, step) => `${step}`);

for (const optionsOf of [disk, onTables])
  test(`${optionsOf.name}: a skipped version is refused by every read, also after a restart`, async () => {
    const options = { ...optionsOf(), ...roomy };
    let agent = await startTestAgent(options);
    const indexes = await rewrite(agent, "f/k", 20);
    const expected = [...all(16), 410, 410, 410, "19"];
    assert.deepEqual(await versions(agent, "f/k", indexes), expected);
    const at = indexes[17]!;
    for (const [method, path, body] of [
      ["GET", `kv/f/k?at=${at}`],
      ["GET", `kv/f/?recurse&at=${at}`],
      ["PUT", `txn?at=${at}`, JSON.stringify([{ KV: { Verb: "get", Key: "f/k" } }])],
      ["PUT", `history/undo/kv/f/k?to=${at}&cas=${indexes[19]}`],
    ] as const) {
      const { status, text } = await agent.fetch(method, `/v1/${path}`, body);
      assert.deepEqual([path, status, /"f\/k" .* was skipped/.test(text)], [path, 410, true]);
    }
    assert.deepEqual((await manage(agent, "GET", `kv/f/?keys&at=${at}`)).json(), ["f/k"]);
    assert.deepEqual((await manage(agent, "GET", `history/undo/kv/f/?to=${at}`)).json().Skipped, [
      { Key: "f/k", Recurse: false },
    ]);
    assert.equal(agent.platform.logs.filter(({ message }) => message.includes("flood")).length, 1);
    await agent.advance(60_000);
    await agent.stop();

    agent = await startTestAgent(options);
    for (const [step, found] of (await versions(agent, "f/k", indexes)).entries())
      assert.ok([expected[step], `${step}`].includes(found), `version ${step} reads as ${found}`);
    await agent.stop();
  });

test("lists and streams have every change, and mark the skipped values", async () => {
  const agent = await startTestAgent(roomy);
  await rewrite(agent, "f/big", 17);
  await rewrite(agent, "f/k", 3, 5000);
  const small = await rewrite(agent, "f/small", 3, 2047);
  assert.deepEqual(await versions(agent, "f/small", small), all(3));
  assert.deepEqual(await versions(agent, "f/2k", await rewrite(agent, "f/2k", 3, 2048)), [410, 410, "2"]);
  const shown = (side) => side && (side.Value ? nameOf(atob(side.Value)) : `${side.Withheld} ${side.Skipped}`);
  const sides = (rows) => rows.map(({ Before, After }) => [shown(Before), shown(After)]);
  const { Rows } = await history(agent, "/kv/f/k");
  const skipped = "forgotten true";
  assert.deepEqual(sides(Rows), [
    [skipped, "2"],
    [skipped, skipped],
    [null, skipped],
  ]);
  assert.deepEqual(sides((await history(agent, "/kv/f/2k")).Rows), [
    [skipped, "2"],
    [skipped, skipped],
    [null, "0"],
  ]);
  assert.match(rowsTable(Rows, 0, false), /old value skipped\n.*old value skipped\n.*created, value skipped/);
  const streamed = await createClient({
    fetch: (input, init) => agent.running.fetch(new Request(input, init)),
  }).changes.recent({ prefix: "f/k" });
  assert.deepEqual(
    sides(streamed).map(([before]) => before),
    [null, skipped, skipped],
  );
  await agent.stop();
});

test("a flood keeps what lived five seconds, what is deleted or cut short, and other folders", async () => {
  const options = { ...disk(), ...roomy };
  const agent = await startTestAgent(options);
  let before = 0;
  for (let key = 0; key < 20; key++) before = await put(agent, `f/${key}`, large("good"));
  await agent.advance(5000);
  const flood = await rewrite(agent, "f/hot", 20);
  for (let key = 0; key < 20; key++) await put(agent, `f/${key}`, large("bad"));
  const deleted = await put(agent, "f/deleted", large("deleted"));
  await manage(agent, "DELETE", "kv/f/deleted");
  const emptied = await put(agent, "f/emptied", large("emptied"));
  await put(agent, "f/emptied", "{}");
  const state = await rewrite(agent, "terraform/state", 17);

  assert.equal(await nameAt(agent, "f/hot", flood[18]!), 410);
  assert.equal(await nameAt(agent, "f/deleted", deleted), "deleted");
  assert.equal(await nameAt(agent, "f/emptied", emptied), "emptied");
  assert.deepEqual(await versions(agent, "terraform/state", state), all(17));
  for (let key = 0; key < 20; key++) assert.equal(await nameAt(agent, `f/${key}`, before), "good");
  await agent.agent.server.store.recorder.flush();
  assert.ok(!(await stored(options.blobs)).includes("<18>...."));
  await agent.stop();
});

test("a state keeps every version at two a second, or at any size, and soon after a flood", async () => {
  const agent = await startTestAgent({ settings: { limits: { kv_max_value_size: 4 * BYTES }, ...roomy.settings } });
  await rewrite(agent, "tf/flood", 20);
  await agent.advance(8000);
  assert.deepEqual(await versions(agent, "tf/huge", await rewrite(agent, "tf/huge", 8, 4 * BYTES)), all(8));
  const indexes: number[] = [];
  for (let step = 0; step < 40; step++) {
    indexes.push(await put(agent, "tf/state", large(step)));
    await agent.advance(500);
  }
  assert.deepEqual(await versions(agent, "tf/state", indexes), all(40));
  await agent.stop();
});

test("a value that a restore has just brought is not brief", async () => {
  const agent = await startTestAgent(roomy);
  await rewrite(agent, "f/hot", 2);
  await put(agent, "f/k", large("saved"));
  const snapshot = (await manage(agent, "GET", "snapshot")).bytes;
  await agent.fetch("PUT", "/v1/snapshot", snapshot);
  await rewrite(agent, "f/hot", 20);
  assert.equal(await nameAt(agent, "f/k", (await put(agent, "f/k", large("bad"))) - 1), "saved");
  await agent.stop();
});

test("below format version 6, nothing is skipped", async () => {
  const agent = await startTestAgent({ ...roomy, config: { maxFormatVersion: 5 } });
  assert.deepEqual(await versions(agent, "f/k", await rewrite(agent, "f/k", 20)), all(20));
  await agent.stop();
});

test("0.8.0 refuses a skipped version too, and reads the others", async () => {
  const options = { ...disk(), ...roomy };
  let agent = await startTestAgent(options);
  const indexes = await rewrite(agent, "f/k", 20);
  // After two snapshots, the next start replays none of those writes.
  for (let round = 0; round < 2; round++) {
    await rewrite(agent, `other/${round}`, 5, 10);
    await agent.advance(60_000);
  }
  await agent.stop();
  agent = await startTestAgent({ ...options, maker: await releasedMaker() });
  assert.deepEqual(await versions(agent, "f/k", indexes), [...all(16), 410, 410, 410, "19"]);
  assert.equal((await history(agent, "/kv/f/k")).Rows[0].Before.Withheld, "forgotten");
  await agent.stop();
});
