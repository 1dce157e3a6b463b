// A rolling upgrade interrupts writes only briefly.
// Runner: alone
import { enforceTimeBounds } from "../../support/time-bounds.ts";

enforceTimeBounds();
await import("./upgrade.node.test.ts");
await import("./upgrade.slow.ts");
