// Runner: own process
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { diskSpace } from "../../../../runtimes/node/host/disk-space.ts";
import { diskShares, onDisk, poolThreads } from "../../../../runtimes/node/host/thread-pool.ts";
import { openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import { eventually, HUNG_MS, temporaryDir } from "../../../support/eventually.ts";
import { root } from "../../../support/suites.ts";
import { SMALL } from "../storage/log-fixture.ts";
import { entry } from "../storage/log-model.ts";

test("disk work takes at most half of a pool, goes in order, and passes its turn on after a failure", async () => {
  for (const [threads, share] of Object.entries({ 1: 1, 2: 1, 3: 1, 4: 2, 8: 4, 32: 4 })) {
    const { disk } = diskShares(Number(threads));
    const stall = Promise.withResolvers<void>();
    const started: number[] = [];
    const all = [0, 1, 2, 3, 4, 5].map((n) =>
      disk(async () => {
        started.push(n);
        await stall.promise;
        throw new Error("EIO");
      }),
    );
    assert.equal(started.length, share);
    stall.resolve();
    await Promise.all(all.map((each) => assert.rejects(each, /EIO/)));
    assert.deepEqual(started, [0, 1, 2, 3, 4, 5]);
    assert.equal(await disk(async () => "free"), "free");
  }
});

test("a hung archive leaves the data directory a turn", async () => {
  for (const threads of [2, 3, 4, 32]) {
    const { disk, archive } = diskShares(threads);
    void archive(() => new Promise(() => {}));
    assert.equal(await disk(async () => "done"), "done");
  }
});

test("while all turns are taken, the log goes on, and so do questions about space", { timeout: HUNG_MS }, async () => {
  const dir = temporaryDir();
  const before = await eventually("the space is known", () => diskSpace(dir.path));
  const stall = Promise.withResolvers<void>();
  for (let n = 0; n < poolThreads(); n++) void onDisk(() => stall.promise);
  const log = await openLogStore(dir.path, SMALL);
  try {
    await log.load();
    for (let index = 1; index <= 10; index++) {
      await log.append({ entries: [entry(index, 1, "x".repeat(400))], hardState: null });
      await log.compact(index, 1);
    }
    assert.deepEqual(await Promise.all([diskSpace(dir.path), diskSpace(root)]), [before, null]);
  } finally {
    stall.resolve();
    await log.close();
    dir.remove();
  }
});

test("every module of a running agent that works on files in the pool takes turns", () => {
  const ofCommands = /^(?:cli.|builtin|storage.(?:seed|stopped)-server)/;
  const readsOnlyProc = /^(?:dns.udp|dns.kernel-drops|host.usage|http.upload)\.ts$/;
  const folder = join(root, "runtimes/node");
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".ts") || ofCommands.test(name) || readsOnlyProc.test(name)) continue;
    const source = readFileSync(join(folder, name), "utf8");
    if (/fs[./]promises|import fs from[^]*\bfs\.[a-z]+\(/.test(source))
      assert.ok(source.includes("/thread-pool.ts"), name);
  }
});
