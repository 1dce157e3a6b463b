// A server whose data directory also holds other people's files.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { eventually, RUNTIMES, startAgent, temporaryDir } from "../../../support/process.ts";

const THEIRS = [
  "notes.tmp",
  "build.tmp/output",
  "raft/notes.tmp",
  "raft/build.tmp/output",
  "agent.lock.txt",
  "services%2Fweb~",
  "snapshots%2F0000000000000001-1.snap.gz",
  "replaced%2F1-1-copy",
];
const LEFTOVERS = ["node-id.77.tmp", "raft/0000000077.log.tmp"];

for (const runtime of RUNTIMES) {
  test(`a server on ${runtime} starts and prunes its snapshots without touching other files`, async (t) => {
    const { path: dataDir, remove } = temporaryDir();
    t.after(remove);
    for (const path of [...THEIRS, ...LEFTOVERS].map((name) => join(dataDir, name))) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, "mine");
      utimesSync(path, 1, 1);
    }
    const config = { raft_snapshot_threshold: 1, raft_snapshot_interval: "100ms" };
    const agent = await startAgent({ runtime, dataDir, config });
    await eventually("it has taken three snapshots", async () => {
      await agent.send("PUT", "/v1/kv/a", crypto.randomUUID());
      return agent.log().split("snapshot complete").length > 3;
    }).finally(() => agent.terminate());
    for (const name of THEIRS) assert.equal(readFileSync(join(dataDir, name), "utf8"), "mine");
    for (const name of LEFTOVERS) assert.ok(!existsSync(join(dataDir, name)), name);
  });
}
