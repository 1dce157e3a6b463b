// An agent refuses bad input promptly, and a slow client delays nobody else.
// Runner: alone
import { RUNTIMES } from "../../support/process.ts";
import { enforceTimeBounds } from "../../support/time-bounds.ts";
import { liveInputSuite } from "./live-suite.ts";

enforceTimeBounds();
for (const runtime of RUNTIMES) liveInputSuite(runtime);
