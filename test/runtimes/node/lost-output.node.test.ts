// An agent that can no longer write to stdout, because the disk is full or the terminal was closed.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, RUNTIMES, startAgentProcess, temporaryDir, toolCommand } from "../../support/process.ts";

const FULL = "/dev/full";
/** Runs a command in its own terminal, which closes when `script` exits (util-linux). */
const SCRIPT = "/usr/bin/script";

for (const runtime of RUNTIMES) {
  test(`an agent on ${runtime} keeps running when its log has no space left`, { skip: !existsSync(FULL) }, async () => {
    const agent = await startAgentProcess(["sh", "-c", `exec "$@" > ${FULL}`, "sh", ...toolCommand(runtime)]);
    try {
      const answer = await fetch(`${agent.base}/v1/kv/a`, { method: "PUT", body: "x" });
      assert.equal(await answer.text(), "true");
    } finally {
      await agent.stop();
    }
  });

  const hasTerminals = process.platform === "linux" && existsSync(SCRIPT);
  test(`an agent on ${runtime} keeps running when its terminal is closed`, { skip: !hasTerminals }, async () => {
    const dir = temporaryDir();
    const log = join(dir.path, "log");
    const pidFile = join(dir.path, "pid");
    const terminal = ["sh", "-c", `exec ${SCRIPT} -qc "exec $*" /dev/null`, "sh"];
    const agent = await startAgentProcess([...terminal, ...toolCommand(runtime)], {
      args: [`-log-file=${log}`, `-pid-file=${pidFile}`],
    });
    const pid = Number(readFileSync(pidFile, "utf8"));
    try {
      process.kill(agent.pid as number, "SIGKILL");
      await eventually("it has heard of it", () => /signal=hangup/.test(readFileSync(log, "utf8")));
      assert.equal((await fetch(`${agent.base}/v1/status/leader`)).status, 200);
    } finally {
      await agent.stop();
      if (existsSync(`/proc/${pid}`)) process.kill(pid, "SIGKILL");
      dir.remove();
    }
  });
}
