// `run` with real programs and signals. test/system/package/binary.slow.ts does the same with the executable.
import { after, before, test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { type AgentProcess, RUNTIMES, startAgent, toolCommand } from "../../support/process.ts";
import { checkRun } from "./processes.ts";
import { checkTrees } from "./trees.ts";

let agent: AgentProcess;
before(async () => void (agent = await startAgent()));
after(() => agent.kill());

for (const runtime of RUNTIMES)
  test(`\`run\` drains, and passes on signals and exit codes, on ${runtime}`, { timeout: HUNG_MS }, (t) =>
    checkRun(t, toolCommand(runtime), agent.base, runtime === "deno"),
  );

for (const runtime of RUNTIMES)
  test(`\`run\` and \`lock\` stop the whole program, on ${runtime}`, { timeout: HUNG_MS }, (t) =>
    checkTrees(t, toolCommand(runtime), agent.base),
  );
