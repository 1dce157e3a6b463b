// The list of replicated tables. Each export name is a table name. It appears in snapshots, in stored rows and in the
// state hash, so it must never change after a release. See "How to add a table" in DESIGN.md.

export { nodes } from "./nodes.ts";
export { services } from "./services.ts";
export { checks } from "./checks.ts";
export { sessions } from "./sessions.ts";
export { queries } from "./queries.ts";
export { config } from "./config.ts";
export { coordinates } from "./coordinates.ts";
export { autopilot } from "./autopilot.ts";
export { federation } from "./federation.ts";
export { links } from "./links.ts";
export { stamps } from "./stamps.ts";
export { kv } from "./kv.ts";
export { aclTokens } from "./acl-tokens.ts";
export { aclPolicies } from "./acl-policies.ts";
export { aclRoles } from "./acl-roles.ts";
export { aclAuthMethods } from "./acl-auth-methods.ts";
export { aclBindingRules } from "./acl-binding-rules.ts";
export { aclBootstrap } from "./acl-bootstrap.ts";
export { ca } from "./ca.ts";
export { virtualIpRange } from "./virtual-ip-range.ts";
export { virtualIps } from "./virtual-ips.ts";
export { migration } from "./migration.ts";
export { timeline } from "./timeline.ts";
export { invitations } from "./invitations.ts";
export { alerts } from "./alerts.ts";
export { alertMessages } from "./alert-messages.ts";
export { tokenPurposes } from "./token-purposes.ts";
export { datacenterFacts } from "./datacenter-facts.ts";
export { retirements } from "./retirements.ts";
export { idempotencyKeys } from "./idempotency-keys.ts";
export { idempotencyFloor } from "./idempotency-floor.ts";
export { lockDelays } from "./lock-delays.ts";
export { initialTokens } from "./initial-tokens.ts";
export { ownEntries } from "./own-entries.ts";
export { forgottenStarts } from "./forgotten-starts.ts";
