// The policies and the token that every datacenter with ACLs has, with Consul's IDs.

/** IDs that start with this are reserved for built-in records. */
export const RESERVED_ID_PREFIX = "00000000-0000-0000-0000-0000000000";
/** The ID of the policy `global-management`. */
export const GLOBAL_MANAGEMENT_ID = "00000000-0000-0000-0000-000000000001";
/** The ID of the policy `builtin/global-read-only`. */
export const GLOBAL_READ_ONLY_ID = "00000000-0000-0000-0000-000000000002";
/** The accessor of the token that stands in when a request has none. */
export const ANONYMOUS_ACCESSOR_ID = "00000000-0000-0000-0000-000000000002";
/** The secret of the anonymous token. */
export const ANONYMOUS_SECRET_ID = "anonymous";

/** The accessor that stands for an agent's `agent_recovery` token. */
export const agentRecoveryAccessor = (nodeName: string): string => `agent-recovery:${nodeName}`;

/** What a token without acl:write sees in place of a secret. */
export const HIDDEN_SECRET = "<hidden>";
