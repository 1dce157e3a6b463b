// The rows of what an agent shares with others: gateways, backups, alerts, a witness, a migration, and the gossip key.
import { decodeBase64 } from "../../util/base64.ts";
import { type AlertsConfig, alertsOf, type SecretSetting } from "../alerts.ts";
import { type BackupConfig, backupOf } from "../backup.ts";
import { type MigrationConfig, migrationOf } from "../migration.ts";
import { type RemoteDatacenter, remoteDatacenters } from "../remote-datacenters.ts";
import { type WitnessConfig, witnessOf } from "../witness.ts";
import { datacenterOf } from "./node-and-ports.ts";
import type { SettingRow, RowContext } from "./row.ts";
import { atLeast, bool, computed, duration, objects, protects, reload, secret, shown, string } from "./row.ts";

const HOUR_MS = 3_600_000;

/** The cluster and its neighbours. Consul has none of the first six fields. */
export class ClusterRows {
  // ---- Other datacenters
  /** [Datacenters behind a gateway](../operating/multi-datacenter.md): `name`, `address`, `token` and `sleeps`. */
  remoteDatacenters: SettingRow<RemoteDatacenter[]> = objects("remote_datacenters", { reload, map: remoteDatacenters });
  /** The token that this gateway requires. At a client agent, the secret of the Worker it joins. */
  gatewayToken: SettingRow<string> = secret("gateway_token", { reload });
  /** Null if continuous backups are off. */
  backup: SettingRow<BackupConfig | null> = computed(backupOf, [
    // ---- Backups
    /** The URL of the archive for [continuous backups](../operating/backup.md). Client agents ignore it. */
    string("backup.to", { protects }),
    /** The longest a write waits before the leader sends it to the archive. */
    string("backup.every", { default: "10s" }),
    /** The time between snapshots, and so between backup verifications (proofs). */
    string("backup.snapshot_every", { default: "1d" }),
    /** The retention: how far back a point-in-time restore can go. */
    string("backup.keep", { default: "30d" }),
    /** A file with one key on each line. The first key encrypts new data. A reload reads it again. */
    string("backup.key_file", { protects }),
    /** Starts a new archive without a key, so that whoever reads the storage has every value and token. */
    bool("backup.allow_plaintext", { protects }),
    /** With `off`, the servers do not verify their backups. */
    string("backup.verify", { default: "on" }),
  ]);
  /** Null if alerts are off. */
  alerts: SettingRow<AlertsConfig<SecretSetting> | null> = computed(alertsOf, [
    // ---- Alerts
    /**
     * Who gets [alerts](../operating/alerts.md). Each has `name`, `url` or `url_file`, `format`, `secret` or
     * `secret_file`, `severity`, `services` and `include_output`. Client agents ignore the block.
     */
    objects("alerts.receivers", { reload }),
    /** How long a problem must last before it is sent. */
    duration("alerts.after", { default: "30s", reload }),
    /** How long a problem must be gone before its alert closes. */
    duration("alerts.clear_after", { default: "60s", reload }),
    /** The public address of the web UI. With it, each message links to its cause. */
    string("alerts.page_url", { reload }),
    /** A dead man's switch: the leader calls this URL every minute while alerts work. */
    secret("alerts.heartbeat_url", { reload }),
    /** A file that contains that URL. */
    string("alerts.heartbeat_url_file", { reload }),
  ]);
  /** The witness of a two-server datacenter, or null. */
  witness: SettingRow<WitnessConfig | null> = computed(witness, [
    // ---- Servers
    /** The URL of the Worker that hosts the [witness](../operating/witness.md). */
    string("witness.address"),
    /** That Worker's secret. */
    secret("witness.token"),
  ]);
  migration: SettingRow<MigrationConfig | null> = computed(migrationOf, [
    /** The URL at which this server reaches Consul during a [migration](../operating/moving-from-consul.md). */
    string("migration.consul_address"),
    /** A management token of that Consul. */
    secret("migration.consul_token"),
    /** The CA certificate for an https address. */
    string("migration.consul_ca_file", { protects }),
    /** How often the leader reads Consul's snapshot. */
    duration("migration.copy_interval", { default: "5m" }),
  ]);
  /** A server that was down for longer refuses to start. At least 6 hours. Default: no limit. */
  serverRejoinAgeMaxMs: SettingRow<number> = duration("server_rejoin_age_max", { shown, map: atLeast(6 * HOUR_MS) });
  // ---- Joining and gossip
  // 0 leaves it to the servers' own timeout.
  /** How long others remember this client agent after it fails. */
  advertiseReconnectTimeoutMs: SettingRow<number> = duration("advertise_reconnect_timeout", { shown });
  // ---- Encryption and TLS
  /** The [shared key](../operating/encryption.md) for traffic between agents. */
  encrypt: SettingRow<string> = secret("encrypt", { protects, shown: "EncryptKey", map: gossipKey });
  /** Refuses calls that are not encrypted with the key. */
  encryptVerifyIncoming: SettingRow<boolean> = bool("encrypt_verify_incoming", {
    protects,
    default: true,
    shown: "StaticRuntimeConfig.EncryptVerifyIncoming",
  });
  /** Encrypts outgoing calls with the key. */
  encryptVerifyOutgoing: SettingRow<boolean> = bool("encrypt_verify_outgoing", {
    protects,
    default: true,
    shown: "StaticRuntimeConfig.EncryptVerifyOutgoing",
  });
  // Not in Consul.
  /**
   * Says that only trusted machines can reach this server's ports. It then
   * [talks to other machines](../operating/acl.md#servers-need-a-gossip-key-or-mutual-tls) without a key or mutual TLS.
   */
  trustedNetwork: SettingRow<boolean> = bool("trusted_network", { default: false, reload });
  /** Does not save keys in the data directory. */
  disableKeyringFile: SettingRow<boolean> = bool("disable_keyring_file", {
    protects,
    default: false,
    dev: true,
    shown,
  });
}

const witness = (context: RowContext) => witnessOf(context.reader, datacenterOf(context));

function gossipKey(given: string, { reader }: RowContext): string {
  try {
    if (given !== "" && ![16, 24, 32].includes(decodeBase64(given).length))
      reader.errors.push("encrypt has invalid key: key size must be 16, 24 or 32 bytes");
  } catch (error) {
    reader.errors.push(`encrypt has invalid key: ${(error as Error).message}`);
  }
  return given;
}
