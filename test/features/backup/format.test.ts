import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { gzip } from "../../../runtimes/storage/gzip.ts";
import { encode } from "../../../src/codec/value.ts";
import { Archive } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { EXPIRED, type PieceHeader } from "../../../src/features/backup/archive/format.ts";
import { verify } from "../../../src/features/backup/archive/proof.ts";
import { replay } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { RunWriter } from "../../../src/features/backup/archive/run-writer.ts";
import { survey } from "../../../src/features/backup/archive/list-contents.ts";
import type { Command } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import { decodeBase64 } from "../../../src/util/base64.ts";
import { concat } from "../../../src/util/bytes.ts";
import { RECORDED, type Recorded, writeSample } from "./sample.ts";
import { KEY_A, MemoryObjects } from "./support.ts";

async function damageIn(archive: Archive): Promise<string> {
  const found = await survey(archive);
  const { damage, locked } = await verify(archive, found, found.runs, 0);
  assert.deepEqual(locked, []);
  return damage.join("\n");
}

async function sample(keys = "") {
  const storage = new MemoryObjects();
  const archive = storage.archive(keys);
  const store = await writeSample(archive, 2);
  await archive.set(EXPIRED, { ranges: [], deleting: [] });
  assert.equal(await damageIn(archive), "");
  return { storage, archive, store, newest: storage.names(/log-/).at(-1) as string };
}

for (const file of readdirSync(RECORDED))
  test(`backup archive: the recording ${file} replays to the same hashes`, async () => {
    const { index, hash, objects } = JSON.parse(readFileSync(new URL(file, RECORDED), "utf8")) as Recorded;
    const storage = new MemoryObjects(Object.entries(objects).map(([name, text]) => [name, decodeBase64(text)]));
    const archive = new Archive({ ...storage.access(KEY_A), gzip }, "dc1");
    assert.equal(await damageIn(archive), "");
    const { store } = await replay(archive);
    assert.deepEqual([store.lastIndex, store.hash()], [index, hash]);
  });

test("a replay of a backup fetches each piece and part once", async () => {
  for (const at of [undefined, { atMs: Number.MAX_SAFE_INTEGER }]) {
    const { storage, archive } = await sample();
    const fetched: string[] = [];
    storage.has = async (name) => storage.objects.has(name);
    storage.before = (verb, name) => verb === "get" && /log-|snapshot-/.test(name) && fetched.push(name);
    await replay(archive, { at });
    assert.ok(fetched.length > 1);
    assert.deepEqual(fetched, [...new Set(fetched)]);
  }
});

test("backup verification names any object that has a flipped bit", async () => {
  const { storage, archive } = await sample();
  assert.equal(storage.objects.size, 20);
  for (const [name, { length }] of new Map(storage.objects))
    for (const bit of [0, length * 4, length * 8 - 1]) {
      storage.flip(name, bit);
      assert.ok((await damageIn(archive)).includes(`${name.slice(4)} has a wrong checksum`), `${name}, bit ${bit}`);
      storage.flip(name, bit);
    }
});

test("a restore detects a missing backup object instead of silently returning older data", async () => {
  const { storage, store, newest } = await sample();
  for (const name of storage.names(/runs|log|snapshot/).filter((each) => each !== newest)) {
    const rest = new MemoryObjects([...storage.objects].filter(([each]) => each !== name));
    assert.match(await damageIn(rest.archive()), /is missing/, name);
    await replay(rest.archive()).then(
      (replayed) => assert.equal(replayed.store.lastIndex, store.lastIndex, name),
      (error) => assert.match(error.message, /is missing/),
    );
  }
});

test("a backup replay falls back to the previous snapshot if the latest is damaged", async () => {
  const { storage, archive, store } = await sample();
  storage.flip(storage.names(/snapshot-/).at(-1) as string);
  assert.equal((await replay(archive)).store.hash(), store.hash());
});

test("a backup is reported as damaged if its log replays to the wrong state hash", async () => {
  const { storage, archive, newest } = await sample();
  const { header, items } = await archive.require<PieceHeader>(newest.slice(4));
  const other = { ...header, end: { ...header.end, hash: "0123456789abcdef" } };
  storage.objects.set(newest, (await archive.pack(newest.slice(4), other, await items())).bytes);
  assert.match(await damageIn(archive), /but the servers had 0123456789abcdef/);
});

test("an encrypted backup rejects a moved or unencrypted object even if the checksum is valid", async () => {
  const { storage, archive, newest } = await sample(KEY_A);
  const { header, items } = await archive.require(newest.slice(4));
  const moved = (await archive.pack("elsewhere", header, await items())).bytes.subarray(0, -32);
  storage.objects.set(newest, concat([moved, createHash("sha256").update(`${newest}\n`).update(moved).digest()]));
  await assert.rejects(replay(archive), /altered after it was encrypted/);
  storage.objects.set(newest, (await storage.archive("").pack(newest.slice(4), header, await items())).bytes);
  await assert.rejects(replay(archive), /is not encrypted/);
});

for (const isNoted of [true, false])
  test(`a backup maps a timestamp to the right write, ${isNoted ? "using its record of clock setbacks" : "also in archives from 0.2.0"}`, async () => {
    const archive = new MemoryObjects().archive();
    const store = new StateStore();
    const now = () => ({ logIndex: store.lastIndex, term: 1, index: store.lastIndex, hash: store.hash(), atMs: 100 });
    const run = { timeline: "t", origin: "", term: 1, start: now(), parent: null };
    const writer = await RunWriter.begin(archive, run, async () => {});
    for (const records = store.snapshot().records(); !(await writer.appendPart(records)););
    const { setBack: _, ...end } = writer.cursor.end;
    if (!isNoted) writer.cursor = { ...writer.cursor, end };
    const times = [110, 9000, 120, 130, 50, 140];
    for (const atMs of times) {
      const command: Command = { type: "kv.set", key: "a", value: new Uint8Array([atMs]), flags: 0, atMs };
      store.apply(store.lastIndex + 1, command);
      await writer.append([encode(command)], now());
    }
    for (const [atMs, index] of [
      [60, 5],
      [125, 5],
      [140, 6],
      [9000, 6],
    ] as const)
      assert.equal((await replay(archive, { at: { atMs } })).store.lastIndex, index);
    await assert.rejects(replay(archive, { at: { atMs: 40 } }), /begins later/);
  });

test("a backup replay fails if the snapshot before its log objects is missing", async () => {
  const { storage, archive, newest } = await sample();
  const { end } = (await archive.require<PieceHeader>(newest.slice(4))).header;
  const run = { timeline: "sample", origin: "", term: 1, start: end, parent: null };
  const writer = await RunWriter.begin(archive, run, async () => {});
  assert.equal((await replay(archive)).store.lastIndex, end.index);
  await writer.append([new Uint8Array(0)], { ...end, logIndex: end.logIndex + 1, index: end.index + 1 });
  await assert.rejects(replay(storage.archive()), { message: /lacks its newest state/, intactIndex: end.index });
});

test("a restore by time is not called proven if the log before its snapshot is lost", async () => {
  const { storage, archive, store } = await sample();
  const at = { atMs: Date.UTC(2026, 11, 24) + store.lastIndex * 1000 };
  assert.equal((await replay(archive, { at })).isTimeCertain, true);
  storage.objects.delete(storage.names(/runs\/000002/)[0]!);
  const { store: restored, isTimeCertain } = await replay(storage.archive(), { at });
  assert.deepEqual([restored.hash(), isTimeCertain], [store.hash(), false]);
});
