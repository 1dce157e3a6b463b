// What a user is told when Node cannot load a module in TypeScript.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { buildSync } from "esbuild";

test("a Node without TypeScript, and a CommonJS package, get advice", (t) => {
  const dir = mkdtempSync(join(tmpdir(), "module-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const contents = `import { importModule } from "../../../../runtimes/node/cli/import-module.ts";
    await importModule("a.ts").catch((error) => console.log(error.message));`;
  const stdin = { contents, resolveDir: import.meta.dirname };
  buildSync({ stdin, bundle: true, platform: "node", format: "esm", outfile: join(dir, "main.mjs") });
  writeFileSync(join(dir, "a.ts"), "export default 1 as number;");
  const run = (type: string, ...flags: string[]) => {
    writeFileSync(join(dir, "package.json"), JSON.stringify({ type }));
    return execFileSync(process.execPath, [...flags, "main.mjs"], { cwd: dir, encoding: "utf8", stdio: "pipe" });
  };
  assert.match(run("module", "--no-experimental-strip-types"), /without --no-strip-types, or write the file as \.mjs/);
  assert.match(run("commonjs"), /change its extension to \.mts/);
});
