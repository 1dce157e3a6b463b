// Ten rounds of rolling deploys under load, in both ways that the manual describes.
// Runner: 2 cores
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildBinary } from "../../../scripts/binary.ts";
import { HUNG_MS, temporaryDir } from "../../support/eventually.ts";
import { RUNTIMES, toolCommand } from "../../support/process.ts";
import { assertNoFailure } from "./rolling-callers.ts";
import { programsUnavailable } from "./rolling-programs.ts";
import { Site } from "./rolling.ts";

const OPTIONS = { skip: programsUnavailable(), timeout: 6 * HUNG_MS };

test(
  "ten deploys fail no request while a token is rotated and a server dies, and a crash stops one",
  OPTIONS,
  async (t) => {
    const dir = temporaryDir();
    t.after(dir.remove);
    const tools = [...RUNTIMES.map(toolCommand), [(await buildBinary(dir.path)).executable]];
    const site = await Site.start(t, { programs: ["npm", "script", "tini", "nginx"], tools });
    assertNoFailure(await site.deploy(10, true));
    await site.deployCrash();
  },
);

test("ten deploys with `services drain` fail no request", OPTIONS, async (t) => {
  const site = await Site.start(t, { programs: ["node"], isWithoutRun: true });
  assertNoFailure(await site.deploy(10));
});

test("without the grace, the callers that cache see failures", OPTIONS, async (t) => {
  const site = await Site.start(t, { programs: ["node"], flags: ["-grace=0s"] });
  const tally = await site.deploy(2);
  for (const way of ["DNS", "the client", "workerd"]) assert.notDeepEqual(tally[`node by ${way}`]!.failures, [], way);
});
