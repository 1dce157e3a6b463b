// The README's Worker with npm 12. installers.slow.ts has the other installers.
// Runner: 1 core, every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryDir } from "../../support/eventually.ts";
import { installAndRun, PROJECT, writeProject } from "./readme-worker.ts";
import { userMachine } from "./user-machine.ts";

test("with npm 12, the README's lines give an ordinary user a Worker that no longer needs the clone", async (t) => {
  const home = temporaryDir();
  t.after(() => home.remove());
  const machine = await userMachine(home.path, ["npm 12"]);
  const commit = await writeProject(machine);
  await installAndRun(machine, "npm");
  assert.match(
    await machine.type("node_modules/.bin/proconsul version", PROJECT),
    new RegExp(`^Revision ${commit}$`, "m"),
  );
});
