// The agent closes a stream promptly, and not only when it next has something to send.
// Runner: alone
import { enforceTimeBounds } from "../../support/time-bounds.ts";

enforceTimeBounds();
await import("./closed-streams.node.test.ts");
