// The part of a server's configuration that intentions depend on. It is public, like the default ACL policy, which
// every HTTP reply names in a header.
import type { AgentAction } from "../../../agent/actions/action.ts";
import { noToken } from "../../../endpoint/endpoint.ts";

/** The mesh settings of a datacenter. */
export interface MeshSettings {
  /** The `connect.enabled` setting. */
  readonly isEnabled: boolean;
  /** Whether a connection is allowed if no intention matches. */
  readonly defaultAllow: boolean;
}

/** Reads a server's mesh settings. */
export const meshSettings: AgentAction<null, MeshSettings> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "mesh.settings",
  needs: noToken,
  run: ({ config: { connect, acl, defaultIntentionPolicy } }) => ({
    isEnabled: connect.enabled,
    defaultAllow: (defaultIntentionPolicy || (acl.enabled ? acl.defaultPolicy : "allow")) === "allow",
  }),
};
