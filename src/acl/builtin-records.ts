// Builds the built-in policies and the anonymous token. A client agent needs only their IDs, and no hash function.
import type { AclPolicy, StoredToken } from "../types/acl.ts";
import type { Indexed } from "../types/records.ts";
import { ANONYMOUS_ACCESSOR_ID, ANONYMOUS_SECRET_ID, GLOBAL_MANAGEMENT_ID, GLOBAL_READ_ONLY_ID } from "./builtin.ts";
import { policyHash, tokenHash } from "./hash.ts";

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
export function anonymousToken(createTime: number): Omit<StoredToken, keyof Indexed> {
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
