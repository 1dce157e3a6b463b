// An agent on each runtime gives the right verdict on every odd server and target.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { ODD_CHECKS } from "../../../support/odd-checks.ts";
import { OddServers } from "../../../support/odd-servers.ts";
import { oddDefinitions, verdictsOf } from "../../../support/odd-verdicts.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";

const servers = new OddServers();
let definitions: Map<string, object>;
before(async () => {
  definitions = await oddDefinitions(servers);
});
after(() => servers.close());

for (const runtime of RUNTIMES)
  test(`checks on ${runtime} take what Go's client takes`, { timeout: 300_000 }, async (t) => {
    const agent = await startAgentProcess(toolCommand(runtime));
    t.after(() => agent.stop());
    const verdicts = await verdictsOf(agent.base, definitions);
    const wrong = ODD_CHECKS.flatMap(({ name, verdict, beyond, output = "" }) => {
      const found = verdicts.get(name);
      if (found === undefined || beyond?.includes(runtime)) return [];
      const isRight = found.Status === verdict && found.Output.endsWith(output);
      return isRight ? [] : [`${name}: ${found.Status}: ${found.Output.slice(0, 200)}`];
    });
    assert.deepEqual(wrong, []);
    assert.ok(verdicts.size > 190, `only ${verdicts.size} checks ran`);
  });
