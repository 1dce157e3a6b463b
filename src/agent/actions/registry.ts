// The endpoints that other agents may call. Actions that run on the agent that was asked are not among them.
import { storeEndpoints } from "../../endpoint/registry.ts";
import type { AnyEndpoint, AnyRequest } from "../../rpc/request.ts";
import { autopilotAllow } from "./autopilot.ts";
import { backupStatus } from "./backup.ts";
import { caConfigGet, caConfigSet, caEnsure, caFirstTrustDomain, caIntroduce, caSign } from "./ca.ts";
import { datacenterList } from "./datacenters.ts";
import { eventFire } from "./events.ts";
import { restoreUndo } from "./history.ts";
import { keyringInAllPools, keyringInLanPool } from "./keyring.ts";
import { nodeMaintenance } from "./maintenance.ts";
import { meshSettings } from "./mesh-settings.ts";
import { migrationRead, migrationRestoring, migrationStatus, migrationStep, migrationWrite } from "./migration.ts";
import { queryFailover } from "./query-failover.ts";
import { rightsCheck, rightsExplain, tokenResolve, tokenRules } from "./rights.ts";
import { sessionExpiry } from "./session-expiry.ts";
import { snapshotUpload } from "./snapshot-upload.ts";
import { snapshotMayRestore, snapshotRestore, snapshotSave } from "./snapshots.ts";
import { virtualIpEnsure } from "./virtual-ips.ts";

const FORWARDED_ACTIONS: readonly AnyEndpoint[] = [
  autopilotAllow,
  backupStatus,
  caConfigGet,
  caConfigSet,
  caEnsure,
  caFirstTrustDomain,
  caIntroduce,
  caSign,
  datacenterList,
  eventFire,
  keyringInAllPools,
  keyringInLanPool,
  meshSettings,
  migrationRead,
  migrationRestoring,
  migrationStatus,
  migrationStep,
  migrationWrite,
  nodeMaintenance,
  queryFailover,
  restoreUndo,
  rightsCheck,
  rightsExplain,
  sessionExpiry,
  snapshotMayRestore,
  snapshotRestore,
  snapshotSave,
  snapshotUpload,
  tokenResolve,
  tokenRules,
  virtualIpEnsure,
];

/** All queries and commands, and the actions that can be forwarded, by name. */
export const callableEndpoints: ReadonlyMap<string, AnyEndpoint> = new Map<string, AnyEndpoint>([
  ...storeEndpoints,
  ...FORWARDED_ACTIONS.map((action) => [action.name, action] as const),
]);

/** A call through the gateway of the datacenter `own` may access only that datacenter's gossip keys. */
export function isAllowedAtGateway({ endpoint, datacenter }: AnyRequest, own: string): boolean {
  if (endpoint === caIntroduce) return false;
  return endpoint === keyringInLanPool ? datacenter === "" || datacenter === own : endpoint !== keyringInAllPools;
}
