import assert from "node:assert/strict";
import { gunzipSync, gzipSync } from "node:zlib";
import { recordsOf } from "../../../src/cli/snapshot-file.ts";
import { FrameReader, FrameWriter } from "../../../src/codec/snapshot-frame.ts";
import { decode, encode } from "../../../src/codec/value.ts";
import { unpackSnapshotFile } from "../../../src/server/snapshots/pack-snapshot-file.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { concat, utf8 } from "../../../src/util/bytes.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";
import { packSnapshotTar, unpackTar } from "../../support/tar.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

const save = async (query = ""): Promise<Uint8Array> => {
  const reply = await agent.fetch("GET", `/v1/snapshot${query}`);
  assert.equal(reply.status, 200);
  return reply.bytes;
};
const value = async (key: string): Promise<string> => (await agent.fetch("GET", `/v1/kv/${key}?raw`)).text;

test("a snapshot is an archive in Consul's format, which the CLI can read", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const reply = await agent.fetch("GET", "/v1/snapshot");
  assert.equal(reply.header("content-type"), "application/x-gzip");
  assert.equal(reply.header("x-consul-knownleader"), "true");
  const files = unpackTar(gunzipSync(reply.bytes));
  assert.deepEqual([...files.keys()], ["meta.json", "state.bin", "SHA256SUMS"]);
  const { meta, state } = await unpackSnapshotFile(reply.bytes);
  const keys = [...recordsOf(state)].flatMap((record) => (record.table === "kv" ? [record.record.Key] : []));
  assert.deepEqual([keys, meta.Size], [["a"], state.length]);
  assert.equal(String(meta.Index), reply.header("x-consul-index"));
});

test("a snapshot can store any data that the API accepted, however deep or large", async () => {
  const deep = `${'{"a":'.repeat(62)}1${"}".repeat(62)}`;
  const entry = `{"Kind":"proxy-defaults","Name":"global","Config":${deep}}`;
  assert.equal((await agent.fetch("PUT", "/v1/config", entry)).text, "true");
  const Check = { Name: "c", Status: "passing", Output: "x".repeat(40_000) };
  for (let i = 0; i < 512; i++)
    await agent.fetch("PUT", "/v1/catalog/register", { Node: `n${i}`, Address: "10.0.0.1", Check });
  const read = async (): Promise<string> => (await agent.fetch("GET", "/v1/config/proxy-defaults/global")).text;
  const before = await read();
  const snapshot = await save();
  await agent.fetch("DELETE", "/v1/config/proxy-defaults/global");
  assert.equal((await agent.fetch("PUT", "/v1/snapshot", snapshot)).status, 200);
  assert.equal(await read(), before);
});

test("a snapshot restore recovers all data and wakes blocking queries with a higher index", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const snapshot = await save();
  await agent.fetch("PUT", "/v1/kv/a", "2");
  await agent.fetch("PUT", "/v1/kv/b", "2");
  const index = Number((await agent.fetch("GET", "/v1/kv/b")).header("x-consul-index"));
  const waiting = agent.fetch("GET", `/v1/kv/a?index=${index}&wait=5m`);
  await agent.settle();
  const restored = await agent.fetch("PUT", "/v1/snapshot", snapshot);
  assert.deepEqual([restored.status, restored.text], [200, ""]);
  assert.deepEqual([await value("a"), (await agent.fetch("GET", "/v1/kv/b")).status], ["1", 404]);
  await waiting;
  await agent.fetch("PUT", "/v1/kv/c", "3");
  const { ModifyIndex } = (await agent.fetch("GET", "/v1/kv/c")).json()[0] as { ModifyIndex: number };
  assert.ok(ModifyIndex > index);
});

test("a server registers itself again after a restore of another cluster's state", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "old");
  const snapshot = await save();
  await agent.stop();
  agent = await startTestAgent({ flags: ["-dev", "-node=other"], seed: 2 });
  assert.equal((await agent.fetch("PUT", "/v1/snapshot", snapshot)).status, 200);
  assert.equal(await value("a"), "old");
  await agent.settle();
  const nodes = (await agent.fetch("GET", "/v1/catalog/nodes")).json() as { Node: string }[];
  assert.ok(nodes.some(({ Node }) => Node === "other"));
  assert.equal((await agent.fetch("GET", "/v1/health/node/other")).json()[0].Status, "passing");
});

test("a restore survives a restart", async () => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const snapshot = await save();
  await agent.fetch("PUT", "/v1/kv/a", "2");
  await agent.fetch("PUT", "/v1/snapshot", snapshot);
  await agent.fetch("PUT", "/v1/kv/b", "3");
  const { log, blobs } = agent.platform;
  await agent.settle();
  await agent.stop();
  agent = await startTestAgent({ log, blobs });
  assert.deepEqual([await value("a"), await value("b")], ["1", "3"]);
});

const archive = (state: Uint8Array): Uint8Array =>
  gzipSync(concat(packSnapshotTar({ Version: 1, ID: "x", Index: 5, Term: 1 }, [state], 0)));

/**
 * Forges an archive's state with a record that no command could create. Restoring it would stop every server
 * permanently.
 */
function forged(good: Uint8Array): Uint8Array {
  const reader = new FrameReader();
  const writer = new FrameWriter();
  const frames = reader.push(unpackTar(gunzipSync(good)).get("state.bin") as Uint8Array).map((frame) => {
    const batch = decode(frame, { ordinary: true }) as { table?: string; record: object }[];
    return writer.push(
      encode(batch.map((row) => (row.table === "kv" ? { ...row, record: { ...row.record, Value: "1" } } : row))),
    );
  });
  return concat([...frames, writer.finish()]);
}

const damaged: readonly [string, (good: Uint8Array) => Uint8Array, RegExp][] = [
  ["data that is not gzip", () => utf8("not a snapshot"), /not a gzip file/],
  ["an empty body", () => new Uint8Array(0), /^failed to read snapshot file/],
  ["a truncated archive", (good) => good.subarray(0, good.length >> 1), /truncated or corrupt/],
  ["gzip of something else", () => gzipSync(utf8("x".repeat(2000))), /^failed to read snapshot file/],
  [
    "an archive with a flipped bit",
    (good) => {
      const tar = gunzipSync(good);
      tar[1600] = (tar[1600] as number) ^ 1;
      return gzipSync(tar);
    },
    /checksum of (state\.bin|meta\.json)|tar/,
  ],
  ["another program's state", () => archive(utf8("hashicorp")), /^failed to restore from snapshot: /],
  ["a forged state", (good) => archive(forged(good)), /malformed record in "kv": field record\.Value/],
  ["an empty state", () => archive(new Uint8Array(0)), /^failed to restore from snapshot: /],
];
for (const [name, damage, text] of damaged) {
  test(`a restore of ${name} is refused, and changes nothing`, async () => {
    await agent.fetch("PUT", "/v1/kv/a", "1");
    const good = await save();
    await agent.fetch("PUT", "/v1/kv/a", "2");
    const reply = await agent.fetch("PUT", "/v1/snapshot", damage(good));
    assert.equal(reply.status, 500);
    assert.match(reply.text, text);
    assert.equal(await value("a"), "2");
  });
}

test("?stale applies to snapshot saves but not to restores", async () => {
  await save("?stale");
  const reply = await agent.fetch("PUT", "/v1/snapshot?stale", "x");
  assert.deepEqual([reply.status, reply.text], [500, "stale not allowed for restore"]);
  assert.equal((await agent.fetch("POST", "/v1/snapshot", "")).status, 405);
});

test("saving a snapshot needs no disk space, and an earlier version's leftover files are deleted", async () => {
  const staged = (): Promise<string[]> => agent.platform.blobs.list("backups/");
  const { create } = agent.platform.blobs;
  agent.platform.blobs.create = () => Promise.reject(new OperationalError("disk-full", "full"));
  try {
    await save();
  } finally {
    agent.platform.blobs.create = create;
  }
  await agent.platform.blobs.write("backups/left", utf8("x"));
  const { log, blobs } = agent.platform;
  await agent.stop();
  agent = await startTestAgent({ log, blobs });
  assert.deepEqual(await staged(), []);
});

test("a snapshot excludes writes made while it is being saved", async () => {
  for (let i = 0; i < 50; i++) await agent.fetch("PUT", `/v1/kv/k/${i}`, "1");
  const saving = agent.fetch("GET", "/v1/snapshot");
  await agent.fetch("PUT", "/v1/kv/late", "1");
  const { state } = await unpackSnapshotFile((await saving).bytes);
  const keys = [...recordsOf(state)].filter(({ table }) => table === "kv");
  assert.equal(keys.length, 50);
});
