// Records this version's sizes in test/sizes.json. Run it for each release: `npm run record:sizes`.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../src/version.ts";
import { buildForAll } from "./built.ts";
import { temporaryDir } from "./eventually.ts";
import { readSizes, TABLE_FILE } from "./sizes.ts";
import { root } from "./suites.ts";

/** Of these, only the tests with "size limit" in their titles run. */
const FILES = [
  "test/cli/loading.node.test.ts",
  "test/client/size.node.test.ts",
  "test/features/page/routes.node.test.ts",
  "test/runtimes/browser/size.node.test.ts",
  "test/runtimes/cloudflare/bundle.node.test.ts",
  "test/runtimes/package/start.node.test.ts",
  "test/system/package/fresh-clone.slow.ts",
  "test/system/package/package.slow.ts",
];

await buildForAll();
const folder = temporaryDir();
process.on("exit", () => folder.remove());
const recording = join(folder.path, "sizes.jsonl");
execFileSync(process.execPath, ["--test", "--test-concurrency=2", "--test-name-pattern=size limit", ...FILES], {
  cwd: root,
  env: { ...process.env, PROCONSUL_TEST_SIZES: recording },
  stdio: "inherit",
});

const lines = readFileSync(recording, "utf8").trimEnd().split("\n").sort();
const sizes = Object.fromEntries(lines.map((line) => JSON.parse(line) as [string, number]));
const missing = Object.keys(readSizes().sizes).filter((name) => !(name in sizes));
assert.deepEqual(missing, [], "not measured: remove these rows, or see test/README.md#sizes");
writeFileSync(TABLE_FILE, `${JSON.stringify({ release: VERSION, sizes }, null, 2)}\n`);
