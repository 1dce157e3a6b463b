// The file-based store passes the shared suite on the real file system. It runs with the defaults, and with segments so
// small that every operation crosses a boundary.
import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { urgentFileSystem } from "../../../../runtimes/node/storage/file-system.ts";
import { type LogStoreOptions, openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import { type LogPlace, logStoreSuite } from "./log-store-suite.ts";

function place(options: LogStoreOptions): () => Promise<LogPlace> {
  return async () => {
    const dir = fs.mkdtempSync(join(tmpdir(), "proconsul-log-"));
    return {
      open: () => openLogStore(join(dir, "raft"), options),
      remove: () => fs.promises.rm(dir, { recursive: true, force: true }),
    };
  };
}

const small = { segmentBytes: 4096, allocateBytes: 2048, reserveBytes: 512 };
logStoreSuite("files", place({}));
logStoreSuite("files, small segments", place(small));

/** A program's own file system, with only the methods that 0.1.0 asked for. */
const fileSystem = {
  ...urgentFileSystem,
  async open(path, mode) {
    const file = await urgentFileSystem.open(path, mode);
    return Object.fromEntries(
      ["size", "read", "write", "datasync", "close"].map((name) => [name, file[name].bind(file)]),
    );
  },
};
logStoreSuite("files, without writeNow", place({ ...small, fileSystem }));

test("large entries are loaded into buffers of their own, which the store can share", async () => {
  const { open, remove } = await place({})();
  const entries = [1, 2, 3, 4, 5, 6, 7].map((index) => ({
    index,
    term: 1,
    kind: "command" as const,
    data: new Uint8Array(250_000).fill(index),
  }));
  const first = await open();
  await first.load();
  await first.append({ hardState: { term: 1, vote: null }, truncateFrom: null, entries });
  await first.close();
  const second = await open();
  const loaded = (await second.load()).entries;
  await second.close();
  await remove();
  assert.deepEqual(
    loaded.map(({ data }) => [data.at(-1), data.buffer.byteLength]),
    entries.map(({ index }) => [index, 250_000]),
  );
});
