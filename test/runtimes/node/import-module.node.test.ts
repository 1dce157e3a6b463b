// What a user is told when Node cannot load a module in TypeScript.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

test("a Node without TypeScript, and a CommonJS package, get advice", (t) => {
  const dir = mkdtempSync(join(tmpdir(), "module-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const source = readFileSync(new URL("../../../runtimes/node/import-module.ts", import.meta.url), "utf8");
  const call = 'await importModule("a.ts").catch((error) => console.log(error.message));';
  writeFileSync(join(dir, "main.mjs"), `${stripTypeScriptTypes(source)}\n${call}`);
  writeFileSync(join(dir, "a.ts"), "export default 1 as number;");
  const run = (type: string, ...flags: string[]) => {
    writeFileSync(join(dir, "package.json"), JSON.stringify({ type }));
    return execFileSync(process.execPath, [...flags, "main.mjs"], { cwd: dir, encoding: "utf8", stdio: "pipe" });
  };
  assert.match(run("module", "--no-experimental-strip-types"), /use Node 22.18 or later, Bun or Deno/);
  assert.match(run("commonjs"), /let its name end in \.mts/);
});
