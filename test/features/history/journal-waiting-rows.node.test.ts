// The journal encodes rows after their write was answered. No reader and no snapshot may notice that.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BlockWriter } from "../../../src/features/history/journal/block.ts";
import { Cluster } from "../../server/cluster.ts";
import { startTestAgent } from "../../support/agent.ts";
import { disk } from "./journal-fixture.ts";

/** One server on a virtual clock, which stands still unless the test waits for something. */
async function start(t) {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const node = await cluster.untilLeader();
  const journal = node.server.store.recorder;
  await cluster.run(journal.flush());
  const { mock } = t.mock.method(BlockWriter.prototype, "add");
  const encoded = () => mock.calls.map((call) => call.arguments[3]).filter(({ table }) => table === "kv").length;
  const set = async (key, value) =>
    node.server.writes.propose({ type: "kv.set", key, value: Buffer.from(value), flags: 0 });
  const get = (path) => cluster.run(node.fetch("GET", `/v1/${path}`));
  return { cluster, node, journal, mock, encoded, set, get };
}

test("a write is answered before its row is encoded, and the row follows by itself", async (t) => {
  const { cluster, node, encoded } = await start(t);
  const { text } = await cluster.run(node.fetch("PUT", "/v1/kv/a", "1"));
  assert.deepEqual([text.trim(), encoded()], ["true", 0]);
  await cluster.until(() => encoded() === 1, "the row is encoded", 1000);
});

for (const isFlushed of [false, true])
  test(`${isFlushed ? "the file before a snapshot" : "a read of the past"} has the rows that still waited`, async (t) => {
    const { cluster, node, journal, encoded, set, get } = await start(t);
    await cluster.run(set("a", "old"));
    const at = node.server.state.lastIndex;
    await cluster.run(set("a", "new"));
    assert.equal(encoded(), 0);
    if (isFlushed) await cluster.run(journal.flush());
    assert.equal((await get(`kv/a?raw&at=${at}`)).text, "old");
    assert.equal(encoded(), 2);
  });

test("a burst of large values leaves at most about a megabyte waiting", async (t) => {
  const { cluster, encoded, set } = await start(t);
  await cluster.run(Promise.all(Array.from({ length: 6 }, (_, at) => set(`k${at}`, "x".repeat(300_000)))));
  assert.equal(encoded(), 4);
});

test("if a waiting row cannot be encoded, the journal begins after it and writes go on", async (t) => {
  const { cluster, node, journal, mock, set, get } = await start(t);
  await cluster.run(set("a", "old"));
  const lost = node.server.state.lastIndex;
  await cluster.run(set("a", "new"));
  mock.mockImplementationOnce(() => assert.fail("no memory"));
  await cluster.until(() => journal.mark.from.index > lost, "the journal begins again", 1000);
  assert.equal((await get(`kv/a?raw&at=${lost}`)).status, 410);
  await cluster.run(set("a", "newer"));
  assert.equal((await get(`kv/a?raw&at=${lost + 1}`)).text, "new");
});

test("a replay ends its segments where the first run did, whenever that encoded its rows", async () => {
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
