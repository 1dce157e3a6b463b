// The part of a server's configuration that intentions depend on. It is public, like the default ACL policy, which
// every HTTP reply names in a header.
import type { AgentAction } from "../../../agent/actions/action.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import { noToken } from "../../../endpoint/endpoint.ts";

/** The mesh settings of a datacenter. */
export interface MeshSettings {
  /** The `connect.enabled` setting. */
  readonly isEnabled: boolean;
  /** Whether a connection is allowed if no intention matches. */
  readonly defaultAllow: boolean;
  /** True if `default_intention_policy` says so. */
  readonly isExplicit: boolean;
  readonly federation: FederatedDatacenter;
}

/** A datacenter among the others. */
export interface FederatedDatacenter {
  readonly datacenter: string;
  readonly primaryDatacenter: string;
  /** All that it knows, with itself, in lower case and sorted. */
  readonly datacenters: readonly string[];
}

/** A server's datacenter. */
export function federationOf(agent: Agent): FederatedDatacenter {
  const { datacenter } = agent;
  const primaryDatacenter = agent.server.federation.primary.Datacenter || datacenter;
  // After a restart, it takes a moment to find the others again. A member of the WAN pool is named "node.datacenter".
  const awaited = (agent.wan?.pool?.remembered ?? []).map(({ name }) => name.slice(name.lastIndexOf(".") + 1));
  const all = [primaryDatacenter, ...agent.datacenters(), ...awaited].map((name) => name.toLowerCase());
  return { datacenter, primaryDatacenter, datacenters: [...new Set(all)].sort() };
}

/** Reads a server's mesh settings. */
export const meshSettings: AgentAction<null, MeshSettings> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "mesh.settings",
  gateway: { route: null, values: null },
  needs: noToken,
  run(agent) {
    const { connect, acl, defaultIntentionPolicy } = agent.config;
    return {
      isEnabled: connect.enabled,
      defaultAllow: (defaultIntentionPolicy || (acl.enabled ? acl.defaultPolicy : "allow")) === "allow",
      isExplicit: defaultIntentionPolicy !== "",
      federation: federationOf(agent),
    };
  },
};

/**
 * Whether this agent's sidecars allow a connection that no intention matches. Consul's go by their own agent's
 * settings, even with ACLs off. Ours also obey the servers, whose `default_intention_policy` overrides any ACL default.
 */
export function sidecarsAllow({ acl, defaultIntentionPolicy }: AgentConfig, servers: MeshSettings): boolean {
  return (
    servers.defaultAllow && (defaultIntentionPolicy || (servers.isExplicit ? "allow" : acl.defaultPolicy)) === "allow"
  );
}
