// Decides which of an agent's ports anybody on the network can use. The warning at the start and `doctor` share it.
import type { Exposure } from "../util/describe-exposure.ts";
import { isLoopback } from "../util/ip-address.ts";
import type { AgentConfig } from "./config-types.ts";

const beyondLoopback = (hosts: readonly string[]): string[] => [...new Set(hosts)].filter((host) => !isLoopback(host));

const deniesByDefault = ({ acl }: AgentConfig): boolean => acl.enabled && acl.defaultPolicy === "deny";

/**
 * True for a server that must talk to no agent beyond loopback: its ACLs deny by default, but neither a gossip key nor
 * mutual TLS keeps other agents out. ACLs do not apply between servers, so whoever joined it as one would be sent every
 * value and token. The parameters are those of `exposureOf`.
 */
export function isLoopbackOnly(
  config: AgentConfig,
  hasKey: boolean,
  { tls, trustedNetwork }: AgentConfig = config,
): boolean {
  // With `verify_incoming` alone, an unauthorized caller could still gossip, and the leader would call it.
  const isMutual = tls.internalRpc.verifyIncoming && (tls.internalRpc.verifyOutgoing || tls.verifyGossip);
  const isClosed = isMutual || (hasKey && config.encryptVerifyIncoming);
  return config.server && deniesByDefault(config) && !isClosed && !trustedNetwork;
}

/**
 * Lists the addresses beyond loopback that are unprotected: those of the HTTP API unless ACLs deny by default, and
 * those for other agents unless a gossip key or TLS keeps strangers out.
 * @param hasKey whether the agent has a gossip key. It may come from the data directory instead of `encrypt`.
 * @param reloaded the newest configuration, because a reload changes what TLS verifies
 */
export function exposureOf(config: AgentConfig, hasKey: boolean, reloaded: AgentConfig = config): Exposure {
  const { tls } = reloaded;
  const { addresses, server, gossipLan, gossipWan } = config;
  const api = [...addresses.http, ...addresses.https].flatMap((each) => (each.type === "tcp" ? [each.host] : []));
  const pools = tls.verifyGossip ? [] : [gossipLan, server ? gossipWan : null];
  const agents = [
    ...(server && !tls.internalRpc.verifyIncoming ? [config.bindAddress] : []),
    ...pools.flatMap((pool) => (pool !== null && pool.port > 0 ? [pool.bindAddress] : [])),
  ];
  const isClosed = (hasKey && config.encryptVerifyIncoming) || isLoopbackOnly(config, hasKey, reloaded);
  return {
    API: deniesByDefault(config) ? [] : beyondLoopback(api),
    Agents: isClosed ? [] : beyondLoopback(agents),
  };
}
