// Bugs of a server that has not caught up since its start.
import type { Bug } from "./bug.ts";

const CATCH_UP = "src/server/reads/catch-up.ts";

/** Bugs that pass an old or empty store off as the state. */
export const START_BUGS: readonly Bug[] = [
  {
    name: "stale-before-catch-up",
    what: "a restarted server answers stale reads from its last snapshot, or from nothing, as version 0.2.0 did",
    edits: [{ file: CATCH_UP, find: "  #isDone = false;", replace: "  #isDone = true;" }],
  },
  {
    name: "contact-taken-for-catch-up",
    what: "a restarted server answers stale reads as soon as it knows a leader",
    edits: [
      { file: CATCH_UP, find: "appliedIndex >= this.#logIndex &&", replace: "this.#host.server.leader !== null &&" },
    ],
  },
  {
    name: "deleted-token-returns",
    what: "a restarted server accepts a token from its snapshot, although its log revokes it",
    acl: true,
    edits: [{ file: "src/agent/acl/store-rights.ts", find: "this.#host.server.mayRevoke()", replace: "false" }],
  },
  {
    name: "hold-adds-to-wait",
    what: "a blocking query waits its full time after it was held for a server to catch up",
    edits: [
      { file: "src/rpc/route/before-catch-up.ts", find: "Math.min(limitMs, read.waitMs)", replace: "limitMs" },
      { file: "src/rpc/request.ts", find: "request.read.waitMs - heldMs", replace: "request.read.waitMs" },
    ],
  },
];
