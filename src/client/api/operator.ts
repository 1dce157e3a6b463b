// Raft, autopilot and the keyring: https://developer.hashicorp.com/consul/api-docs/operator
import type { MigrationOutcome, MigrationStatus, MigrationStep } from "../../types/migration.ts";
import type { AlertRetirement, AlertStatus, AlertTest } from "../../types/alerts.ts";
import type { BackupStatus } from "../../types/backup.ts";
import type { CasOptions } from "./config-entry.ts";
import { parseJson } from "../json.ts";
import type { Method, Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type {
  AutopilotConfiguration,
  AutopilotState,
  KeyringResponse,
  PrimaryMove,
  PrimaryMovePlan,
  PrimaryStatus,
  RaftConfiguration,
  RaftRecoveryPlan,
  ReplicationStatus,
  UserMap,
} from "../types.ts";

export interface KeyringOptions extends RequestOptions {
  /** How many members (0 to 5) relay each reply. Useful in large pools. */
  relayFactor?: number;
}

export interface OperatorArea {
  raftConfiguration(options?: ReadOptions): Promise<Read<RaftConfiguration>>;
  /** Removes a server by its id or its `address:port`. */
  raftRemovePeer(peer: { id: string } | { address: string }, options?: RequestOptions): Promise<void>;
  /** Transfers leadership to the server with this id. Without an id, the leader chooses. */
  raftTransferLeader(id?: string, options?: RequestOptions): Promise<boolean>;
  /** Previews a recovery without the lost servers. Any surviving server can answer. Proconsul only. */
  raftRecoveryPlan(options?: RequestOptions): Promise<RaftRecoveryPlan>;
  /** Runs the recovery, provided that the new leader and its last index still match the plan. Proconsul only. */
  raftRecover(plan: Pick<RaftRecoveryPlan, "Lead" | "LastIndex">, options?: RequestOptions): Promise<RaftRecoveryPlan>;
  /** Keeps the fenced server that is asked as a cluster of its own. Proconsul only. */
  raftKeep(options?: RequestOptions): Promise<void>;
  autopilotConfiguration(options?: ReadOptions): Promise<Read<AutopilotConfiguration>>;
  /** Returns false if the `cas` check fails. */
  setAutopilotConfiguration(configuration: Partial<AutopilotConfiguration>, options?: CasOptions): Promise<boolean>;
  /** Returns normally even if the cluster is unhealthy. */
  autopilotHealth(options?: ReadOptions): Promise<UserMap<unknown> & { Healthy: boolean }>;
  autopilotState(options?: ReadOptions): Promise<Read<AutopilotState>>;
  keyringList(options?: KeyringOptions & { localOnly?: boolean }): Promise<KeyringResponse[]>;
  keyringInstall(key: string, options?: KeyringOptions): Promise<void>;
  keyringUse(key: string, options?: KeyringOptions): Promise<void>;
  keyringRemove(key: string, options?: KeyringOptions): Promise<void>;
  /** Returns the status of replication into this datacenter. Proconsul only. */
  replication(options?: RequestOptions): Promise<ReplicationStatus>;
  /** Returns each datacenter's view of which one is the primary. Proconsul only. */
  primary(options?: RequestOptions): Promise<PrimaryStatus>;
  /** Previews a move of the primary. Proconsul only. */
  primaryPlan(to: string, options?: RequestOptions): Promise<PrimaryMovePlan>;
  /** Moves the primary. `force` overrides the plan's refusals. Proconsul only. */
  movePrimary(to: string, options?: RequestOptions & { force?: boolean }): Promise<PrimaryMove>;
  usage(options?: ReadOptions & { global?: boolean }): Promise<Read<{ Usage: UserMap<UserMap<unknown>> }>>;
  /** The status of the migration from Consul. Proconsul only. */
  migration(options?: RequestOptions): Promise<MigrationStatus>;
  /**
   * Takes a step of that migration. `ignore` names safety checks to override, and `force` overrides them all. `timeout`
   * limits how long writes are held, such as "15s". Proconsul only.
   */
  migrate(
    step: MigrationStep,
    options?: RequestOptions & { force?: boolean; ignore?: readonly string[]; dryRun?: boolean; timeout?: string },
  ): Promise<MigrationOutcome>;
  /** Returns the state of continuous backups, also if they are unhealthy. Proconsul only. */
  backup(options?: RequestOptions): Promise<BackupStatus>;
  /** Returns the open alerts that the token may see, and the receivers. Proconsul only. */
  alerts(options?: RequestOptions): Promise<AlertStatus>;
  /** Sends a test message to a receiver of alerts. Returns normally even if the receiver fails. Proconsul only. */
  testAlerts(receiver: string, options?: RequestOptions): Promise<AlertTest>;
  /** Says that a service loses its last instance on purpose, so that it gets no alert for that. Proconsul only. */
  retireService(service: string, options?: RequestOptions): Promise<AlertRetirement>;
}

export function operatorArea(transport: Transport): Required<OperatorArea> {
  const keyring = (method: Method, key: string, { relayFactor, ...options }: KeyringOptions = {}): Promise<void> =>
    transport.write(method, "operator/keyring", options, { "relay-factor": relayFactor || undefined }, { Key: key });
  return {
    raftConfiguration: (options) => transport.read("operator/raft/configuration", options),
    raftRemovePeer: (peer, options) => transport.write("DELETE", "operator/raft/peer", options, { ...peer }),
    async raftTransferLeader(id, options) {
      const path = "operator/raft/transfer-leader";
      return (await transport.write<{ Success: boolean }>("POST", path, options, { id })).Success;
    },
    raftRecoveryPlan: async (options) =>
      (await transport.read<RaftRecoveryPlan>("operator/raft/recovery", options)).value,
    raftRecover: ({ Lead, LastIndex }, options) =>
      transport.write("PUT", "operator/raft/recovery", options, { lead: Lead, index: LastIndex }),
    raftKeep: (options) => transport.write("PUT", "operator/raft/keep", options),
    migration: async (options) => (await transport.read<MigrationStatus>("operator/migration", options)).value,
    migrate: (step, { force, ignore, dryRun, timeout, ...options } = {}) =>
      transport.write("PUT", `operator/migration/${step}`, options, {
        force: force || undefined,
        ignore: ignore?.join() || undefined,
        "dry-run": dryRun || undefined,
        timeout,
      }),
    replication: async (options) => (await transport.read<ReplicationStatus>("operator/replication", options)).value,
    primary: async (options) => (await transport.read<PrimaryStatus>("operator/primary", options)).value,
    primaryPlan: async (to, options) =>
      (await transport.read<PrimaryMovePlan>("operator/primary", options, { to })).value,
    movePrimary: (to, { force, ...options } = {}) =>
      transport.write("PUT", "operator/primary", options, { to, force: force || undefined }),
    autopilotConfiguration: (options) => transport.read("operator/autopilot/configuration", options),
    setAutopilotConfiguration: (configuration, { cas, ...options } = {}) =>
      transport.write("PUT", "operator/autopilot/configuration", options, { cas }, configuration),
    async autopilotHealth(options) {
      const path = "operator/autopilot/health";
      const { text } = await transport.ask({ method: "GET", path, options, outcomes: [429] });
      return parseJson(text) as UserMap<unknown> & { Healthy: boolean };
    },
    autopilotState: (options) => transport.read("operator/autopilot/state", options),
    async backup(options) {
      const { text } = await transport.ask({ method: "GET", path: "operator/backup", options, outcomes: [429] });
      return parseJson(text) as BackupStatus;
    },
    alerts: async (options) => (await transport.read<AlertStatus>("alerts", options)).value,
    retireService: (service, options) => transport.write("PUT", `alerts/retire/${segment(service)}`, options),
    testAlerts: (receiver, options) => transport.write("PUT", `alerts/test/${segment(receiver)}`, options),
    async keyringList(options) {
      const query = {
        "relay-factor": options?.relayFactor || undefined,
        "local-only": options?.localOnly === true ? "true" : undefined,
      };
      return (await transport.read<KeyringResponse[]>("operator/keyring", options, query)).value;
    },
    keyringInstall: (key, options) => keyring("POST", key, options),
    keyringUse: (key, options) => keyring("PUT", key, options),
    keyringRemove: (key, options) => keyring("DELETE", key, options),
    usage: (options) => transport.read("operator/usage", options, { global: options?.global }),
  };
}
