// Decides which of an agent's ports anybody on the network can use. The warning at the start and `doctor` share it.
import type { Exposure } from "../util/describe-exposure.ts";
import type { AgentConfig } from "./config-types.ts";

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
