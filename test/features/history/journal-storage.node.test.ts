// The journal on disk and on table storage: taking changes back, restarts, restores, bounds, failures and transfers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { keptRecord } from "../../../src/features/history/journal/kept-records.ts";
import { PastStore } from "../../../src/features/history/journal/past-store.ts";
import { PAST_TABLES } from "../../../src/state/noteworthy-changes.ts";
import type { StateStore } from "../../../src/state/store.ts";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { canonical, random } from "../../state/fixtures.ts";
import { Generator } from "../../state/generator.ts";
import { startTestAgent } from "../../support/agent.ts";
import { disk, history, onTables, put, stored, valueAt } from "./journal-fixture.ts";

/** Everything that has a past. A passing check counts without its output. */
function contents(store: StateStore): string {
  const tables = [...PAST_TABLES, "kv" as const].map((name) =>
    Array.from(store.rowsOf(name), ([, row]) =>
      "Status" in row && row.Status === "passing" ? { ...row, Output: "", ModifyIndex: 0 } : keptRecord(name, row),
    ),
  );
  return canonical([tables, [...store.services().value]]);
}

for (const [where, optionsOf, seed] of [
  ["files", disk, 1],
  ["tables", onTables, 2],
] as const)
  test(`${where}: the journal rebuilds every earlier state after random writes, restarts and restores`, async () => {
    const options = optionsOf();
    const next = random(seed + Number(process.env["SEED"] ?? 0));
    const states = new Map<number, string>();
    let agent = await startTestAgent(options);
    let backup: Uint8Array | undefined;
    for (let step = 1; step <= 200; step++) {
      const { server } = agent.agent;
      if (step % 70 === 30) backup = (await manage(agent, "GET", "snapshot")).bytes;
      if (step % 70 === 0) await manage(agent, "PUT", "snapshot", backup);
      else await server.writes.propose(new Generator(next, server.state).command());
      states.set(server.state.lastIndex, contents(server.state));
      if (step % 45 !== 0) continue;
      await agent.settle();
      await agent.stop();
      agent = await startTestAgent(options);
    }
    const { state } = agent.agent.server;
    const journal = agent.agent.server.store.recorder;
    await journal.prepare(0);
    assert.equal(journal.view(0).start.index, 0);
    assert.ok(new Set(states.values()).size > 50);
    for (const [index, wanted] of states) {
      const source = {
        present: state,
        journal: journal.view(0),
        replacedUntil: journal.replacedUntil,
        bytesMax: Infinity,
        sliceRecords: 7,
        pause: async () => {},
      };
      const whole = await PastStore.build(source, index, { keys: [{ key: "", recurse: true }], tables: true });
      assert.equal(contents(whole), wanted, `index ${index}`);
      // A read of one key searches fewer rows.
      for (const key of index % 4 === 0 ? new Set([whole, state].flatMap((each) => each.kvKeys("", "").value)) : []) {
        const one = await PastStore.build(source, index, { keys: [{ key, recurse: false }], tables: false });
        assert.deepEqual(one.kvGet(key).value, whole.kvGet(key).value, `${key} at index ${index}`);
      }
    }
    await agent.stop();
  });

test("the journal's checkpoint in table storage keeps the field names of version 0.2.0", async () => {
  const agent = await startTestAgent(onTables());
  await put(agent, "a", "1");
  const mark = decode(agent.agent.platform.tables!.table("mark").get("mark")!) as object;
  await agent.stop();
  assert.deepEqual(Object.keys(mark), ["point", "state", "journal"]);
});

for (const optionsOf of [disk, onTables])
  test(`${optionsOf.name}: turning the journal off deletes its files and leaves a gap`, async () => {
    const options = optionsOf();
    let agent = await startTestAgent(options);
    const index = await put(agent, "a", "old");
    await manage(agent, "DELETE", "history/kv/other");
    await agent.settle();
    await agent.stop();
    agent = await startTestAgent({ ...options, settings: { journal: { keep: "0" } } });
    for (let count = 0; count < 40; count++) await put(agent, "a", `${count}`);
    assert.equal(await valueAt(agent, "a", index), 501);
    assert.deepEqual(await options.blobs!.list("journal/0"), []);
    await agent.stop();
    agent = await startTestAgent(options);
    assert.equal(await valueAt(agent, "a", index), 410);
    await agent.stop();
  });

test("the max_size and keep settings delete the oldest journal files", async () => {
  const options = disk();
  const agent = await startTestAgent({ ...options, settings: { journal: { keep: "1m", max_size: "1MB" } } });
  const indexes: number[] = [];
  // Large values would give way instead.
  for (let count = 10; count < 30; count++) {
    for (let part = 0; part < 90; part++) await manage(agent, "PUT", `kv/b${count}/${part}`, "x".repeat(900));
    indexes.push(await put(agent, `a${count}`, `${count}`.repeat(450)));
  }
  await agent.settle();
  assert.ok((await stored(options.blobs)).length <= 1024 * 1024);
  assert.match(
    (await agent.fetch("GET", `/v1/kv/a10?at=${indexes[0]}`)).text,
    /^The journal begins at index \d+, 2030/,
  );
  assert.equal((await agent.fetch("GET", `/v1/history?until=${indexes[0]}`)).status, 410);
  await agent.advance(55_000);
  assert.equal(await valueAt(agent, "a25", indexes[15]!), "25".repeat(450));
  await agent.advance(20_000);
  assert.deepEqual([(await history(agent)).Rows, await valueAt(agent, "a28", indexes[18]!)], [[], 410]);
  await agent.stop();
});

test("forgotten and newly excluded values are erased from the files, even after a log replay", async () => {
  const options = { ...disk(), config: {} };
  let agent = await startTestAgent(options);
  const backup = await manage(agent, "GET", "snapshot");
  await put(agent, "a", "hunter2");
  await put(agent, "ab", "stays");
  const index = await put(agent, "x/1", "private");
  await manage(agent, "PUT", "snapshot", backup.bytes);
  await put(agent, "a", "hunter2");
  await put(agent, "a", "new");
  await agent.settle();
  for (const prefix of ["journal/", "replaced/"]) assert.ok((await stored(options.blobs, prefix)).includes("hunter2"));
  await manage(agent, "DELETE", "history/kv/a");
  for (const left of [["stays", "private"], ["stays"], ["stays"]]) {
    assert.deepEqual(
      [await valueAt(agent, "a", index), await valueAt(agent, "ab", index), await valueAt(agent, "x/1", index)],
      [410, "stays", left[1] ?? 410],
    );
    await agent.agent.server.store.recorder.maintain();
    const files = await stored(options.blobs);
    assert.deepEqual(
      ["hunter2", "stays", "private"].filter((value) => files.includes(value)),
      left,
    );
    assert.deepEqual(await options.blobs.list("replaced/"), []);
    await agent.stop();
    agent = await startTestAgent({ ...options, settings: { journal: { exclude: ["x/"] } } });
  }
  await agent.stop();
});

test("a failing journal disk blocks neither writes nor snapshots, and the journal catches up afterwards", async (t) => {
  const options = disk();
  let agent = await startTestAgent(options);
  const failing = t.mock.method(options.blobs, "write", () => Promise.reject(new Error("no space left on device")));
  const index = await put(agent, "a", "first");
  for (let count = 0; count < 80; count++) await put(agent, "a", `${count}`);
  assert.ok(agent.agent.server.raft.snapshotIndex > index);
  assert.equal(
    agent.platform.logs.filter(({ message }) => message.startsWith("failed to write the journal")).length,
    1,
  );
  assert.equal(await valueAt(agent, "a", index), "first");
  const hidden = await put(agent, "b", "hunter2");
  for (const path of ["kv/b", "history/kv/b"]) await manage(agent, "DELETE", path);
  assert.equal(await valueAt(agent, "b", hidden), 410);
  failing.mock.restore();
  for (let count = 0; count < 40; count++) await put(agent, "a", `${count}`);
  await agent.stop();
  agent = await startTestAgent(options);
  assert.equal(await valueAt(agent, "a", index), "first");
  await agent.stop();
});

test("a server fetches missing history from other servers without exposing forgotten values", async () => {
  const api = (node: Node): Api => ({ fetch: (...request) => cluster.run(node.fetch(...request)) });
  const cluster = await Cluster.start(3, { raft: { snapshotThreshold: 2, trailingLogs: 2 } });
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const fill = async () => {
    for (let count = 0; count < 20; count++) await put(api(leader), "a", `${count}`);
  };
  const index = await put(api(leader), "a", "hunter2");
  await fill();
  await follower.crash();
  assert.ok((await stored(follower.blobs)).includes("hunter2"));
  await manage(api(leader), "DELETE", "history/kv/a");
  const later = await put(api(leader), "a", "kept");
  await fill();
  await follower.restart();
  await cluster.untilEqual();
  assert.ok(follower.logs.some(({ message }) => message === "installed snapshot"));
  const isWhole = async () => {
    await cluster.until(() => !follower.server.store.recorder.isSearching, "the journal is fetched");
    await cluster.run(follower.server.store.recorder.maintain());
    assert.deepEqual((await history(api(follower))).Rows, (await history(api(leader))).Rows);
    assert.deepEqual(
      [await valueAt(api(follower), "a", index), await valueAt(api(follower), "a", later)],
      [410, "kept"],
    );
    assert.ok(!(await stored(follower.blobs)).includes("hunter2"));
  };
  await isWhole();
  const name = (await follower.blobs.list("journal/0")).at(-1)!;
  await follower.blobs.write(
    name,
    (await follower.blobs.read(name))!.map((byte, at) => (at === 90 ? byte ^ 1 : byte)),
  );
  assert.equal(await valueAt(api(follower), "a", later), 410);
  await isWhole();
  const client = api(await cluster.join("client"));
  assert.deepEqual([await valueAt(client, "a", index), await valueAt(client, "a", later)], [410, "kept"]);
  await cluster.stop();
});

test("a lagging follower forwards historical reads to the leader", async (t) => {
  const cluster = await Cluster.start(3);
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  await cluster.untilEqual();
  const carry = cluster.carry.bind(cluster);
  t.mock.method(cluster, "carry", (...call: Parameters<typeof carry>) =>
    call[1] === follower.address && call[2].startsWith("/raft/") ? new Promise(() => {}) : carry(...call),
  );
  const index = await cluster.run(put(leader, "a", "1"));
  const [value, { Rows }] = await cluster.run(Promise.all([valueAt(follower, "a", index), history(follower, "/kv/a")]));
  assert.deepEqual([value, Rows.length, follower.server.state.kvGet("a").value], ["1", 1, null]);
  t.mock.restoreAll();
  await cluster.stop();
});

test("the journal records every key of an oversized write, and ?at= gets 410 for dropped values", async () => {
  const agent = await startTestAgent({ settings: { journal: { max_size: "1MB" } } });
  const value = "x".repeat(300_000);
  await put(agent, "f/1", value);
  const index = await put(agent, "f/2", value);
  await manage(agent, "DELETE", "kv/f/?recurse");
  assert.deepEqual([await valueAt(agent, "f/1", index), await valueAt(agent, "f/2", index)], [value, 410]);
  assert.deepEqual((await manage(agent, "GET", `kv/f/?keys&at=${index}`)).json(), ["f/1", "f/2"]);
  await agent.stop();
});
