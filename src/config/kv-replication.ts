// `kv_replication`: the key prefixes that a datacenter replicates from others. Not in Consul, which has a separate
// daemon for one-way copies (consul-replicate).
import type { KVRuleSetting } from "../types/records.ts";
import { quote } from "../util/quote.ts";
import type { RawObject } from "./syntax/raw-value.ts";

const KEYS: ReadonlySet<string> = new Set(["from", "prefix", "to_prefix", "mode", "conflict", "overwrite"]);

/** Parses the rules, adding any problems to `errors`. */
export function kvReplicationOf(blocks: readonly RawObject[], datacenter: string, errors: string[]): KVRuleSetting[] {
  const rules: KVRuleSetting[] = [];
  for (const [at, block] of blocks.entries()) {
    const fault = (what: string): void => void errors.push(`kv_replication[${at}]: ${what}`);
    const before = errors.length;
    for (const key of Object.keys(block)) if (!KEYS.has(key)) fault(`invalid config key ${quote(key)}`);
    const text = (key: string): string => {
      const value = block[key] ?? "";
      if (typeof value !== "string") fault(`${key} must be a string`);
      return typeof value === "string" ? value : "";
    };
    const from = text("from").toLowerCase();
    const prefix = text("prefix");
    const toPrefix = text("to_prefix") || prefix;
    const mode = text("mode") || "one-way";
    const conflict = text("conflict");
    const overwrite = block["overwrite"] ?? false;
    if (typeof overwrite !== "boolean") fault("overwrite must be true or false");
    if (errors.length > before) continue;
    if (from === "") fault("from must name a datacenter");
    if (from === datacenter) fault(`from is this datacenter itself, ${quote(datacenter)}`);
    if (prefix === "")
      fault("prefix must not be empty: the whole store holds locks and other data local to one datacenter");
    if (prefix.startsWith("/") || toPrefix.startsWith("/")) fault("keys must not begin with a slash");
    if (mode !== "one-way" && mode !== "two-way") {
      fault(`mode must be "one-way" or "two-way", not ${quote(mode)}`);
      continue;
    }
    if (mode === "two-way" && toPrefix !== prefix) fault("to_prefix must equal prefix in two-way mode");
    if (mode === "one-way" && conflict !== "") fault("conflict has no meaning in one-way mode");
    if (mode === "two-way" && overwrite) fault("overwrite has no meaning in two-way mode");
    if (mode === "two-way" && conflict !== "" && conflict !== "newest")
      fault(`conflict must be "newest", not ${quote(conflict)}`);
    const rule: KVRuleSetting = { From: from, Prefix: prefix, ToPrefix: toPrefix, Mode: mode };
    if (overwrite) rule.Overwrite = true;
    if (errors.length > before) continue;
    const clash = rules.find((other) => isClash(rule, other));
    if (clash === undefined) rules.push(rule);
    else fault(`${quote(toPrefix)} overlaps with ${quote(clash.ToPrefix)} from ${clash.From}`);
  }
  return rules;
}

/** Rules may overlap only if both are two-way, have the same prefix and name different datacenters. */
function isClash(rule: KVRuleSetting, other: KVRuleSetting): boolean {
  if (!rule.ToPrefix.startsWith(other.ToPrefix) && !other.ToPrefix.startsWith(rule.ToPrefix)) return false;
  const isTwoWay = rule.Mode === "two-way" && other.Mode === "two-way";
  return !isTwoWay || rule.ToPrefix !== other.ToPrefix || rule.From === other.From;
}
