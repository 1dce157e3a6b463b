// The main module on Deno, which finishes while the agent runs on.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { runtimeProgram } from "../support/runtime-program.ts";

/** Deno sends `load` when the main module has finished. */
function runUntilLoaded(ending: string) {
  const source = `
    import { untilSettled } from "${new URL("../../runtimes/until-settled.ts", import.meta.url).href}";
    async function agent() {
      setInterval(() => process.emit("proconsul:started"), 1);
      await new Promise((resolve) => addEventListener("load", () => setTimeout(resolve, 1)));
      ${ending};
    }
    await untilSettled(agent(), 1);`;
  return spawnSync(runtimeProgram("deno"), ["eval", source], { encoding: "utf8", timeout: 60_000 });
}

test("an agent on Deno outlives the main module, and sets the exit code", () => {
  assert.equal(runUntilLoaded("process.exit(7)").status, 7);
});

test("a failure after the main module has finished still ends the process", () => {
  const { status, stderr } = runUntilLoaded("throw new Error(['late', 'failure'].join(' '))");
  assert.equal(status, 1);
  assert.match(stderr, /late failure/);
});
