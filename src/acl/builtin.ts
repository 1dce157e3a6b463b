// The policies and the token that every datacenter with ACLs has, with Consul's IDs.
import type { AclPolicy, AclToken } from "../types/acl.ts";
import type { Indexed } from "../types/records.ts";
import { policyHash, tokenHash } from "./hash.ts";

/** IDs that start with this are reserved for built-in records. */
export const RESERVED_ID_PREFIX = "00000000-0000-0000-0000-0000000000";
/** The ID of the policy `global-management`. */
export const GLOBAL_MANAGEMENT_ID = "00000000-0000-0000-0000-000000000001";
/** The ID of the policy `builtin/global-read-only`. */
const GLOBAL_READ_ONLY_ID = "00000000-0000-0000-0000-000000000002";
/** The accessor of the token that stands in when a request has none. */
export const ANONYMOUS_ACCESSOR_ID = "00000000-0000-0000-0000-000000000002";
/** The secret of the anonymous token. */
export const ANONYMOUS_SECRET_ID = "anonymous";

/** The accessor that stands for an agent's `agent_recovery` token. */
export const agentRecoveryAccessor = (nodeName: string): string => `agent-recovery:${nodeName}`;

/** New records of `global-management` and `builtin/global-read-only`, in that order. */
export function builtinPolicies(): Omit<AclPolicy, keyof Indexed>[] {
  const policy = (ID: string, Name: string, grant: string, Rules: string): Omit<AclPolicy, keyof Indexed> => {
    const fields = {
      ID,
      Name,
      Description: `A built-in policy that grants ${grant} access to all Consul features`,
      Rules,
    };
    return { ...fields, Hash: policyHash(fields) };
  };
  return [
    policy(GLOBAL_MANAGEMENT_ID, "global-management", "read and write", rulesForEverything("write")),
    policy(GLOBAL_READ_ONLY_ID, "builtin/global-read-only", "read-only", rulesForEverything("read")),
  ];
}

/** A new record of the anonymous token. @param createTime milliseconds since the epoch. */
export function anonymousToken(createTime: number): Omit<AclToken, keyof Indexed> {
  const fields = {
    AccessorID: ANONYMOUS_ACCESSOR_ID,
    SecretID: ANONYMOUS_SECRET_ID,
    Description: "Anonymous Token",
    Local: false,
    CreateTime: createTime,
  };
  return { ...fields, Hash: tokenHash(fields) };
}

/** The layout matches what Consul returns, because an update of a built-in policy must repeat its rules exactly. */
function rulesForEverything(access: "read" | "write"): string {
  const set = (name: string): string => `\n${name} = "${access}"`;
  const all = (resource: string, more = ""): string => `\n${resource}_prefix "" {${set("\tpolicy")}${more}\n}`;
  return [
    set("acl"),
    all("agent"),
    all("event"),
    all("key"),
    set("keyring"),
    all("node"),
    set("operator"),
    set("mesh"),
    set("peering"),
    all("query"),
    all("service", set("\tintentions")),
    all("session"),
  ].join("");
}
