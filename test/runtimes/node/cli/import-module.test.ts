// A user's module may change while a command runs.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { importModule } from "../../../../runtimes/node/cli/import-module.ts";
import { temporaryDir } from "../../../support/eventually.ts";

test("a changed file is loaded again, and an unchanged one is not", async (t) => {
  const { path: dir, remove } = temporaryDir();
  t.after(remove);
  const path = join(dir, "a b.mts");
  writeFileSync(path, "export const value: number = 1;");
  const first = await importModule(path);
  assert.equal(await importModule(path), first);
  writeFileSync(path, "export const value: number = 22;");
  assert.deepEqual([first.value, (await importModule(path)).value], [1, 22]);
});
