// Admission to the pool: merge rules, allowed networks and protocol versions. A message for another datacenter's pool
// is refused earlier, in `agent/pool/datacenter-label.ts`.
import type { IpNetwork } from "../util/ip-address.ts";
import { networkContains, parseIp } from "../util/ip-address.ts";
import type { MemberTable } from "./member-table.ts";
import type { MemberRecord, MergeRule, ProtocolVersions } from "./types.ts";

/** The reason for refusing a member. */
export interface Veto {
  reason: "vetoed" | "protocol" | "address";
  text: string;
  /** The member belongs to another pool, and so does the sender that reported it. */
  isForeign?: true;
  /** Only the member itself is refused. A sender that merely reported it is not. */
  isPersonal?: true;
}

/** The host of `host:port`, `[host]:port` or `host`. */
export function hostOf(address: string): string {
  if (address.startsWith("[")) return address.slice(1, Math.max(1, address.indexOf("]")));
  const colon = address.indexOf(":");
  // A bare IPv6 address has more than one colon.
  return colon < 0 || colon !== address.lastIndexOf(":") ? address : address.slice(0, colon);
}

/** True if the address is in one of the networks. Null allows every address. */
export function isAllowedAddress(address: string, networks: readonly IpNetwork[] | null): boolean {
  if (networks === null) return true;
  const ip = parseIp(hostOf(address));
  return ip !== null && networks.some((network) => networkContains(network, ip));
}

/** True if each side supports the other's current versions. */
export function versionsMeet(a: ProtocolVersions, b: ProtocolVersions): boolean {
  const understands = (one: ProtocolVersions, other: ProtocolVersions): boolean =>
    other.protocolCurrent >= one.protocolMin &&
    other.protocolCurrent <= one.protocolMax &&
    other.delegateCurrent >= one.delegateMin &&
    other.delegateCurrent <= one.delegateMax;
  return understands(a, b) && understands(b, a);
}

/** The first rule that `record` breaks, or null. `others` are the records being admitted with it. */
function brokenRule(
  record: MemberRecord,
  { mergeRules: rules, table, self }: MemberAdmission,
  others: readonly MemberRecord[],
  joiner: string | null,
): Veto | null {
  for (const rule of rules) {
    const value = record.tags[rule.tag] ?? "";
    let other = "";
    if ("values" in rule) {
      if (rule.values.includes(value) === (rule.type === "one-of")) continue;
    } else if (rule.type === "agree") {
      // Members without the `by` tag are ignored, except for the joiner.
      const counts = ({ name, tags }: MemberRecord): boolean => name === joiner || tags[rule.by.tag] === rule.by.value;
      if (value === "" || !counts(record)) continue;
      const own = self.record.tags[rule.within] === record.tags[rule.within] ? self.record.tags[rule.tag] : undefined;
      if (own === undefined ? joiner === null : own === value) continue;
      const isForeign = (one: MemberRecord): boolean =>
        one.name !== record.name &&
        (one.tags[rule.tag] ?? value) !== value &&
        one.tags[rule.within] === record.tags[rule.within] &&
        counts(one);
      const foreign =
        table.all.find(({ state, record: one }) => (state === "alive" || state === "suspect") && isForeign(one))
          ?.record ?? others.find(isForeign);
      if (foreign === undefined && own === undefined) continue;
      other = (foreign ?? self.record).name;
    } else {
      // `others` need no check here: each is checked again as it is added to the table.
      for (const { state, record: one } of value === "" ? [] : table.tagged(rule.tag, value))
        if (state !== "left" && one.name !== record.name) other = one.name;
      if (other === "") continue;
    }
    const within = rule.type === "agree" ? (record.tags[rule.within] ?? "") : "";
    const fill: Record<string, string> = { name: record.name, value, other, within };
    const text = rule.message.replaceAll(/\{(name|value|other|within)\}/g, (_, key: string) => fill[key] as string);
    return {
      reason: "vetoed",
      text,
      ...(rule.type === "agree" && joiner !== null ? { isForeign: true as const } : {}),
      ...(rule.type === "none-of" ? { isPersonal: true as const } : {}),
    };
  }
  return null;
}

/** The inputs of the admission checks. */
export interface MemberAdmission {
  readonly versions: ProtocolVersions;
  readonly mergeRules: readonly MergeRule[];
  readonly allowedNetworks: readonly IpNetwork[] | null;
  readonly table: MemberTable;
  /** The local member. */
  readonly self: { readonly record: MemberRecord };
}

/**
 * The reason for refusing `record`, or null. `joiner` names the member, if any, that is joining or returning after a
 * failure. `others` are the records that come with it.
 */
export function vetoOf(
  record: MemberRecord,
  admission: MemberAdmission,
  others: readonly MemberRecord[] = [],
  joiner: string | null = null,
): Veto | null {
  const { name, address } = record;
  if (address !== "" && !isAllowedAddress(address, admission.allowedNetworks)) {
    return { reason: "address", text: `Member '${name}' has an address that is not allowed: ${address}` };
  }
  if (!versionsMeet(record.versions, admission.versions)) {
    const { protocolMin, protocolMax, protocolCurrent } = record.versions;
    const text =
      `Member '${name}' speaks protocol ${protocolCurrent} and understands ${protocolMin} to ${protocolMax}: ` +
      "upgrade the older agent";
    return { reason: "protocol", text };
  }
  return brokenRule(record, admission, others, joiner);
}
