// A disk that fails or is full while the log is written to.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileSystem } from "../../../../runtimes/node/storage/file-system.ts";
import { type LogStoreOptions, openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import type { LogStore } from "../../../../src/platform.ts";
import { type ErrorCode, OperationalError } from "../../../../src/types/error.ts";
import { HUNG_MS } from "../../../support/eventually.ts";
import { diskError, FaultDisk, type OperationKind } from "./fault-disk.ts";
import { DIR, filler, loadAndGoOn, openOn, SMALL } from "./log-fixture.ts";
import { append, type Call, callStore, entry, LogModel, printLog, RandomCalls } from "./log-model.ts";

/** Some runtimes' default timeouts are too short for a busy machine. */
const SLOW = { timeout: HUNG_MS };

async function failure(promise: void | Promise<void>): Promise<OperationalError | null> {
  try {
    await promise;
    return null;
  } catch (error) {
    assert.ok(error instanceof OperationalError, String(error));
    return error;
  }
}

async function assertFails(code: ErrorCode, promise: void | Promise<void>): Promise<void> {
  assert.equal((await failure(promise))?.code, code);
}

function put(store: LogStore, index: number, length = 100): Promise<OperationalError | null> {
  return failure(callStore(store, append(entry(index, 1, filler(length, index)))));
}

function vote(store: LogStore, term: number): Promise<OperationalError | null> {
  return failure(store.append({ entries: [], hardState: { term, vote: `server-${term}` } }));
}

test(`Raft log on disk: after a failed write or sync, every call fails and durable data is kept`, SLOW, async () => {
  for (const kind of ["write", "sync"] as const) {
    for (const code of ["EIO", "EROFS", "EDQUOT"]) {
      if (kind === "write" && code === "EDQUOT") continue;
      const disk = new FaultDisk();
      const { store } = await openOn(disk);
      await store.append({ entries: [entry(1)], hardState: { term: 1, vote: "a" } });
      disk.before = (what) => {
        if (what === kind) throw diskError(code);
      };
      const first = put(store, 2);
      const sameTurn = put(store, 3);
      assert.equal((await first)?.code, "storage-failed");
      assert.equal((await sameTurn)?.code, "storage-failed");
      disk.before = null;
      await assertFails("storage-failed", store.append({ entries: [entry(2)], hardState: null }));
      await assertFails("storage-failed", store.append({ entries: [entry(9)], hardState: null }));
      await assertFails("storage-failed", store.compact(1, 1));
      await assertFails("storage-failed", store.compact(0, 0));
      await assertFails("storage-failed", store.reset(5, 1));
      await store.close();
      assert.equal(disk.openFiles, 0);
      const { entries } = await loadAndGoOn(disk.powerCut([]));
      assert.deepEqual(entries, [entry(1)]);
    }
  }
});

test("Raft log on disk: acknowledged writes survive an I/O error at any operation", SLOW, async () => {
  const calls = new RandomCalls(5, { dataBytesMax: 200, compactEvery: 9, resetEvery: 25 });
  const all = Array.from({ length: 60 }, () => calls.next());
  const kinds: OperationKind[] = ["write", "sync", "create", "open", "rename", "unlink", "sync-directory"];
  let refusals = 0;
  for (const kind of kinds) {
    for (let countdown = 0; countdown < 400; countdown += 1) {
      const disk = new FaultDisk();
      const { store } = await openOn(disk);
      let left = countdown;
      disk.before = (what) => {
        if (what === kind && left-- === 0) throw diskError("EIO");
      };
      const acknowledged = new LogModel();
      let firstError: OperationalError | null = null;
      const attempted = new LogModel();
      for (const call of all) {
        if (firstError === null) attempted.apply(call);
        const error = await failure(callStore(store, call));
        if (error !== null) assert.equal(error.code, "storage-failed");
        if (firstError !== null) assert.notEqual(error, null, "a call worked after a failure");
        firstError ??= error;
        if (error === null) acknowledged.apply(call);
      }
      await store.close();
      assert.equal(disk.openFiles, 0);
      disk.before = null;
      const loaded = printLog(await loadAndGoOn(disk.copy()));
      const possible = [printLog(acknowledged.state), printLog(attempted.state)];
      assert.ok(possible.includes(loaded), `${kind} ${countdown}`);
      const cut = printLog(await loadAndGoOn(disk.powerCut([])));
      assert.ok(possible.includes(cut), `${kind} ${countdown}, and power lost`);
      if (left >= 0) break;
      if (firstError !== null) refusals += 1;
    }
  }
  assert.ok(refusals > 100, `${refusals} refusals`);
});

test("Raft log on disk: a partial write is continued until complete", SLOW, async () => {
  const calls = new RandomCalls(11, { dataBytesMax: 300, compactEvery: 12, resetEvery: 50 });
  const disk = new FaultDisk();
  let turn = 0;
  disk.before = (kind, _path, bytes) =>
    kind === "write" ? Math.max(1, Math.min(bytes, (turn++ * 13) % 97)) : undefined;
  const { store } = await openOn(disk);
  for (let i = 0; i < 60; i += 1) await callStore(store, calls.next());
  await store.close();
  assert.ok(printLog(await loadAndGoOn(disk.copy())) === printLog(calls.model.state));
});

test("Raft log on disk: a write of zero bytes fails instead of looping forever", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk);
  disk.before = (kind) => (kind === "write" ? 0 : undefined);
  await assertFails("storage-failed", store.append({ entries: [entry(1)], hardState: null }));
  await store.close();
});

test("Raft log on disk: a full disk refuses new entries, and the store keeps its data", SLOW, async () => {
  const options: LogStoreOptions = { segmentBytes: 4096, allocateBytes: 1024, reserveBytes: 512 };
  const disk = new FaultDisk();
  const { store } = await openOn(disk, options);
  disk.capacity = 10_000;
  let index = 1;
  let refused: OperationalError | null = null;
  while (refused === null) {
    refused = await put(store, index);
    if (refused === null) index += 1;
    assert.ok(index < 1000);
  }
  assert.equal(refused.code, "disk-full");
  assert.match(refused.message, /No space is left .* \/raft/);
  // This entry and later ones are still refused. Votes and compaction use the reserved space.
  assert.equal((await put(store, index))?.code, "disk-full");
  assert.equal((await put(store, index + 1))?.code, "disk-full");
  assert.equal(await vote(store, 7), null);
  assert.equal(await failure(store.compact(index - 1, 1)), null);
  // The old segments are deleted within a turn or two, which frees space.
  let again: OperationalError | null = null;
  for (let tries = 0; tries < 100; tries += 1) {
    again = await put(store, index);
    if (again === null) break;
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.equal(again, null);
  await store.close();
  const loaded = await loadAndGoOn(disk.copy(), options);
  assert.deepEqual(loaded.base, { index: index - 1, term: 1 });
  assert.deepEqual(loaded.hardState, { term: 7, vote: "server-7" });
  assert.equal(loaded.entries.length, 1);
});

test(
  "Raft log on disk: new votes are refused once the reserved space is full, and earlier votes survive",
  SLOW,
  async () => {
    const disk = new FaultDisk();
    const { store } = await openOn(disk);
    disk.capacity = 0;
    let term = 1;
    while ((await vote(store, term)) === null) {
      term += 1;
      assert.ok(term < 1000);
    }
    assert.ok(term > 3);
    await store.close();
    disk.capacity = Infinity;
    assert.deepEqual((await loadAndGoOn(disk.copy())).hardState, {
      term: term - 1,
      vote: `server-${term - 1}`,
    });
  },
);

test(
  "Raft log on disk: at any disk capacity, acknowledged writes survive and refused writes never appear",
  SLOW,
  async () => {
    for (let capacity = 1100; capacity < 6000; capacity += 61) {
      const calls = new RandomCalls(capacity, { dataBytesMax: 250, compactEvery: 10, resetEvery: 40 });
      const disk = new FaultDisk();
      const { store } = await openOn(disk);
      disk.capacity = capacity;
      const model = new LogModel();
      let refused = 0;
      for (let i = 0; i < 60; i += 1) {
        const call = fit(calls.next(), model);
        if (call === null) continue;
        const error = await failure(callStore(store, call));
        if (error === null) model.apply(call);
        else assert.equal(error.code, "disk-full");
        if (error !== null) refused += 1;
      }
      await store.close();
      assert.ok(refused > 0 || capacity > 3000);
      disk.capacity = Infinity;
      assert.ok(printLog(await loadAndGoOn(disk.copy())) === printLog(model.state), `capacity ${capacity}`);
      assert.ok(
        printLog(await loadAndGoOn(disk.powerCut([]))) === printLog(model.state),
        `capacity ${capacity}, power lost`,
      );
    }
  },
);

test("Raft log on disk: an in-place write that fails on a full disk is rolled back", SLOW, async () => {
  // As on file systems that never write in place.
  for (const taken of [0, 1, 40, 100]) {
    const disk = new FaultDisk();
    const { store } = await openOn(disk);
    assert.equal(await put(store, 1), null);
    let isFull = true;
    disk.before = (kind, _path, bytes) => {
      if (kind !== "write" || !isFull) return undefined;
      if (bytes > 100 && taken > 0) return taken;
      isFull = false;
      throw diskError("ENOSPC");
    };
    assert.equal((await put(store, 2))?.code, "disk-full");
    disk.before = null;
    assert.equal(await put(store, 2, 50), null);
    await store.close();
    const { entries } = await loadAndGoOn(disk.copy());
    assert.deepEqual(entries, [entry(1, 1, filler(100, 1)), entry(2, 1, filler(50, 2))]);
  }
});

test("Raft log on disk: the store fails if a write to a full disk cannot be rolled back", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk);
  assert.equal(await put(store, 1), null);
  disk.before = (kind) => {
    if (kind === "write") throw diskError("ENOSPC");
  };
  assert.equal((await put(store, 2))?.code, "storage-failed");
  disk.before = null;
  assert.equal((await put(store, 2))?.code, "storage-failed");
  await store.close();
  assert.equal((await loadAndGoOn(disk.copy())).entries.length, 1);
});
/** Adapts a call to a log that refused earlier calls. Returns null if nothing is left of it. */
function fit(call: Call, model: LogModel): Call | null {
  if (call.type === "reset") return call;
  const { base } = model.state;
  if (call.type === "compact") {
    const index = Math.min(call.index, model.last);
    const at = model.state.entries[index - base.index - 1];
    return at === undefined ? null : { type: "compact", index, term: at.term };
  }
  const first = model.last + 1;
  const entries = call.batch.entries.map((one, i) => ({ ...one, index: first + i }));
  return { type: "append", batch: { entries, hardState: call.batch.hardState } };
}

test("Raft log segments made obsolete by compaction or reset are deleted, also after a restart", SLOW, async () => {
  for (const how of ["compact", "reset"] as const) {
    const disk = new FaultDisk();
    const { store } = await openOn(disk);
    for (let index = 1; index <= 40; index += 1) assert.equal(await put(store, index), null);
    const before = disk.paths().length;
    assert.ok(before > 5);
    // Reset to an early index. This frees segments that compacting to the same index would keep.
    const done = how === "compact" ? store.compact(38, 1) : store.reset(2, 5);
    await done;
    const crashed = disk.killed();
    await store.close();
    assert.ok(disk.paths().length <= 2, `${how}: ${disk.paths().join(" ")}`);
    const next = await openOn(crashed);
    await next.store.close();
    assert.ok(crashed.paths().length <= 2, `${how}, after a crash: ${crashed.paths().join(" ")}`);
  }
});

test("Raft log on disk: close waits for a pending write, even after another failure", SLOW, async () => {
  const disk = new FaultDisk();
  const plain = await openOn(disk);
  for (let index = 1; index <= 20; index += 1) assert.equal(await put(plain.store, index), null);
  await plain.store.close();

  let letGo: () => void = () => {};
  const gate = new Promise<void>((resolve) => (letGo = resolve));
  let begin: () => void = () => {};
  const begun = new Promise<void>((resolve) => (begin = resolve));
  let isHeld = false;
  const fileSystem: FileSystem = {
    makeDirectory: () => disk.makeDirectory(),
    list: (path) => disk.list(path),
    rename: (from, to) => disk.rename(from, to),
    syncDirectory: (path) => disk.syncDirectory(path),
    unlink: async () => {
      await begun;
      throw diskError("EIO");
    },
    open: async (path, mode) => {
      const file = await disk.open(path, mode);
      const datasync = file.datasync.bind(file);
      file.datasync = async () => {
        if (isHeld) begin();
        if (isHeld) await gate;
        await datasync();
      };
      return file;
    },
  };
  const store = await openLogStore(DIR, { ...SMALL, fileSystem });
  await store.load();
  await store.compact(19, 1);
  isHeld = true;
  const writing = put(store, 21);
  // The deletion of the old segments fails while the write is under way.
  assert.equal((await writing)?.code, "storage-failed");
  let isClosed = false;
  const closing = store.close().then(() => (isClosed = true));
  for (let turn = 0; turn < 5; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(isClosed, false);
  letGo();
  await closing;
  assert.equal(disk.openFiles, 0);
  assert.ok((await loadAndGoOn(disk.copy())).entries.length >= 1);
});

test("Raft log on disk: calls in the same tick share one record and one sync", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk, { segmentBytes: 1024 * 1024, allocateBytes: 512 * 1024 });
  const seen: OperationKind[] = [];
  disk.before = (kind) => void seen.push(kind);
  const turn = Array.from({ length: 100 }, (_, i) => put(store, i + 1));
  turn.push(vote(store, 3));
  await Promise.all(turn);
  assert.deepEqual(seen, ["write", "sync"]);
  await store.close();
});

test("Raft log on disk: a record is written only after the previous record is durable", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk, { segmentBytes: 1024 * 1024, allocateBytes: 512 * 1024 });
  const seen: OperationKind[] = [];
  disk.before = (kind) => void seen.push(kind);
  disk.isSlow = true;
  const all: Promise<OperationalError | null>[] = [];
  for (let index = 1; index <= 60; index += 1) {
    all.push(put(store, index));
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.ok((await Promise.all(all)).every((error) => error === null));
  assert.ok(seen.length >= 20 && seen.length < 120, `${seen.length} operations`);
  assert.ok(seen.every((kind, i) => kind === (i % 2 === 0 ? "write" : "sync")));
  await store.close();
  assert.equal((await loadAndGoOn(disk.powerCut([]))).entries.length, 60);
});

test("Raft log on disk: calls that arrive during a sync share the next sync", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk, { segmentBytes: 1024 * 1024, allocateBytes: 512 * 1024 });
  const seen: OperationKind[] = [];
  const late: Promise<OperationalError | null>[] = [];
  disk.before = (kind) => {
    seen.push(kind);
    if (kind === "sync" && late.length === 0) for (let i = 2; i < 20; i += 1) late.push(put(store, i));
  };
  assert.equal(await put(store, 1), null);
  assert.deepEqual(
    await Promise.all(late),
    late.map(() => null),
  );
  assert.deepEqual(seen, ["write", "sync", "write", "sync"]);
  await store.close();
  assert.equal((await loadAndGoOn(disk.powerCut([]))).entries.length, 19);
});

test("Raft log on disk: calls after close are refused, and calls before load fail an assertion", SLOW, async () => {
  const disk = new FaultDisk();
  const store = await openLogStore("/raft", { fileSystem: disk });
  assert.throws(() => store.append({ entries: [], hardState: { term: 1, vote: null } }), /loaded before/);
  await store.load();
  await assert.rejects(store.load(), /loaded once/);
  await store.close();
  await store.close();
  await assertFails("shutting-down", store.append({ entries: [entry(1)], hardState: null }));
  await assertFails("shutting-down", store.compact(0, 0));
});

test("Raft log on disk: without a free file descriptor, the log continues in its current segment", SLOW, async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk);
  disk.before = (what) => {
    if (what === "create") throw diskError("EMFILE");
  };
  for (let index = 1; index <= 20; index++) assert.equal(await put(store, index), null);
  disk.before = null;
  for (let index = 21; index <= 40; index++) assert.equal(await put(store, index), null);
  await store.close();
  assert.equal((await loadAndGoOn(disk.powerCut([]))).entries.length, 40);
  assert.ok((await disk.list(DIR)).length > 1);
});

test("Raft log on disk: by default, the log reserves room for a thousand votes on a full disk", SLOW, async () => {
  const disk = new FaultDisk();
  const store = await openLogStore(DIR, { fileSystem: disk });
  await store.load();
  for (let index = 1; (await put(store, index, 10_000)) === null; index++) disk.capacity = 0;
  for (let term = 1; term <= 1000; term++) assert.equal(await vote(store, term), null, `vote ${term}`);
  await store.close();
});

for (const [how, taken, atOnce, inAll] of [
  ["is synced in the same call", undefined, ["write", "sync"], ["write", "sync"]],
  ["that is cut short is finished before it is synced", 10, ["write", "write"], ["write", "write", "sync"]],
] as const)
  test(`an urgent append to the Raft log ${how}`, async () => {
    const disk = new FaultDisk();
    const { store } = await openOn(disk, {});
    const seen: string[] = [];
    disk.before = (kind) => (seen.push(kind) === 1 ? taken : undefined);
    const durable = store.append({ entries: [entry(1)], hardState: null }, true);
    assert.deepEqual(seen, atOnce);
    await durable;
    assert.deepEqual(seen, inAll);
    assert.equal((await openOn(disk.powerCut([]), {})).loaded.entries.length, 1);
  });
