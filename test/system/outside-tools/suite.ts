// Tests real clients against a real agent. The same suite runs for each runtime.
import { after, before, describe } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { type AgentProcess, type RuntimeName, startAgent } from "../../support/process.ts";
import { curlTests } from "./curl.ts";
import { digTests } from "./dig.ts";
import { npmConsulTests } from "./npm-consul.ts";
import { storyTest } from "./story.ts";

/** Declares all tests of this folder for agents of a runtime. */
export function clientSuite(runtime: RuntimeName): void {
  describe(`real clients of an agent on ${runtime}`, { timeout: HUNG_MS }, () => {
    let started: AgentProcess | undefined;
    const agent = (): AgentProcess => started as AgentProcess;
    before(async () => {
      started = await startAgent({ runtime, config: { dns_config: { enable_truncate: true } } });
    });
    after(() => started?.terminate());
    curlTests(agent);
    digTests(agent);
    npmConsulTests(agent);
  });
  storyTest(runtime);
}
