// A restore into an object's SQLite streams, and is atomic. bench/worker-restore.ts measures its memory in workerd.
import assert from "node:assert/strict";
import type { DurableStorage, SqlValue } from "../../../runtimes/cloudflare/object-state.ts";
import { SqlBlobs } from "../../../runtimes/cloudflare/storage/blobs.ts";
import { SqlLogStore } from "../../../runtimes/cloudflare/storage/log-store.ts";
import { createTables, first } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { writeConsulSnapshotFile } from "../../../src/features/migration/consul-snapshot.ts";
import { concat, utf8 } from "../../../src/util/bytes.ts";
import { check, Log, register } from "../../state/fixtures.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";
import { fileOf, noise, stateOf, storeOfKeys } from "../../support/snapshot-files.ts";
import { FakeStorage } from "./fake-storage.ts";

const random = noise();
const store = storeOfKeys(100, () => random(20_000));
const file = fileOf(stateOf(store));
const CHUNK_BYTES = 64 * 1024;

const started: TestAgent[] = [];
const test = testWith({
  after: async () => {
    for (const agent of started.splice(0)) await agent.stop();
  },
});

async function start(storage: Pick<DurableStorage, "sql" | "transactionSync">): Promise<TestAgent> {
  createTables(storage.sql);
  const log = new SqlLogStore(storage);
  const blobs = new SqlBlobs(storage);
  const tables = new SqlTables(storage);
  started.push(await startTestAgent({ log, blobs, platform: { tables } }));
  return started.at(-1)!;
}

/** An agent that has the key `old`. */
async function withOldKey(): Promise<{ agent: TestAgent; storage: FakeStorage }> {
  const storage = new FakeStorage();
  const agent = await start(storage);
  await agent.fetch("PUT", "/v1/kv/old", "value");
  return { agent, storage };
}

/** Uploads a file. `before` runs when the agent asks for the chunk at an offset. */
async function upload(agent: TestAgent, bytes: Uint8Array, before?: (at: number) => unknown): Promise<string> {
  let at = 0;
  const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
    await before?.(at);
    if (at >= bytes.length) controller.close();
    else controller.enqueue(bytes.slice(at, (at += CHUNK_BYTES)));
  };
  const init = { method: "PUT", body: new ReadableStream({ pull }, { highWaterMark: 0 }), duplex: "half" };
  const reply = await agent.running.fetch(new Request("http://127.0.0.1:8500/v1/snapshot", init));
  return `${reply.status} ${await reply.text()}`.trim();
}

const keysOf = (agent: TestAgent): readonly string[] => agent.agent.server.state.kvKeys("", "").value;
const count = ({ sql }: FakeStorage, query: string): number => (first(sql, query)?.[0] as number | undefined) ?? 0;
const stagedRows = (storage: FakeStorage): number =>
  count(storage, "SELECT count(*) FROM sqlite_master WHERE name = 'staged'") &&
  count(storage, "SELECT (SELECT count(*) FROM staged) + (SELECT count(*) FROM staged_large)");

/** Saving and restoring verify the state hash against every row. */
async function assertWhole(agent: TestAgent): Promise<void> {
  const { bytes } = await agent.fetch("GET", "/v1/snapshot");
  assert.equal((await agent.fetch("PUT", "/v1/snapshot", bytes)).status, 200);
}

test("a restore into an object continues a million above the snapshot's index, also after a restart", async () => {
  const { agent, storage } = await withOldKey();
  assert.equal(await upload(agent, file), "200");
  await started.pop()!.stop();
  const again = await start(storage);
  await again.fetch("PUT", "/v1/kv/new", "value");
  assert.ok(JSON.parse((await again.fetch("GET", "/v1/kv/new")).text)[0].ModifyIndex > store.lastIndex + 1_000_000);
});

test("Worker: a restore stages rows outside the Raft log while reads see the old state", async () => {
  const { agent, storage } = await withOldKey();
  let heldMax = 0;
  const reply = await upload(agent, file, async (at) => {
    const stored = stagedRows(storage) && count(storage, "SELECT sum(length(v)) FROM staged_large");
    heldMax = Math.max(heldMax, at - stored);
    if (at !== 16 * CHUNK_BYTES) return;
    assert.equal((await agent.fetch("PUT", "/v1/kv/meanwhile", "1")).text, "true");
    assert.deepEqual(keysOf(agent), ["meanwhile", "old"]);
    assert.match(await upload(agent, file), /another snapshot is being restored/);
  });
  assert.equal(reply, "200");
  assert.ok(heldMax < 600_000, `${heldMax} bytes were read but not stored`);
  assert.ok(count(storage, "SELECT sum(length(data)) FROM raft_log") < 10_000);
  assert.equal(stagedRows(storage), 0);
  await agent.stop();
  const again = await start(storage);
  assert.deepEqual(keysOf(again), store.kvKeys("", "").value);
  assert.deepEqual((await again.fetch("GET", "/v1/kv/key/7?raw")).bytes, store.kvSnapshot().get("key/7")?.Value);
});

test("Worker: a restore works on older versions' table storage, which has no staging area", async () => {
  const storage = new FakeStorage();
  createTables(storage.sql);
  const own = new SqlTables(storage);
  const tables = { table: own.table.bind(own), transaction: own.transaction.bind(own) };
  const agent = await startTestAgent({ platform: { tables } });
  started.push(agent);
  assert.equal(await upload(agent, file), "200");
  assert.equal(keysOf(agent).length, 100);
});

test("Worker: a restore keeps the history, and can be undone", async () => {
  const { agent } = await withOldKey();
  const before = (await agent.fetch("GET", "/v1/kv/old")).header("x-consul-index");
  assert.equal(await upload(agent, file), "200");
  const lastIndex = store.lastIndex + 1_000_000;
  assert.equal((await agent.fetch("GET", `/v1/kv/old?raw&at=${before}`)).text, "value");
  const undone = await agent.fetch("PUT", `/v1/history/undo/restore?of=${lastIndex}&cas=${lastIndex + 100}`);
  assert.deepEqual([undone.text.trim(), keysOf(agent)], ["true", ["old"]]);
});

test("Worker: restoring a large catalog discards the earlier history to save memory", async () => {
  const { agent } = await withOldKey();
  const before = (await agent.fetch("GET", "/v1/kv/old")).header("x-consul-index");
  const log = new Log();
  const Output = "x".repeat(30_000);
  log.value(register("n", { checks: Array.from({ length: 600 }, (_, at) => check(`c${at}`, { Output })) }));
  assert.equal(await upload(agent, fileOf(stateOf(log.store))), "200");
  assert.equal(agent.agent.server.state.nodeChecks("n").value.length, 600);
  assert.equal((await agent.fetch("GET", `/v1/kv/old?raw&at=${before}`)).status, 410);
});

test("Worker: a Consul snapshot can be restored", async () => {
  const { agent } = await withOldKey();
  const small = storeOfKeys(2, () => utf8("x"));
  const source = { index: small.lastIndex, records: () => small.snapshot().records() };
  assert.match(await upload(agent, (await writeConsulSnapshotFile(source, { wallMs: 0 })).file), /^200/);
  assert.deepEqual(keysOf(agent), ["key/0", "key/1"]);
});

const flipped = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, bytes.at(at)! ^ 1);
const hangUp = (at: number): void => assert.ok(at < file.length / 2, "the client is gone");
const consulState = (): Uint8Array => concat([Uint8Array.of(0x81, 0xa9), utf8("LastIndex"), new Uint8Array(13 << 20)]);

const REFUSED: [string, (agent: TestAgent) => Promise<string>, RegExp][] = [
  ["a truncated file", (agent) => upload(agent, file.subarray(0, -5000)), /^500 .*truncated/],
  ["a damaged value", (agent) => upload(agent, flipped(file, 1_500_000)), /^500 .*checksum of frame/],
  ["a file that is damaged after its last row", (agent) => upload(agent, flipped(file, -6)), /^500 .*corrupt/],
  ["an interrupted upload", (agent) => upload(agent, file, hangUp), /^500 .*ended early/],
  [
    "a Consul snapshot that is too large to convert",
    (agent) => upload(agent, fileOf(consulState())),
    /^413 .*nothing has changed.*12 MiB.*proconsul agent -dev/,
  ],
];
for (const [name, send, reason] of REFUSED)
  test(`Worker: a failed restore of ${name} keeps the old state, and deletes the staged rows`, async () => {
    const { agent, storage } = await withOldKey();
    assert.match(await send(agent), reason);
    assert.deepEqual([keysOf(agent), stagedRows(storage)], [["old"], 0]);
    await assertWhole(agent);
  });

test("Worker: a stalled upload times out, so that the next restore can run", async () => {
  const { agent, storage } = await withOldKey();
  const stalled = Promise.withResolvers<void>();
  const reply = upload(agent, file, (at) => at > file.length / 2 && (stalled.resolve(), new Promise(() => {})));
  await stalled.promise;
  assert.ok(stagedRows(storage) > 0);
  while (stagedRows(storage) > 0) await agent.advance(30_000);
  assert.match(await reply, /stalled for a minute/);
  assert.deepEqual(keysOf(agent), ["old"]);
  await assertWhole(agent);
});

test("Worker: a snapshot save that overlaps a restore fails instead of mixing two states", async (t) => {
  const { agent } = await withOldKey();
  const { blobs } = agent.platform;
  const create = blobs.create.bind(blobs);
  t.after(() => void (blobs.create = create));
  blobs.create = async (name) => {
    if (name.startsWith("backups/")) assert.equal(await upload(agent, file), "200");
    return create(name);
  };
  assert.match((await agent.fetch("GET", "/v1/snapshot")).text, /a restore replaced the state/);
  assert.deepEqual(await blobs.list("backups/"), []);
});

/** What a new instance would find. */
function copyOf({ sql }: FakeStorage): FakeStorage {
  const copy = new FakeStorage();
  for (const [type, name, definition] of sql
    .exec("SELECT type, name, sql FROM sqlite_master WHERE sql NOT NULL ORDER BY type")
    .raw()) {
    copy.sql.exec(definition as string);
    for (const row of type === "table" ? sql.exec(`SELECT * FROM ${name as string}`).raw() : [])
      copy.sql.exec(`INSERT INTO ${name as string} VALUES (${row.map(() => "?").join()})`, ...row);
  }
  return copy;
}

test("Worker: a Durable Object reset during a restore leaves either the old or the new state", async () => {
  const storage = new FakeStorage();
  const copies: FakeStorage[] = [];
  let depth = 0;
  let written = Infinity;
  const watched = <T>(run: () => T): T => {
    depth++;
    try {
      return run();
    } finally {
      if (--depth === 0 && storage.written > written) {
        ({ written } = storage);
        copies.push(copyOf(storage));
      }
    }
  };
  const exec = (query: string, ...values: SqlValue[]) => watched(() => storage.sql.exec(query, ...values));
  const agent = await start({
    sql: { exec, databaseSize: 0 },
    transactionSync: (run) => watched(() => storage.transactionSync(run)),
  });
  await agent.fetch("PUT", "/v1/kv/old", random(10_000));
  ({ written } = storage);
  assert.equal(await upload(agent, fileOf(stateOf(storeOfKeys(2, () => random(10_000))))), "200");
  written = Infinity;
  const found: string[] = [];
  for (const copy of copies) {
    const next = await start(copy);
    found.push(keysOf(next).join());
    assert.equal(stagedRows(copy), 0);
    await assertWhole(next);
  }
  assert.match(found.join(" "), /^(old ){5,}(key\/0,key\/1 ?)+$/);
});

test("Worker: the store that a restore replaces is saved before the reply, so that it can be undone", async () => {
  const storage = new FakeStorage();
  const agent = await start(storage);
  assert.equal(await upload(agent, file), "200");
  const restoredAt = agent.agent.server.state.lastIndex;
  assert.equal(await upload(agent, fileOf(stateOf(storeOfKeys(1, () => random(1))))), "200");
  const saved = storage.sql.exec("SELECT name FROM blob WHERE name LIKE 'replaced/%'").toArray();
  assert.equal(saved.length, 1);
  assert.ok(Number(/\d+/.exec(String(saved[0]?.name))?.[0]) > restoredAt, "it is that of the second restore");
});
