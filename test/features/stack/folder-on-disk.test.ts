// A real folder, through the runtime's own files and module loader.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";
import { readFolder } from "../../../src/features/stack/folder/read.ts";

async function inFolder(act: (dir: string, read: (env?: string) => ReturnType<typeof readFolder>) => Promise<void>) {
  const top = mkdtempSync(join(tmpdir(), "stack-"));
  const dir = join(top, "my infra");
  mkdirSync(join(dir, "keys"), { recursive: true });
  const io = nodeCliIo([], { version: "", revision: "", buildDate: "" }, async () => 0);
  try {
    await act(dir, (env = "") => readFolder(io, `${dir}/keys/../.`, { env, variables: {} }));
  } finally {
    rmSync(top, { recursive: true, force: true });
  }
}

test("links are followed, but loops, broken links and pipes are problems", () =>
  inFolder(async (dir, read) => {
    writeFileSync(join(dir, "keys/a"), "1");
    symlinkSync("a", join(dir, "keys/b"));
    symlinkSync("nowhere", join(dir, "keys/broken"));
    symlinkSync("nowhere", join(dir, "keys/.#lock"));
    symlinkSync(".", join(dir, "keys/loop"));
    execFileSync("mkfifo", [join(dir, "keys/pipe")]);
    const { stack, problems } = await read();
    assert.deepEqual([stack.name, ...stack.records.map(({ name }) => name)], ["my infra", "a", "b"]);
    assert.deepEqual(
      problems.map(({ path, message }) => `${path.split("/").at(-1)} ${message.split(":")[0]}`),
      [
        "broken cannot be opened",
        "loop is a link to a folder that contains it",
        "pipe is a pipe, a socket or a device",
      ],
    );
  }));

test("a module in TypeScript runs without the package, and is read again after a change", () =>
  inFolder(async (dir, read) => {
    const path = join(dir, "proconsul.config.mts");
    writeFileSync(
      path,
      'import type { StackConfig } from "proconsul";\r\nexport default (env: string): StackConfig => ({ keys: { env } });',
    );
    const first = await read("staging");
    assert.deepEqual([first.problems, first.stack.records[0]?.body], [[], { Value: btoa("staging") }]);
    writeFileSync(path, 'export default () => {\n  throw new Error("no luck");\n};\n');
    assert.deepEqual(
      (await read()).problems.map(({ line, message }) => [line, message]),
      [[2, "no luck"]],
    );
    writeFileSync(path, "\n\nexport default { a:: 1 };\n");
    assert.deepEqual(
      (await read()).problems.map(({ line }) => line),
      [3],
    );
  }));
