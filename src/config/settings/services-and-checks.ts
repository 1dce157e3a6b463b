// The rows of services, checks, watches and sessions.
import type { ParsedCheck } from "../definitions/check-definition.ts";
import { checksOf, servicesOf, watchesOf } from "../definitions/definitions.ts";
import type { ServiceDefinition } from "../definitions/service-definition.ts";
import type { WatchDefinition } from "../definitions/watch-definition.ts";
import { bool, computed, duration, int, key, objects, protects, reload, type SettingRow, shown } from "./row.ts";

/** Services, checks, watches and sessions. */
export class ServiceRows {
  services: SettingRow<ServiceDefinition[]> = computed(servicesOf, [
    // ---- Services, checks and watches
    /** Service definitions, in Consul's format. */
    key("service", "service"),
    /** Service definitions, in Consul's format. */
    key("services", "services", { reload }),
  ]);
  checks: SettingRow<ParsedCheck[]> = computed(checksOf, [
    /** Check definitions, in Consul's format. */
    key("check", "check"),
    /** Check definitions, in Consul's format. */
    key("checks", "checks", { reload }),
  ]);
  watches: SettingRow<WatchDefinition[]> = computed(watchesOf, [
    /** Queries that run a program or call a URL when their answer changes. */
    objects("watches", { reload, shown: "Watches" }),
  ]);
  /** The number of bytes kept of a check's output. */
  checkOutputBytesMax: SettingRow<number> = int("check_output_max_size", {
    default: 4096,
    shown: "CheckOutputMaxSize",
  });
  /** How long to delay a catalog update if only a check's output changed. */
  checkUpdateIntervalMs: SettingRow<number> = duration("check_update_interval", { default: "5m", shown });
  /** Does not store the output of checks. */
  discardCheckOutput: SettingRow<boolean> = bool("discard_check_output", { default: false, reload, shown });
  /** Allows script checks from files and the API. Anyone who can register a check can then run programs. */
  enableScriptChecks: SettingRow<boolean> = bool("enable_script_checks", {
    protects,
    default: false,
    shown: "EnableRemoteScriptChecks",
  });
  /** Allows script checks from files only. */
  enableLocalScriptChecks: SettingRow<boolean> = bool("enable_local_script_checks", {
    protects,
    shown,
    unset: (reader) => reader.bool("enable_script_checks"),
  });
  /** If false, the agent runs the commands of [`exec`](../../SECURITY.md#remote-execution). */
  disableRemoteExec: SettingRow<boolean> = bool("disable_remote_exec", { protects, default: true, shown });
  // ---- Servers
  /** The shortest session TTL allowed, unless it is strict. Default: 10 seconds. */
  sessionTtlMinMs: SettingRow<number> = duration("session_ttl_min", {
    shown: "SessionTTLMin",
    map: (ms) => ms || 10_000,
  });
}
