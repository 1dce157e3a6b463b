// The package's large commands run from one script, and reuse compiled code.
import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { LARGE_COMMANDS, largeCommand } from "../../../runtimes/package/large-commands.ts";
import { loadCommands } from "../../../src/cli/command-table.ts";
import { cliFeatures } from "../../../src/features/commands.ts";
import { buildIfStale } from "../../support/built.ts";
import { runtimeCommand } from "../../support/process.ts";
import { root } from "../../support/suites.ts";
import { runProgram } from "../../system/package/built-package.ts";
import { takesCaches } from "./takes-caches.ts";

const CLI = join(root, "dist/cli.js");
const VALID = { code: 0, out: "infra is valid: 1 record.\n", err: "" };

await buildIfStale();

/** Its `infra` is TypeScript, which the script must import although it has no `import()`. */
function newProject(t: TestContext): string {
  const dir = fs.mkdtempSync(join(tmpdir(), "proconsul-commands-"));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.mkdirSync(join(dir, "infra"));
  fs.writeFileSync(join(dir, "infra/proconsul.config.mts"), 'export default { keys: { a: "1" as string } };');
  return dir;
}

const entriesIn = (dir: string): string[] => fs.globSync(`${dir}/proconsul/*`);

test("large commands and lists of commands use the script, and no other command does", async () => {
  const names = (await loadCommands(cliFeatures.commands)).map(({ name }) => name);
  for (const name of LARGE_COMMANDS) {
    assert.ok(names.includes(name), `there is no command "${name}"`);
    assert.equal(largeCommand([...name.split(" "), "word"]), name);
  }
  for (const args of [[], ["--help"], ["kv", "-h"], ["backup", "list", "-h"]]) assert.equal(largeCommand(args), "help");
  for (const line of ["kv get plan", "kv get -h", "backup open", "run plan", "lock key program -h"])
    assert.equal(largeCommand(line.split(" ")), null);
});

for (const runtime of ["node", "deno"] as const)
  test(`on ${runtime}, a command that has not failed fills the cache, and the next run uses it`, async (t) => {
    const dir = newProject(t);
    const validate = (path: string) =>
      runProgram([...runtimeCommand(runtime), CLI, "validate", path], dir, { CACHE_DIRECTORY: dir });
    assert.equal((await validate("missing")).code, 1);
    assert.deepEqual(entriesIn(dir), []);
    assert.deepEqual(await validate("infra"), VALID);
    if (!takesCaches(runtime)) return assert.deepEqual(entriesIn(dir), []);
    const [entry] = entriesIn(dir) as [string];
    fs.utimesSync(entry, 0, 0);
    assert.deepEqual(await validate("infra"), VALID);
    assert.equal(fs.statSync(entry).mtimeMs, 0, "the entry was rejected");
  });

test("a large command works on Bun, and without a cache folder", async (t) => {
  const dir = newProject(t);
  for (const [runtime, CACHE_DIRECTORY] of [
    ["bun", dir],
    ["node", join(CLI, "no-folder")],
  ] as const)
    assert.deepEqual(
      await runProgram([...runtimeCommand(runtime), CLI, "validate", "infra"], dir, { CACHE_DIRECTORY }),
      VALID,
    );
  assert.deepEqual(entriesIn(dir), []);
});
