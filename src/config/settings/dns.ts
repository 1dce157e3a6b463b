// The rows of the DNS interface.
import type { UserMap } from "../../types/records.ts";
import { quote } from "../../util/quote.ts";
import { userMap } from "../../util/user-map.ts";
import { resolved } from "./node-and-ports.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import { block, bool, duration, int, oneOf, reload, shown, string, stringMap, strings } from "./row.ts";

/** DNS. A domain may have a trailing dot, which is ignored when names are compared. */
export class DnsRows {
  // ---- DNS
  /** The domain that the agent answers for. */
  domain: SettingRow<string> = string("domain", { default: "consul.", shown: "DNSDomain" });
  /** A second such domain. */
  altDomain: SettingRow<string> = string("alt_domain", { shown: "DNSAltDomain" });
  /** DNS servers for all other names. */
  recursors: SettingRow<string[]> = strings("recursors", { reload, shown: "DNSRecursors", map: resolved("recursors") });
  dns: RowGroup<DnsConfigRows> = block(new DnsConfigRows(), "DNS");
}

class DnsConfigRows {
  // An exact name wins, then the longest prefix.
  /** TTLs by service name. A name may end in `*`. */
  serviceTtlMs: SettingRow<UserMap<number>> = stringMap("dns_config.service_ttl", {
    reload,
    durations: true,
    map: ttlsMs,
  });
  /** The order in which recursors are tried: `sequential` or `random`. */
  recursorStrategy: SettingRow<"sequential" | "random"> = string("dns_config.recursor_strategy", {
    default: "sequential",
    reload,
    shown,
    map: (name, context) => strategy(name || "sequential", context),
  });
  /** Lets any server answer without consulting the leader. */
  allowStale: SettingRow<boolean> = bool("dns_config.allow_stale", { default: true, reload, shown });
  /** The age above which a stale answer is read again from the leader. */
  maxStaleMs: SettingRow<number> = duration("dns_config.max_stale", { default: "87600h", reload, shown });
  /** The TTL of node records. */
  nodeTtlMs: SettingRow<number> = duration("dns_config.node_ttl", { default: "0s", reload, shown: "DNSNodeTTL" });
  /** How long to wait for each recursor. */
  recursorTimeoutMs: SettingRow<number> = duration("dns_config.recursor_timeout", { default: "2s", reload, shown });
  /** Also leaves out instances whose status is warning. */
  onlyPassing: SettingRow<boolean> = bool("dns_config.only_passing", { default: false, reload, shown });
  /** The most A or AAAA records in an answer. 0 means no limit. */
  aRecordLimit: SettingRow<number> = int("dns_config.a_record_limit", { default: 0, reload, shown });
  /** The most records in a UDP answer without EDNS. CNAME records do not count. */
  udpAnswerLimit: SettingRow<number> = int("dns_config.udp_answer_limit", {
    default: 3,
    reload,
    shown: "DNSUDPAnswerLimit",
  });
  /** Marks shortened UDP answers as truncated, so that resolvers retry over TCP. */
  enableTruncate: SettingRow<boolean> = bool("dns_config.enable_truncate", { default: false, reload, shown });
  /** Turns off name compression. */
  disableCompression: SettingRow<boolean> = bool("dns_config.disable_compression", { default: false, reload, shown });
  /** Adds node metadata to answers as TXT records. */
  nodeMetaTxt: SettingRow<boolean> = bool("dns_config.enable_additional_node_meta_txt", {
    default: true,
    reload,
    shown: "DNSNodeMetaTXT",
  });
  soa: RowGroup<SoaRows> = block(new SoaRows(), "DNSSOA.");
  /** Answers from the agent's cache, even while no server is reachable. */
  useCache: SettingRow<boolean> = bool("dns_config.use_cache", { default: false, reload, shown });
  /** The age at which a cached prepared query runs again. 0 means no limit. */
  cacheMaxAgeMs: SettingRow<number> = duration("dns_config.cache_max_age", { default: "0s", reload, shown });
}

class SoaRows {
  /** This field of the SOA record, in seconds. */
  refresh: SettingRow<number> = int("dns_config.soa.refresh", { default: 3600, reload, shown, map: uint32 });
  /** This field of the SOA record, in seconds. */
  retry: SettingRow<number> = int("dns_config.soa.retry", { default: 600, reload, shown, map: uint32 });
  /** This field of the SOA record, in seconds. */
  expire: SettingRow<number> = int("dns_config.soa.expire", { default: 86_400, reload, shown, map: uint32 });
  /** How many seconds resolvers may cache a negative answer. */
  minTtl: SettingRow<number> = int("dns_config.soa.min_ttl", {
    default: 0,
    reload,
    shown: "DNSSOA.Minttl",
    map: uint32,
  });
}

const strategy = oneOf(["sequential", "random"], "dns_config.recursor_strategy: invalid strategy:");

function ttlsMs(ttls: UserMap, { reader }: RowContext, path: string): UserMap<number> {
  const parsed = userMap<number>();
  for (const [name, ttl] of Object.entries(ttls)) parsed[name] = reader.parseMs(`${path}[${quote(name)}]`, ttl);
  return parsed;
}

function uint32(seconds: number, { reader }: RowContext, path: string): number {
  if (seconds < 0 || seconds > 0xffff_ffff)
    reader.errors.push(`${path} cannot be ${seconds}. Must be between 0 and 4294967295`);
  return seconds;
}
