// What the journal does when it cannot record a write, and when it records the same writes again.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BlockWriter } from "../../../src/features/history/journal/block.ts";
import { startTestAgent } from "../../support/agent.ts";
import { disk } from "./journal-fixture.ts";

test("if a row cannot be encoded, the journal begins after it and writes go on", async (t) => {
  const { log, blobs } = disk();
  const agent = await startTestAgent({ log, blobs, settings: { journal: { max_size: "1MB" } } });
  t.after(() => agent.stop());
  await agent.fetch("PUT", "/v1/kv/a", "old");
  const lost = agent.agent.server.state.lastIndex;
  t.mock.method(BlockWriter.prototype, "add").mock.mockImplementationOnce(() => assert.fail("no memory"));
  assert.equal((await agent.fetch("PUT", "/v1/kv/a", "new")).status, 200);
  assert.equal((await agent.fetch("GET", `/v1/kv/a?raw&at=${lost}`)).status, 410);
  await agent.fetch("PUT", "/v1/kv/a", "newer");
  assert.equal((await agent.fetch("GET", `/v1/kv/a?raw&at=${lost + 1}`)).text, "new");
});

test("a replay ends its segments where the first run did", async () => {
  const { log, blobs } = disk();
  const options = { log, blobs, settings: { journal: { max_size: "1MB" } } };
  const ends = ({ agent }) => {
    const { files, mark } = agent.server.store.recorder;
    return files.chain(mark.from).map(({ to }) => to.index);
  };
  const first = await startTestAgent(options);
  for (let at = 0; at < 900; at++) {
    await first.fetch("PUT", "/v1/catalog/register", {
      Node: "n",
      Address: "10.0.0.1",
      Service: { Service: "web", Port: at + 1 },
    });
    if (at % 7 === 0) await first.advance(5);
  }
  const expected = ends(first);
  assert.ok(expected.length >= 3, String(expected));
  await first.stop();
  const second = await startTestAgent(options);
  assert.deepEqual(ends(second), expected);
  await second.stop();
});
