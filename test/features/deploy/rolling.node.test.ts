// One round of rolling deploys under load. rolling.slow.ts has ten.
// Runner: 2 cores
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { assertNoFailure } from "./rolling-callers.ts";
import { programsUnavailable } from "./rolling-programs.ts";
import { Site } from "./rolling.ts";

test(
  "a deploy fails no request while a token is rotated and a server dies, and a crash stops it",
  { skip: programsUnavailable(), timeout: 2 * HUNG_MS },
  async (t) => {
    const site = await Site.start(t, { programs: ["npm", "script", "tini", "nginx"] });
    assertNoFailure(await site.deploy(1, true));
    await site.deployCrash();
  },
);
