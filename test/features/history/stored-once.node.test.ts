// The journal stores a large value once, and a read of one key opens only the files that have it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { mayHave, rowKeysOf } from "../../../src/features/history/journal/key-filter.ts";
import { JournalFiles } from "../../../src/features/history/journal/segment-files.ts";
import { manage } from "../../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

const large = (name: string, bytes = 10_000) => `<${name}>`.padEnd(bytes, ".");
const flush = ({ agent }: TestAgent) => agent.server.store.recorder.flush();
const shown = (side) => side && (side.Withheld ?? atob(side.Value).replace(/\.+$/, ""));
const sides = async (agent: TestAgent, rest: string) =>
  (await history(agent, rest)).Rows.map(({ Before, After }) => `${shown(Before)} ${shown(After)}`);
const set = (Key: string, value: string) => ({ KV: { Verb: "set", Key, Value: btoa(value) } });

for (const optionsOf of [disk, onTables])
  test(`${optionsOf.name}: the history shows every new value, wherever it is stored`, async () => {
    const options = optionsOf();
    let agent = await startTestAgent(options);
    const first = await put(agent, "a/k", large("1"));
    await put(agent, "a/other", large("x"));
    await put(agent, "a/k", large("2"));
    await manage(agent, "PUT", "txn", [set("a/k", large("3")), set("a/k", large("4"))]);
    await manage(agent, "DELETE", "kv/a/k");
    await put(agent, "a/k", large("5"));
    await put(agent, "a/k", large("6", 70_000));
    await put(agent, "a/k", large("7"));
    await agent.stop();

    agent = await startTestAgent(options);
    const expected = ["size <7>", "<5> size", "null <5>", "<4> null", "<3> <4>", "<2> <3>", "<1> <2>", "null <1>"];
    assert.deepEqual(await sides(agent, "/kv/a/k"), expected);
    assert.deepEqual(await sides(agent, `/kv/a/?recurse&until=${first + 1}`), ["null <x>", "null <1>"]);
    assert.equal((await history(agent, "/kv/a/k")).Rows[1].After.Size, 70_000);
    assert.equal(await valueAt(agent, "a/k", first), large("1"));

    await manage(agent, "DELETE", "history/kv/a/other");
    assert.deepEqual(await sides(agent, "/kv/a/other"), ["null forgotten"]);
    await agent.stop();
  });

for (const [version, copies] of [
  [6, [1, 1, 0]],
  [5, [2, 2, 1]],
] as const)
  test(`at format version ${version}, the files have ${copies.join(", ")} copies of three values in turn`, async () => {
    const options = { ...disk(), config: { ...disk().config, maxFormatVersion: version } };
    const agent = await startTestAgent(options);
    for (const name of ["1", "2", "3"]) await put(agent, "k", large(name));
    await flush(agent);
    const files = (await stored(options.blobs)).toString("latin1");
    assert.deepEqual(
      ["1", "2", "3"].map((name) => files.split(`<${name}>....`).length - 1),
      copies,
    );
    await agent.stop();
  });

test("a new value that went with the later rows of a hot key is forgotten, and never another one", async () => {
  const agent = await startTestAgent({ ...disk(), config: {}, settings: { journal: { max_size: "1MB" } } });
  const names = new Map<number, string>();
  for (let step = 0; step < 300; step++) {
    names.set(await put(agent, "hot", large(`${step}`)), `<${step}>`);
    await agent.agent.server.store.recorder.maintain();
  }
  const { Rows } = await history(agent, "/kv/hot?limit=1000");
  for (const { Index, After } of Rows) assert.ok([names.get(Index), "forgotten"].includes(shown(After)));
  assert.deepEqual([shown(Rows[0].After), shown(Rows.at(-1).After)], ["<299>", "forgotten"]);
  await agent.stop();
});

test("a read of one key opens only the files that have it", async (t) => {
  const options = { ...disk(), config: {} };
  const agent = await startTestAgent(options);
  const index = await put(agent, "mine", "old");
  for (let file = 0; file < 20; file++) {
    await put(agent, file === 10 ? "mine" : `other/${file}`, "new");
    await flush(agent);
  }
  // The first search loads each file's filter.
  await history(agent, "/kv/mine");
  const read = t.mock.method(options.blobs, "read");
  assert.equal(await valueAt(agent, "mine", index), "old");
  assert.equal(read.mock.callCount(), 2);
  assert.deepEqual(await sides(agent, "/kv/mine"), ["old new", "null old"]);
  assert.equal(read.mock.callCount(), 4);
  await agent.stop();
});

for (const optionsOf of [disk, onTables])
  test(`${optionsOf.name}: a read of unchanged keys opens no file, and looks at no row`, async (t) => {
    const options = { ...optionsOf(), config: {} };
    const agent = await startTestAgent(options);
    await put(agent, "mine/deleted", "old");
    await manage(agent, "DELETE", "kv/mine/deleted");
    const index = await put(agent, "mine/k", "old");
    for (let key = 0; key < 12; key++) {
      for (const name of ["a", "b"]) await put(agent, `other/${key}`, large(name, 100_000));
      if (optionsOf === disk && key % 4 === 0) await flush(agent);
    }
    await agent.agent.server.store.recorder.maintain();
    const opened = t.mock.method(JournalFiles.prototype, "read");
    assert.deepEqual(
      [await valueAt(agent, "mine/k", index), await valueAt(agent, "mine/deleted", index)],
      ["old", 404],
    );
    if (optionsOf === disk) assert.equal((await manage(agent, "GET", `kv/mine/?recurse&at=${index}`)).json().length, 1);
    assert.equal(opened.mock.callCount(), 0);
    assert.equal(await valueAt(agent, "other/11", index), 404);
    assert.ok(opened.mock.callCount() > 0);
    await agent.stop();
  });

test("a key that a restore has brought back is not taken for unchanged", async () => {
  const agent = await startTestAgent();
  await put(agent, "k", "saved");
  const { bytes } = await manage(agent, "GET", "snapshot");
  await put(agent, "new", "later");
  const index = await put(agent, "k", "later");
  await manage(agent, "PUT", "snapshot", bytes);
  assert.deepEqual([await valueAt(agent, "k", index), await valueAt(agent, "new", index)], ["later", "later"]);
  await agent.stop();
});

test("the filter of keys has every key, few others, and a fixed form", () => {
  const filterOf = (...keys: string[]) =>
    rowKeysOf(keys.map((key) => ({ table: "kv", key, index: 1, atMs: 0 }))).filter()!;
  const keys = Array.from({ length: 20_000 }, (_, at) => `app/${at}`);
  const filter = filterOf(...keys.slice(0, 10_000));
  assert.ok(keys.slice(0, 10_000).every((key) => mayHave(filter, key)));
  assert.ok(keys.slice(10_000).filter((key) => mayHave(filter, key)).length < 60);
  assert.equal(Buffer.from(filterOf("a", "ü/😀")).toString("hex"), "04040020044004800a4700");
  assert.equal(rowKeysOf([{ table: "jump", key: "1", index: 9, atMs: 0 }]).filter(), undefined);
});
