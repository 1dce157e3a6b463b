// Warns about settings that would keep somebody out, but do nothing while another one is off. For example,
// `acl.default_policy = "deny"` protects nothing without `acl.enabled`.
import type { AgentConfig } from "./config-types.ts";

/** Returns a warning for each such setting. */
export function idleSettingWarnings({ acl, settings }: AgentConfig): string[] {
  const needAcls = Object.entries({
    "acl.default_policy": acl.defaultPolicy === "deny",
    "acl.down_policy": acl.downPolicy === "deny",
    "acl.enable_key_list_policy": acl.enableKeyListPolicy,
  }).flatMap(([key, isSet]) => (isSet && !acl.enabled ? [key] : []));
  const warnings = needAcls.map(
    (key) => `${key} does not protect the API, because ACLs are off: set acl.enabled = true`,
  );
  if (settings.get("tls.https.verify_outgoing") === true && settings.get("tls.defaults.verify_outgoing") !== true)
    warnings.push("tls.https.verify_outgoing has no effect on calls to other agents: set it in tls.internal_rpc");
  return warnings;
}
