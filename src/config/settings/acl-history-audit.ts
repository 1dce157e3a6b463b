// The rows of ACLs, the journal and the audit log.
import { parseAgeMs } from "../../util/moment.ts";
import { quote } from "../../util/quote.ts";
import { auditSinksOf, type RotatedFileOptions } from "../audit.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import {
  block,
  bool,
  computed,
  duration,
  objects,
  oneOf,
  protects,
  reload,
  secret,
  shown,
  string,
  strings,
} from "./row.ts";

/** Access control. */
export class AccessControlRows {
  acl: RowGroup<AclRows> = block(new AclRows(), "ACL");
  journal: RowGroup<JournalRows> = block(new JournalRows());
  /** Empty while the audit log is off. */
  auditSinks: SettingRow<RotatedFileOptions[]> = computed(auditSinksOf, [
    // ---- Access control
    /** Writes the [audit log](../operating/acl.md#audit-log). */
    bool("audit.enabled", { protects }),
    /** The audit log's files and their rotation. */
    objects("audit.sink", { protects }),
  ]);
}

/** `acl` */
class AclRows {
  /** Enforces ACLs. */
  enabled: SettingRow<boolean> = bool("acl.enabled", { protects, default: false, shown: "ACLsEnabled" });
  /** The result if no rule matches: `allow` or `deny`. */
  defaultPolicy: SettingRow<"allow" | "deny"> = string("acl.default_policy", {
    protects,
    default: "allow",
    shown: "ACLResolverSettings.ACLDefaultPolicy",
    map: oneOf(["allow", "deny"], "unexpected ACL default policy value of"),
  });
  /** The result if a token cannot be resolved: `extend-cache`, `async-cache`, `deny` or `allow`. */
  downPolicy: SettingRow<"allow" | "deny" | "extend-cache" | "async-cache"> = string("acl.down_policy", {
    protects,
    default: "extend-cache",
    shown: "ACLResolverSettings.ACLDownPolicy",
    map: oneOf(["allow", "deny", "extend-cache", "async-cache"], "unexpected ACL down policy value of"),
  });
  /** Shortens `token_ttl` to this time for tokens with policies. */
  policyTtlMs: SettingRow<number> = duration("acl.policy_ttl", {
    protects,
    default: "30s",
    shown: "ACLResolverSettings.ACLPolicyTTL",
  });
  /** How long an agent [caches a token's rules](../operating/acl.md#client-agents-and-down_policy). */
  tokenTtlMs: SettingRow<number> = duration("acl.token_ttl", {
    protects,
    default: "30s",
    shown: "ACLResolverSettings.ACLTokenTTL",
  });
  /** Shortens `token_ttl` to this time for tokens with roles. Default: 0, which servers ignore. */
  roleTtlMs: SettingRow<number> = duration("acl.role_ttl", { protects, shown: "ACLResolverSettings.ACLRoleTTL" });
  /** Requires `list` access to list keys. */
  enableKeyListPolicy: SettingRow<boolean> = bool("acl.enable_key_list_policy", { protects, default: false, shown });
  /** Saves agent tokens that were set over the API. */
  enableTokenPersistence: SettingRow<boolean> = bool("acl.enable_token_persistence", {
    protects,
    default: false,
    shown: "ACLTokens.EnablePersistence",
  });
  /** Replicates global tokens to this secondary datacenter, and allows local tokens. Default: on after `init`. */
  enableTokenReplication: SettingRow<boolean> = bool("acl.enable_token_replication", {
    protects,
    unset: (reader) => reader.bool("server") && reader.bool("tls.managed"),
    shown: "ACLTokenReplication",
  });
  tokens: RowGroup<TokenRows> = block(new TokenRows());
}

/** `acl.tokens`. A token that is not given is "". */
class TokenRows {
  /** The secret of the first management token. */
  initialManagement: SettingRow<string> = secret("acl.tokens.initial_management", {
    protects,
    shown: "ACLInitialManagementToken",
  });
  /** The token for requests that have none. */
  default: SettingRow<string> = secret("acl.tokens.default", { reload, shown: "ACLTokens.ACLDefaultToken" });
  /** The token for the agent's own catalog updates. */
  agent: SettingRow<string> = secret("acl.tokens.agent", { reload, shown: "ACLTokens.ACLAgentToken" });
  /** A token that can manage this agent while no server is reachable. */
  agentRecovery: SettingRow<string> = secret("acl.tokens.agent_recovery", {
    reload,
    shown: "ACLTokens.ACLAgentRecoveryToken",
  });
  /** The token for replicating from other datacenters. */
  replication: SettingRow<string> = secret("acl.tokens.replication", {
    reload,
    shown: "ACLTokens.ACLReplicationToken",
  });
  /** The token for services and checks in files. */
  configFileServiceRegistration: SettingRow<string> = secret("acl.tokens.config_file_service_registration", {
    reload,
    shown: "ACLTokens.ACLConfigFileRegistrationToken",
  });
  /** The token for DNS queries. */
  dns: SettingRow<string> = secret("acl.tokens.dns", { reload, shown: "ACLTokens.ACLDNSToken" });
}

/** `journal`: the bounds of a server's journal. */
class JournalRows {
  /** How long a server keeps its [history](../history.md). "0" turns it off. */
  keepMs: SettingRow<number> = string("journal.keep", { protects, default: "90d", map: keepMs });
  /** The disk space for the history: 256MB by default, or 16MB with `-dev`. */
  bytesMax: SettingRow<number> = string("journal.max_size", { map: bytesMax });
  /** Prefixes of keys that have no history. */
  exclude: SettingRow<string[]> = strings("journal.exclude", { protects, map: plainPrefixes });
  /**
   * The access that a token needs to see deleted and overwritten values of a key or config entry: "read" or "write".
   */
  oldValues: SettingRow<"read" | "write"> = string("journal.old_values", {
    protects,
    default: "write",
    map: oneOf(["read", "write"], 'journal.old_values: use "read" or "write", not'),
  });
}

function keepMs(keep: string, { reader }: RowContext): number {
  const ms = parseAgeMs(keep) ?? -1;
  if (ms !== 0 && ms < 60_000)
    reader.errors.push(`journal.keep: use a minute or more, such as "90d", or "0" for no journal, not ${quote(keep)}`);
  return ms;
}

/** A development agent's journal is usually in memory, so it is smaller. */
function bytesMax(given: string, { reader, dev }: RowContext): number {
  const size = given || (dev ? "16MB" : "256MB");
  const [, count = "0", unit = "M"] = /^(\d{1,6}) ?([MG])i?B$/i.exec(size) ?? [];
  const bytes = Number(count) * 1024 ** (unit.toUpperCase() === "G" ? 3 : 2);
  if (bytes === 0) reader.errors.push(`journal.max_size: use a size such as "256MB" or "2GB", not ${quote(size)}`);
  return bytes;
}

function plainPrefixes(prefixes: string[], { reader }: RowContext): string[] {
  for (const prefix of prefixes)
    if (prefix.startsWith("/") || prefix.endsWith("*"))
      reader.errors.push(`journal.exclude: use a plain prefix of keys, such as "locks/", not ${quote(prefix)}`);
  return prefixes;
}
