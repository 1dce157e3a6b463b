// Bugs of read replicas.
import type { Bug } from "./bug.ts";

export const READ_REPLICA_BUGS: readonly Bug[] = [
  {
    name: "read-replica-promoted",
    what: "autopilot promotes a read replica like any stable non-voter",
    readReplicas: true,
    edits: [{ file: "src/server/group/autopilot.ts", find: "!voter && !readReplica &&", replace: "!voter &&" }],
  },
  {
    name: "read-replica-keeps-vote",
    what: "a voter that restarts as a read replica is never demoted",
    readReplicas: true,
    edits: [{ file: "src/server/group/autopilot.ts", find: "    demotion(all, settings) ??\n", replace: "" }],
  },
];
