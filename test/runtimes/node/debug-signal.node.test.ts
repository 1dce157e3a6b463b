// SIGUSR1, which asks Consul for its metrics, neither ends an agent nor leaves a debugger open.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { buildIfStale } from "../../support/built.ts";
import { debuggersClose } from "../../support/debugger.ts";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES, startAgentProcess } from "../../support/process.ts";
import { root } from "../../support/suites.ts";

await buildIfStale();

// The package's agent has an entry of its own.
for (const file of ["runtimes/cli.ts", "dist/cli.js"])
  for (const runtime of RUNTIMES)
    test(`an agent of ${file} outlives SIGUSR1 and has no debugger, on ${runtime}`, { timeout: HUNG_MS }, async (t) => {
      const agent = await startAgentProcess([...runtimeCommand(runtime), join(root, file)]);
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
