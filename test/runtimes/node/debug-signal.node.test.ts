// SIGUSR1, which asks Consul for its metrics, neither ends an agent nor leaves a debugger open.
import assert from "node:assert/strict";
import { test } from "node:test";
import { debuggersClose } from "../../support/debugger.ts";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../system/conformance/agent-process.ts";

for (const runtime of RUNTIMES)
  test(`an agent outlives SIGUSR1 and has no debugger, on ${runtime}`, { timeout: HUNG_MS }, async (t) => {
    const agent = await startAgentProcess(toolCommand(runtime));
    t.after(() => agent.stop());
    // Deno takes the signal for itself only after half a second.
    await eventually(agent.log, () => {
      process.kill(agent.pid!, "SIGUSR1");
      return runtime !== "deno" || agent.log().includes("Debugger listening");
    });
    process.kill(agent.pid!, "SIGHUP");
    await eventually(agent.log, () => agent.log().includes("hangup"));
    assert.equal((await fetch(`${agent.base}/v1/status/leader`)).status, 200);
    if (runtime === "deno") await debuggersClose(agent.log());
    else assert.doesNotMatch(agent.log(), /debugger/i);
  });
