// All kinds of fault.
import { receiverFaults } from "../alerts/receivers.ts";
import { appFaults } from "../apps/faults.ts";
import { storageFaults } from "../backup/bucket.ts";
import { failoverFaults } from "../failover/faults.ts";
import { setupFaults } from "../setup/faults.ts";
import { diskFaults } from "./disk-faults.ts";
import type { FaultKind } from "./fault-kind.ts";
import { groupFaults } from "./group-faults.ts";
import { linkFaults } from "./link-faults.ts";
import { networkFaults } from "./network-faults.ts";
import { processFaults } from "./process-faults.ts";
import { witnessFaults } from "./witness-faults.ts";

export const faultKinds: readonly FaultKind[] = [
  ...networkFaults,
  ...processFaults,
  ...diskFaults,
  ...groupFaults,
  ...linkFaults,
  ...witnessFaults,
  ...storageFaults,
  ...setupFaults,
  ...receiverFaults,
  ...appFaults,
  ...failoverFaults,
];

/** The names under which they are counted. */
export const countedNames: readonly string[] = [
  ...new Set(faultKinds.flatMap(({ name, countsAs }) => countsAs ?? [name])),
];
