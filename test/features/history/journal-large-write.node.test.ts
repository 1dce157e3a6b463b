// The journal encodes a write of many rows in turns. No reader and no restart may notice that.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { BlockWriter } from "../../../src/features/history/journal/block.ts";
import { op } from "../../state/fixtures.ts";
import { startTestAgent } from "../../support/agent.ts";
import { disk, put, valueAt } from "./journal-fixture.ts";

const KEYS = 5000;

async function filled(options: ReturnType<typeof disk>) {
  const agent = await startTestAgent(options);
  const { writes } = agent.agent.server;
  for (let from = 0; from < KEYS; from += 2500) {
    const operations = Array.from({ length: 2500 }, (_, at) => op.kv("set", `a/${from + at}`, { value: "old" }));
    await writes.propose({ type: "txn", operations });
  }
  const first = await put(agent, "b", "first");
  const before = await put(agent, "b", "second");
  return {
    agent,
    first,
    before,
    remove: () => writes.propose({ type: "txn", operations: [op.kv("delete-tree", "a/")] }),
  };
}

test("the journal encodes a limited number of rows in each event loop turn", async (t) => {
  const { agent, remove } = await filled(disk());
  const { mock } = t.mock.method(BlockWriter.prototype, "add");
  let most = 0;
  void remove();
  for (let seen = 0; seen < KEYS; await setImmediate()) {
    most = Math.max(most, mock.callCount() - seen);
    seen = mock.callCount();
  }
  assert.ok(most <= 1000, String(most));
  await agent.stop();
});

for (const isRestarted of [false, true])
  test(`the journal records all of a large write ${isRestarted ? "after a stop in the middle of the encoding" : "at once"}`, async () => {
    const options = disk();
    const { first, before, remove, ...rest } = await filled(options);
    let { agent } = rest;
    await remove();
    if (isRestarted) {
      await agent.stop();
      agent = await startTestAgent(options);
    }
    const after = await put(agent, "a/999", "new");
    const asked = [
      valueAt(agent, "a/999", before),
      valueAt(agent, "a/999", before + 1),
      valueAt(agent, "a/999", after),
      valueAt(agent, "b", first),
    ];
    assert.deepEqual(await Promise.all(asked), ["old", 404, "new", "first"]);
    assert.equal((await agent.fetch("GET", `/v1/kv/a/?keys&at=${before}`)).json().length, KEYS);
    await agent.stop();
  });
