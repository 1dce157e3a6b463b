// A hub is a datacenter that a client agent joins by URL (`retry_join = ["https://dc.example.workers.dev"]`).
// Instead of gossiping, the agent calls the hub and holds a WebSocket open to it. Not in Consul.
import { quote } from "../util/quote.ts";
import type { AgentConfig } from "./config-types.ts";
import { originFault, originOf } from "./remote-datacenters.ts";

const SCHEME = /^https?:/i;
/**
 * The shortest interval between an agent's full syncs with its hub. They are rare, because only the agent itself
 * changes its catalog entries, and each sync wakes a datacenter that sleeps.
 */
const ANTI_ENTROPY_MS = 900_000;

/** Returns the hub in `retry_join` as `https://host[:port]`, or "" if the list has no URL. */
export function hubUrlOf(addresses: readonly string[]): string {
  const found = addresses.find((address) => SCHEME.test(address));
  return found === undefined ? "" : (originOf(found) ?? found);
}

/** Turns gossip off if the agent has a hub. Otherwise returns `config` unchanged. */
export function withHub(config: AgentConfig): AgentConfig {
  if (config.hubUrl === "") return config;
  return {
    ...config,
    ports: { ...config.ports, serfLan: -1, serfWan: -1 },
    gossipLan: { ...config.gossipLan, port: -1 },
    gossipWan: null,
    encrypt: "",
    // Coordinates are measured by gossip.
    disableCoordinates: true,
    timings: {
      ...config.timings,
      antiEntropyIntervalMs: Math.max(config.timings.antiEntropyIntervalMs, ANTI_ENTROPY_MS),
    },
  };
}

/** Validates the hub against the other settings. */
export function hubRules(config: AgentConfig, faults: string[], warnings: string[]): void {
  const { hubUrl, retryJoin, retryJoinWan, server, encrypt, gatewayToken } = config;
  if (retryJoinWan.addresses.some((address) => SCHEME.test(address)))
    faults.push("retry_join_wan takes no https:// addresses: name such datacenters in remote_datacenters");
  if (hubUrl === "") return;
  const where = `retry_join ${quote(hubUrl)}`;
  const fault = originFault(where, hubUrl);
  if (fault !== null) faults.push(fault);
  if (retryJoin.addresses.length > 1)
    faults.push(`${where} must be the only address: a datacenter is joined by URL or through its pool, not both`);
  if (server) faults.push(`${where} is for clients: a server joins the other servers of its datacenter`);
  if (encrypt !== "") warnings.push(`encrypt has no effect on a client that joins ${hubUrl}: TLS protects its traffic`);
  if (gatewayToken === "" && originOf(hubUrl)?.startsWith("https:"))
    warnings.push(`gateway_token is not set: ${hubUrl} will probably refuse this agent`);
}
