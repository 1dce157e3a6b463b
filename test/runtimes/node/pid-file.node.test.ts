// The pid file must not outlive the process, or it could be used to signal an unrelated one.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";

test("the PID file holds the agent's PID while it runs, and is removed on exit", { timeout: HUNG_MS }, async () => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-pid-"));
  const path = join(dir, "pid");
  const agent = await startAgentProcess(toolCommand("node"), { args: [`-pid-file=${path}`] });
  try {
    assert.equal(readFileSync(path, "utf8"), String(agent.pid));
    process.kill(agent.pid as number, "SIGTERM");
    await eventually(
      () => `the file is removed\n${agent.log()}`,
      () => !existsSync(path),
    );
  } finally {
    await agent.stop();
    rmSync(dir, { recursive: true, force: true });
  }
});
