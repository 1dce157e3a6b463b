// A Durable Object is idle within seconds, in each scenario that lets it sleep.
// Runner: alone
import { enforceTimeBounds } from "../../support/time-bounds.ts";

enforceTimeBounds();
await import("./checkers.node.test.ts");
await import("./copies.node.test.ts");
await import("./federation.node.test.ts");
await import("./leaves.node.test.ts");
await import("./quotas.node.test.ts");
await import("./replica.node.test.ts");
await import("./routes.node.test.ts");
await import("./sleep.node.test.ts");
await import("./sockets.node.test.ts");
await import("./watch.node.test.ts");
await import("../../features/setup/try.node.test.ts");
