// The ACL settings of a run with `--acl`.
import type { AclConfig } from "../../src/config/config-types.ts";
import type { Random } from "../../src/util/random.ts";
import { pick } from "./streams.ts";

/** Sent with every request. A `?token=` takes precedence. */
export const MANAGEMENT_TOKEN = "11111111-2222-3333-4444-555555555555";

/** The settings that the seed chooses. */
export interface AclSettings {
  /** For tokens, roles and policies. */
  ttlMs: number;
  downPolicy: "deny" | "extend-cache";
}

export const makeAclSettings = (random: Random): AclSettings => ({
  ttlMs: pick(random, [0, 2000, 2000, 10_000]),
  downPolicy: pick(random, ["deny", "extend-cache"] as const),
});

/** Returns `base` if the run has no ACLs. */
export function aclConfigOf(base: AclConfig, settings: AclSettings | undefined): AclConfig {
  if (settings === undefined) return base;
  const { ttlMs, downPolicy } = settings;
  const ttls = { tokenTtlMs: ttlMs, policyTtlMs: ttlMs, roleTtlMs: ttlMs };
  const tokens = {
    ...base.tokens,
    initialManagement: MANAGEMENT_TOKEN,
    agent: MANAGEMENT_TOKEN,
    dns: MANAGEMENT_TOKEN,
  };
  return { ...base, ...ttls, enabled: true, defaultPolicy: "deny", downPolicy, tokens };
}
