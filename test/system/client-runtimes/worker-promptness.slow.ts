// In workerd, a request soon takes over a read that another has abandoned.
// Runner: alone
import { enforceTimeBounds } from "../../support/time-bounds.ts";

enforceTimeBounds();
await import("./worker.node.test.ts");
