// Decides which of an agent's ports anybody on the network can use. The warning at the start and `doctor` share it.
import type { AgentConfig } from "./config-types.ts";

/** The addresses beyond loopback on which an agent listens without protection. */
export interface Exposure {
  /** HTTP and HTTPS, unless ACLs deny by default. */
  readonly API: readonly string[];
  /** The server port and gossip, unless callers need the gossip key or a certificate. */
  readonly Agents: readonly string[];
}

const beyondLoopback = (hosts: readonly string[]): string[] =>
  [...new Set(hosts)].filter((host) => !/^(127\.|::1$|::ffff:127\.)/i.test(host));

/**
 * @param hasKey whether the agent has a gossip key. It may come from the data directory instead of `encrypt`.
 * @param reloaded the newest configuration, because a reload changes what TLS verifies
 */
export function exposureOf(config: AgentConfig, hasKey: boolean, { tls }: AgentConfig = config): Exposure {
  const { acl, addresses, server, gossipLan, gossipWan } = config;
  const api = [...addresses.http, ...addresses.https].flatMap((each) => (each.type === "tcp" ? [each.host] : []));
  const pools = tls.verifyGossip ? [] : [gossipLan, server ? gossipWan : null];
  const agents = [
    ...(server && !tls.internalRpc.verifyIncoming ? [config.bindAddress] : []),
    ...pools.flatMap((pool) => (pool !== null && pool.port > 0 ? [pool.bindAddress] : [])),
  ];
  return {
    API: acl.enabled && acl.defaultPolicy === "deny" ? [] : beyondLoopback(api),
    Agents: hasKey && config.encryptVerifyIncoming ? [] : beyondLoopback(agents),
  };
}

/** Says what is open, and which settings close it in a datacenter that runs already. Null if nothing is open. */
export function describeExposure({ API, Agents }: Exposure): { problem: string; settings: string } | null {
  const open = [
    {
      hosts: API,
      problem: `The API listens on ${API.join(", ")}, and ACLs do not deny by default: whoever reaches it can read and change data.`,
      settings: 'acl { enabled = true, default_policy = "deny" }',
    },
    {
      hosts: Agents,
      problem: `The ports for other agents listen on ${Agents.join(", ")}, and require neither a gossip key nor a certificate: whoever reaches them can act as a server.`,
      settings: "encrypt (with encrypt_verify_incoming left on), or TLS with verify_incoming and verify_gossip",
    },
  ].filter(({ hosts }) => hosts.length > 0);
  if (open.length === 0) return null;
  return {
    problem: open.map(({ problem }) => problem).join(" "),
    settings: open.map(({ settings }) => settings).join(", and "),
  };
}
