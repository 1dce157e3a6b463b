// The core's endpoints that other agents may call. Actions that run on the agent that was asked are not among them.
import * as aclPolicies from "../../endpoint/acl/policies-and-roles.ts";
import * as aclReplication from "../../endpoint/acl/replication.ts";
import * as aclTokenReads from "../../endpoint/acl/token-reads.ts";
import * as aclTokenWrites from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import * as configEntry from "../../endpoint/config-entries.ts";
import * as federation from "../../endpoint/federation.ts";
import * as operator from "../../endpoint/operator.ts";
import * as query from "../../endpoint/prepared-query.ts";
import * as failover from "../../endpoint/prepared-query-failover-order.ts";
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import type { AnyEndpoint } from "../../rpc/request.ts";
import { tokenResolve } from "../acl/token-calls.ts";
import { keyringInAllPools, keyringInLanPool } from "../keys/keyring-calls.ts";
import { queryFailover } from "../serving/failover-call.ts";
import { autopilotAllow } from "./autopilot-allow.ts";
import { datacenterList } from "./datacenters.ts";
import { staleProbe, writeProbe } from "./readiness.ts";
import { eventFire } from "./events.ts";
import { primaryFollow, primaryFollowPreview } from "./primary.ts";
import { maintenanceRedeem, nodeMaintenance } from "./remote-maintenance.ts";
import { rightsCheck, rightsExplain, tokenRules } from "./token-permissions.ts";
import { snapshotUpload } from "./snapshot-upload.ts";
import { snapshotMayRestore, snapshotRestore, snapshotRestoreAccess, snapshotSave } from "./snapshots.ts";

const FORWARDED_ACTIONS: readonly AnyEndpoint[] = [
  autopilotAllow,
  datacenterList,
  writeProbe,
  staleProbe,
  eventFire,
  keyringInAllPools,
  keyringInLanPool,
  maintenanceRedeem,
  nodeMaintenance,
  primaryFollow,
  primaryFollowPreview,
  queryFailover,
  rightsCheck,
  rightsExplain,
  snapshotMayRestore,
  snapshotRestore,
  snapshotRestoreAccess,
  snapshotSave,
  snapshotUpload,
  tokenResolve,
  tokenRules,
];

/** The queries and commands that `commonEndpoints` lacks, and the actions that can be forwarded. */
export const rareEndpoints: readonly AnyEndpoint[] = [
  ...endpointsIn(
    aclPolicies,
    aclReplication,
    aclTokenReads,
    aclTokenWrites,
    configEntry,
    federation,
    operator,
    query,
    failover,
  ),
  ...FORWARDED_ACTIONS,
];
