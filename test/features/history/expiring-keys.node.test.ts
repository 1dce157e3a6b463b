// The journal knows only lasting keys.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { changeOf } from "../../../src/causes/changes.ts";
import { BlockWriter } from "../../../src/features/history/journal/block.ts";
import { historyUndo } from "../../../src/features/history/endpoints/search-undo-forget.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { joined } from "../../../src/util/pieces.ts";
import { manage } from "../../agent/acl/fixture.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

async function start(t: TestContext, options: TestAgentOptions = {}): Promise<TestAgent> {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  await agent.advance(10_000);
  return agent;
}

const lease = (agent: TestAgent, key: string, value = "brief", ttl = "1h") =>
  manage(agent, "PUT", `kv/${key}?ttl=${ttl}`, value);
const txn = (agent: TestAgent, ...operations: object[]) =>
  manage(
    agent,
    "PUT",
    "txn",
    operations.map((KV) => ({ KV })),
  );
const indexOf = ({ agent }: TestAgent) => agent.server.state.lastIndex;
const journalOf = ({ agent }: TestAgent) => agent.server.store.recorder;
const get = async (agent: TestAgent, path: string) => (await manage(agent, "GET", path)).json();

/** The rows of keys, oldest first. */
async function changes(agent: TestAgent): Promise<string[]> {
  const { Rows } = await history(agent, "/kv/?recurse&limit=1000");
  const value = (side: Record<string, unknown> | null) => (side ? atob(String(side["Value"] ?? btoa("?"))) : "-");
  return Rows.reverse().map(
    (row) => `${row.Key} ${value(row.Before)} ${value(row.After)}${row.ExpiresAt ? " TTL" : ""}`,
  );
}

/** The keys as they are now. */
const present = async (agent: TestAgent): Promise<string[]> =>
  (await get(agent, "kv/?recurse")).map(
    ({ Key, Value, ExpiresAt }: Record<string, string>) => `${Key}=${atob(Value!)}${ExpiresAt ? " TTL" : ""}`,
  );

/** Returns the exit code and the output. `meanwhile` runs while the command waits for confirmation. */
async function cli(agent: TestAgent, line: string, meanwhile = async (): Promise<unknown> => null): Promise<string> {
  const io = new FakeIo(line.split(" "));
  const fetch = (url: string, init?: RequestInit) => agent.running.fetch(new Request(url, init));
  Object.defineProperty(io, "fetch", { value: fetch });
  Object.assign(io, { wall: () => agent.platform.wall(), confirm: () => meanwhile().then(() => true) });
  return `${await runCli(io)} ${io.out}${io.err}`;
}

for (const optionsOf of [disk, onTables]) {
  const where = optionsOf.name;

  test(`${where}: no write or sweep of an expiring key adds to the journal`, async (t) => {
    const agent = await start(t, optionsOf());
    await put(agent, "setting", "1");
    const rows = () => [...(agent.agent.platform.tables?.table("journal").rows(null, null, false) ?? [])].length;
    const { lastIndex } = { ...journalOf(agent).mark };
    const rowsBefore = rows();
    for (const key of ["a", "a", "b", "tree/c", "tree/d"]) await lease(agent, key, key, "5s");
    await txn(agent, { Verb: "expire", Key: "a", TTL: "6s" }, { Verb: "increment", Key: "n", By: 1, TTL: "5s" });
    await txn(agent, { Verb: "increment", Key: "n", By: 1 }, { Verb: "delete", Key: "b" });
    // These keys are lasting only within their transaction.
    await txn(agent, { Verb: "set", Key: "e", Value: btoa("x") }, { Verb: "expire", Key: "e", TTL: "5s" });
    await txn(agent, { Verb: "increment", Key: "m", By: 1 }, { Verb: "expire", Key: "m", TTL: "5s" });
    await manage(agent, "DELETE", "kv/tree/?recurse");
    assert.equal(rows(), rowsBefore);
    await agent.advance(20_000);
    assert.deepEqual(await get(agent, "kv/?keys"), ["setting"]);
    assert.equal(journalOf(agent).mark.lastIndex, lastIndex);
    assert.deepEqual(await changes(agent), ["setting - 1"]);
  });

  test(`${where}: a deadline is recorded as a deletion and its removal as a creation, also after a forget`, async (t) => {
    const options = optionsOf();
    const first = await startTestAgent(options);
    const lasting = await put(first, "a", "kept");
    const deadline = (await lease(first, "a", "hidden-value")).header("x-proconsul-expires-at");
    const expiring = indexOf(first);
    await put(first, "a", "again");
    await txn(first, { Verb: "set", Key: "a", Value: btoa("hidden-value") }, { Verb: "expire", Key: "a", TTL: "1h" });
    for (const _ of [1, 2]) await txn(first, { Verb: "increment", Key: "count", By: 2 });
    await manage(first, "DELETE", "history/kv/other");
    await first.settle();
    await first.stop();

    const agent = await start(t, options);
    const all = ["a - kept", "a kept - TTL", "a - again", "a again - TTL", "count - 2", "count 2 4"];
    assert.deepEqual(await changes(agent), all);
    const given = async () => (await history(agent, "/kv/a")).Rows.find(({ Index }) => Index === expiring)!;
    assert.equal((await given()).ExpiresAt, deadline);
    assert.ok((await given()).By?.Agent);
    assert.equal(changeOf(await given())?.text, "was given a TTL");
    assert.match(await cli(agent, "history kv a"), /given a TTL, until 20/);
    assert.deepEqual([await valueAt(agent, "a", lasting), await valueAt(agent, "a", expiring)], ["kept", 404]);
    const files = async () => (await stored(options.blobs as never)).toString("latin1");
    assert.ok((await files()).includes("kept") && !(await files()).includes("hidden-value"));

    await manage(agent, "DELETE", "history/kv/a");
    await agent.settle();
    await journalOf(agent).maintain();
    assert.ok(!(await files()).includes("kept"));
    assert.deepEqual([(await given()).ExpiresAt, await valueAt(agent, "a", lasting)], [deadline, 410]);
  });

  test(`${where}: no read of the past shows a key that expires now`, async (t) => {
    const agent = await start(t, optionsOf());
    for (const key of ["f/a", "f/c", "f/z"]) await put(agent, key, key);
    for (const key of ["f/b", "f/only/x", "f/zz"]) await lease(agent, key);
    const at = indexOf(agent);
    await lease(agent, "f/c");
    const check = async () => {
      const names = ["f/a", "f/c", "f/z"];
      const entries = await get(agent, `kv/f/?recurse&at=${at}`);
      assert.deepEqual(
        entries.map(({ Value }: { Value: string }) => atob(Value)),
        names,
      );
      for (const query of ["keys", "keys&separator=/"])
        assert.deepEqual(await get(agent, `kv/f/?${query}&at=${at}`), names);
      assert.equal(await valueAt(agent, "f/b", at), 404);
      assert.equal((await agent.fetch("GET", `/v1/kv/f/only/?keys&at=${at}`)).status, 404);
      const read = (Verb: string, Key: string) => agent.fetch("PUT", `/v1/txn?at=${at}`, [{ KV: { Verb, Key } }]);
      assert.deepEqual(
        [(await read("get-tree", "f/")).json().Results.length, (await read("get", "f/b")).status],
        [3, 409],
      );
      assert.equal((await get(agent, `history/undo/kv/f/?to=${at}`)).Entries.length, 3);
      assert.equal(await cli(agent, `diff -at=${at} kv f/`), "0 f/c: deleted\n  - f/c\n");
    };
    await check();
    if (optionsOf === onTables) return;
    // Above this many, the lasting keys are copied instead.
    for (let from = 0; from < 5000; from += 100)
      await txn(
        agent,
        ...Array.from({ length: 100 }, (_, n) => ({ Verb: "set-expiring", Key: `f/n${from + n}`, TTL: "1h" })),
      );
    await check();
  });

  test(`${where}: a restore is recorded without expiring keys, and they do not keep it from being undone`, async (t) => {
    const options = optionsOf();
    const agent = await start(t, options);
    await put(agent, "was-lasting", "1");
    for (const key of ["was-expiring", "hidden-old"]) await lease(agent, key, "hidden");
    const snapshot = (await manage(agent, "GET", "snapshot")).bytes;
    await manage(agent, "DELETE", "kv/hidden-old");
    for (const key of ["was-lasting", "hidden-new"]) await lease(agent, key, "hidden");
    await put(agent, "was-expiring", "2");
    const before = await changes(agent);
    const state = await present(agent);
    await manage(agent, "PUT", "snapshot", snapshot);
    await agent.settle();
    assert.deepEqual(await present(agent), ["hidden-old=hidden TTL", "was-expiring=hidden TTL", "was-lasting=1"]);
    assert.deepEqual((await changes(agent)).slice(before.length), ["was-expiring 2 - TTL", "was-lasting - 1"]);
    const files = await stored(options.blobs as never);
    assert.ok(files.includes("was-lasting") && !files.includes("hidden"));

    assert.match(await cli(agent, "undo restore", () => put(agent, "b", "1")), /^1 [^]*data has changed/);
    assert.match(await cli(agent, "undo restore", () => lease(agent, "login")), /^0 [^]*Written/);
    assert.deepEqual(await present(agent), state);
  });

  test(`${where}: an undo brings lasting values back, while other expiring keys come and go`, async (t) => {
    const agent = await start(t, optionsOf());
    await put(agent, "f/a", "1");
    await lease(agent, "f/a", "1");
    assert.match(await cli(agent, "undo kv f/a"), /^0 [^]*f\/a loses its TTL/);
    assert.deepEqual(await present(agent), ["f/a=1"]);

    const at = await put(agent, "f/b", "1");
    for (const key of ["f/a", "f/login", "f/used"]) await lease(agent, key);
    await put(agent, "f/new", "1");
    await put(agent, "f/gone", "1");
    const undo = (meanwhile: () => Promise<unknown>) => cli(agent, `undo -at=${at} kv f/`, meanwhile);
    for (const meanwhile of [
      () => put(agent, "f/b", "2"),
      () => manage(agent, "DELETE", "kv/f/gone"),
      () => lease(agent, "f/a", "newer"),
    ])
      assert.match(await undo(meanwhile), /^1 [^]*data has changed/);
    const output = await undo(() =>
      txn(agent, { Verb: "delete", Key: "f/used" }, { Verb: "increment", Key: "f/n", By: 1, TTL: "1h" }),
    );
    assert.match(output, /^0 [^]*Written/);
    assert.doesNotMatch(output, /login|used/);
    assert.deepEqual(await present(agent), ["f/a=1", "f/b=1", "f/login=brief TTL", "f/n=1 TTL"]);
  });
}

test("the leader lets an undo pass later changes only of expiring keys that it does not write", async (t) => {
  const agent = await start(t);
  const cas = await put(agent, "f/a", "1");
  await lease(agent, "f/login");
  const prepared = (key: string, value: Uint8Array | null, index = cas) => {
    const args = { key: "f/", recurse: true, cas: index, writes: [{ key, value, flags: 0 }] };
    const outcome = historyUndo.prepare({ state: agent.agent.server.state } as never, args, {} as never);
    return "answer" in outcome ? outcome.answer : "a command";
  };
  assert.deepEqual([prepared("f/a", utf8("0")), prepared("f/login", utf8("0"))], ["a command", false]);
  // An older agent takes the key for a lasting one.
  assert.equal(prepared("f/login", null, indexOf(agent)), true);
  await put(agent, "f/b", "1");
  assert.equal(prepared("f/a", utf8("0")), false);
});

test("deleting a large folder of expiring keys makes no segment", async (t) => {
  const agent = await start(t);
  for (let from = 0; from < 5000; from += 100)
    await txn(
      agent,
      ...Array.from({ length: 100 }, (_, n) => ({ Verb: "set-expiring", Key: `f/${from + n}`, TTL: "1h" })),
    );
  const { from } = journalOf(agent).mark;
  await manage(agent, "DELETE", "kv/f/?recurse");
  assert.deepEqual(journalOf(agent).mark.from, from);
});

test("the files that snapshots leave between writes of expiring keys push out no history", async (t) => {
  const agent = await start(t, { ...disk(), settings: { journal: { max_size: "1MB" } } });
  const index = await put(agent, "setting", "old");
  await put(agent, "setting", "new");
  const journal = journalOf(agent);
  // Each file counts as 4 KiB, so 256 fill the journal.
  for (let n = 0; n < 700; n++) {
    await lease(agent, `login/${n}`);
    await journal.flush();
    journal.snapshotTaken();
    await journal.maintain();
  }
  assert.equal(await valueAt(agent, "setting", index), "old");
});

test("a row without a deadline has the bytes of earlier versions", () => {
  const writer = new BlockWriter();
  const before = { LockIndex: 0, Key: "a", Flags: 1, Value: utf8("x"), CreateIndex: 2, ModifyIndex: 3 };
  writer.add(4, 5, "why", { table: "kv", key: "a", before, after: null });
  assert.deepEqual(
    writer.take().map((column) => joined(column).toHex()),
    ["0405a26b76a1610d", "a37768790001c40178c00203c0"],
  );
});

test("an undo says that it brings back no expiring keys", async (t) => {
  const agent = await start(t);
  const at = await put(agent, "f/a", "1");
  await lease(agent, "f/login");
  await manage(agent, "DELETE", "kv/f/?recurse");
  assert.match(await cli(agent, "undo kv f/"), /^0 f\/ will be .*except that keys with a TTL do not come back:/);
  assert.deepEqual(await present(agent), ["f/a=1"]);
  for (const line of [`undo -at=${at} kv f/`, "undo kv f/login"])
    assert.match(await cli(agent, line), /Keys with a TTL have no history/);
});
