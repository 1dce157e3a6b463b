// Compares a Consul agent's settings with ours. Both are read in the form of `DebugConfig` in /v1/agent/self.
import type { AgentConfig } from "../../../config/config-types.ts";
import { sanitise } from "../../../config/debug-config.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { isObject } from "../../../util/is-object.ts";
import { stringifyJson } from "../../../util/json.ts";
import { isEmpty } from "./go-types.ts";
import type { RowSet } from "./row-set.ts";

/** A setting that has different values on the two sides. */
export interface SettingDifference {
  /** Its key in a configuration file. */
  Name: string;
  Consul: unknown;
  Proconsul: unknown;
}

/** The settings that change what a client is answered, each with its field. */
const FIELDS: Readonly<Record<string, string>> = {
  datacenter: "Datacenter",
  primary_datacenter: "PrimaryDatacenter",
  "acl.enabled": "ACLsEnabled",
  "acl.default_policy": "ACLDefaultPolicy",
  "acl.down_policy": "ACLDownPolicy",
  "acl.enable_key_list_policy": "ACLEnableKeyListPolicy",
  "acl.enable_token_replication": "ACLTokenReplication",
  "acl.policy_ttl": "ACLPolicyTTL",
  "acl.role_ttl": "ACLRoleTTL",
  "acl.token_ttl": "ACLTokenTTL",
  "connect.enabled": "ConnectEnabled",
  "connect.ca_provider": "ConnectCAProvider",
  "connect.virtual_ip_cidr_v4": "ConnectVirtualIPCIDRv4",
  "connect.virtual_ip_cidr_v6": "ConnectVirtualIPCIDRv6",
  default_intention_policy: "DefaultIntentionPolicy",
  enable_central_service_config: "EnableCentralServiceConfig",
  "ports.sidecar_min_port": "ConnectSidecarMinPort",
  "ports.sidecar_max_port": "ConnectSidecarMaxPort",
  "ports.expose_min_port": "ExposeMinPort",
  "ports.expose_max_port": "ExposeMaxPort",
  domain: "DNSDomain",
  alt_domain: "DNSAltDomain",
  recursors: "DNSRecursors",
  "dns_config.a_record_limit": "DNSARecordLimit",
  "dns_config.allow_stale": "DNSAllowStale",
  "dns_config.cache_max_age": "DNSCacheMaxAge",
  "dns_config.disable_compression": "DNSDisableCompression",
  "dns_config.enable_additional_node_meta_txt": "DNSNodeMetaTXT",
  "dns_config.enable_truncate": "DNSEnableTruncate",
  "dns_config.max_stale": "DNSMaxStale",
  "dns_config.node_ttl": "DNSNodeTTL",
  "dns_config.only_passing": "DNSOnlyPassing",
  "dns_config.recursor_strategy": "DNSRecursorStrategy",
  "dns_config.recursor_timeout": "DNSRecursorTimeout",
  "dns_config.service_ttl": "DNSServiceTTL",
  "dns_config.soa": "DNSSOA",
  "dns_config.udp_answer_limit": "DNSUDPAnswerLimit",
  "dns_config.use_cache": "DNSUseCache",
  "http_config.allow_write_http_from": "AllowWriteHTTPFrom",
  "http_config.block_endpoints": "HTTPBlockEndpoints",
  "http_config.max_header_bytes": "HTTPMaxHeaderBytes",
  "http_config.response_headers": "HTTPResponseHeaders",
  "http_config.use_cache": "HTTPUseCache",
  "limits.http_max_conns_per_client": "HTTPMaxConnsPerClient",
  "limits.kv_max_value_size": "KVMaxValueSize",
  "limits.txn_max_req_len": "TxnMaxReqLen",
  "limits.request_limits.mode": "RequestLimitsMode",
  "limits.request_limits.read_rate": "RequestLimitsReadRate",
  "limits.request_limits.write_rate": "RequestLimitsWriteRate",
  "limits.rpc_rate": "RPCRateLimit",
  "limits.rpc_max_burst": "RPCMaxBurst",
  check_output_max_size: "CheckOutputMaxSize",
  check_update_interval: "CheckUpdateInterval",
  default_query_time: "DefaultQueryTime",
  disable_coordinates: "DisableCoordinates",
  disable_http_unprintable_char_filter: "DisableHTTPUnprintableCharFilter",
  disable_kv_key_validation: "DisableKVKeyValidation",
  disable_remote_exec: "DisableRemoteExec",
  discard_check_output: "DiscardCheckOutput",
  discovery_max_stale: "DiscoveryMaxStale",
  enable_agent_tls_for_checks: "EnableAgentTLSForChecks",
  enable_debug: "EnableDebug",
  enable_local_script_checks: "EnableLocalScriptChecks",
  enable_script_checks: "EnableRemoteScriptChecks",
  max_query_time: "MaxQueryTime",
  session_ttl_min: "SessionTTLMin",
  translate_wan_addrs: "TranslateWANAddrs",
};

/** The setting that decides a connection that no intention matches. */
export const INTENTIONS = "default_intention_policy";
const NO_BUILD = { version: "", versionPrerelease: "", versionMetadata: "", revision: "", buildDate: "" };
const LIMIT_MODES = ["disabled", "permissive", "enforcing"];

/** The values by setting, each in one spelling. A setting that this version lacks is undefined. */
export function settingsIn(debugConfig: unknown): Map<string, unknown> {
  const top = isObject(debugConfig) ? debugConfig : {};
  const all = { ...top, ...(isObject(top["ACLResolverSettings"]) && top["ACLResolverSettings"]) };
  const values = new Map(Object.entries(FIELDS).map(([name, field]) => [name, all[field]]));
  const spell = (name: string, as: (value: unknown) => unknown): void => {
    if (values.get(name) !== undefined) values.set(name, as(values.get(name)));
  };
  spell("primary_datacenter", (name) => name || all["Datacenter"]);
  // Sidecars go by the ACLs' default if this is not set, even with ACLs off. So the outcome is compared.
  values.set(INTENTIONS, values.get(INTENTIONS) || values.get("acl.default_policy"));
  spell("session_ttl_min", (ttl) => (ttl === "0s" ? "10s" : ttl));
  spell("connect.ca_provider", (provider) => provider || "consul");
  spell("limits.request_limits.mode", (mode) => LIMIT_MODES[mode as number] ?? mode);
  for (const name of values.keys())
    if (name.endsWith("_rate")) spell(name, (rate) => (rate === Number.MAX_VALUE ? -1 : rate));
  return values;
}

/** The settings of Consul that differ from `config`. Those of a feature that is off on one side are left out. */
export function settingDifferences(consul: ReadonlyMap<string, unknown>, config: AgentConfig): SettingDifference[] {
  const ours = settingsIn(sanitise(config, NO_BUILD));
  return [...consul].flatMap(([Name, Consul]) => {
    const Proconsul = ours.get(Name);
    const master = Name === INTENTIONS ? "connect.enabled" : `${Name.split(".")[0]}.enabled`;
    // A Consul client agent may have sidecars, and not know that its servers have `connect.enabled`.
    const isOff = consul.get(master) === false && !(Name === INTENTIONS && config.connect.enabled);
    if (Name !== master && isOff) return [];
    const isSame = Consul === undefined || sameData(Consul, Proconsul) || (isEmpty(Consul) && isEmpty(Proconsul));
    return isSame ? [] : [{ Name, Consul, Proconsul }];
  });
}

/** One difference in words. */
export const differenceText = ({ Name, Consul, Proconsul }: SettingDifference): string =>
  `${Name} is ${stringifyJson(Proconsul)} here and ${stringifyJson(Consul)} in Consul${Name === INTENTIONS ? " (acl.default_policy stands in where it is not set)" : ""}`;

/** True if these rows need `connect.enabled`. A Consul client agent may not know that setting of its servers. */
export function usesMesh(rows: RowSet): boolean {
  return (
    [...rows.of("config").values()].some(({ Kind }) => Kind === "service-intentions") ||
    [...rows.of("services").values()].some(({ Kind, Connect }) => Kind !== "" || Connect["Native"] === true)
  );
}
