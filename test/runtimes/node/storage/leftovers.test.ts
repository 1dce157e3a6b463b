import assert from "node:assert/strict";
import { mkdirSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openBlobs } from "../../../../runtimes/node/storage/blobs.ts";
import { acquireDataDir } from "../../../../runtimes/node/storage/data-dir-lock.ts";
import { temporaryName } from "../../../../runtimes/node/storage/leftovers.ts";
import { temporaryDir } from "../../../support/eventually.ts";

const OURS = [
  temporaryName("any-future-blob", 1),
  temporaryName("x".repeat(240), Number.MAX_SAFE_INTEGER),
  "node-id.1.tmp",
  "acl-tokens.json.27.tmp",
  "connect-ca-0a1b.secret.3.tmp",
  "snapshots%2F0000000000000009-1.snap.4.tmp",
  "init-settings.json.tmp",
  `services%2F${"a".repeat(64)}.tmp`,
  "0000000002.log.tmp",
  `agent.lock.${crypto.randomUUID()}`,
  `agent.lock.${crypto.randomUUID()}.held`,
];
const THEIRS = [".tmp", "notes.tmp", "notes.1.tmp", "recovery.tmp", "peers.json.tmp", "1.log.tmp", "agent.lock.1.bak"];
const FOLDERS = ["build.tmp", "node-id.2.tmp"];

test("a start removes the leftovers of this and earlier versions, and nothing else", async () => {
  const { path, remove } = temporaryDir();
  try {
    for (const name of [...OURS, ...THEIRS]) {
      writeFileSync(join(path, name), "");
      utimesSync(join(path, name), 1, 1);
    }
    for (const name of FOLDERS) mkdirSync(join(path, name));
    await (await acquireDataDir(path)).release();
    await openBlobs(path);
    assert.deepEqual(readdirSync(path).sort(), [...THEIRS, ...FOLDERS, "agent.lock.1"].sort());
  } finally {
    remove();
  }
});
