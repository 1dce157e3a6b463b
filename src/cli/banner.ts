// The summary that an agent prints when it starts.
import type { AgentConfig, ListenAddress } from "../config/agent-config.ts";
import { tlsSettingInUse } from "../config/tls-config.ts";
import { joinHostPort } from "../util/ip-address.ts";
import { BUILD, CONSUL_VERSION, formatVersionsText } from "../version.ts";

/** Formats the summary in Consul's layout. */
export function banner(config: AgentConfig, runtime: string): string {
  const wanPort = config.server ? config.gossipWan?.port : undefined;
  const rows: [string, string][] = [
    ["Version", `'${BUILD}' (level ${formatVersionsText()}, Consul ${CONSUL_VERSION}, ${runtime})`],
    ["Node ID", `'${config.nodeId}'`],
    ["Node name", `'${config.nodeName}'`],
    ["Datacenter", `'${config.datacenter}' (Segment: '<all>')`],
    ["Server", `${config.server} (Bootstrap: ${config.bootstrap})`],
    ["Client Addr", `[${config.clientAddresses.join(" ")}]${portList(clientPorts(config))}`],
    ...ownAddressRows(config),
    ["Cluster Addr", `${config.advertiseAddress}${portList({ LAN: config.gossipLan.port, WAN: wanPort })}`],
    ["Gossip Encryption", String(config.encrypt !== "")],
    ["Auto-Encrypt-TLS", String(config.settings.get("auto_encrypt.tls") === true)],
    ...(tlsSettingInUse(config) === null ? [] : tlsRows(config)),
    ["ACL Enabled", String(config.acl.enabled)],
    ["ACL Default Policy", config.acl.defaultPolicy],
    ...pageRows(config),
  ];
  const width = Math.max(...rows.map(([name]) => name.length)) + 6;
  return `${rows.map(([name, value]) => `${name.padStart(width)}: ${value}`).join("\n")}\n\n==> Log data will now stream in as it occurs:\n`;
}

const tcp = (addresses: readonly ListenAddress[]): { host: string; port: number } | undefined =>
  addresses.find((at) => at.type === "tcp");

const clientListeners = ({
  addresses: { http, https, dns, dnsTls },
}: AgentConfig): [string, readonly ListenAddress[]][] => [
  ["HTTP", http],
  ["HTTPS", https],
  ["DNS", dns],
  ["DNS over TLS", dnsTls],
];

const clientPorts = (config: AgentConfig): Record<string, number | undefined> =>
  Object.fromEntries(clientListeners(config).map(([name, addresses]) => [name, tcp(addresses)?.port]));

/** A row for each listener that `addresses` has moved, so that a public port does not seem to be on loopback. */
function ownAddressRows(config: AgentConfig): [string, string][] {
  return clientListeners(config).flatMap(([name, addresses]): [string, string][] => {
    const hosts = addresses.flatMap((at) => (at.type === "tcp" ? [at.host] : []));
    return hosts.every((host) => config.clientAddresses.includes(host))
      ? []
      : [[`${name} Addr`, `[${hosts.join(" ")}]`]];
  });
}

/** Leaves out the ports on which nothing listens. */
function portList(ports: Record<string, number | undefined>): string {
  const open = Object.entries(ports).filter(([, port = -1]) => port > 0);
  return open.length === 0 ? "" : ` (${open.map(([name, port]) => `${name}: ${port}`).join(", ")})`;
}

function pageRows({ uiConfig, addresses }: AgentConfig): [string, string][] {
  const plain = tcp(addresses.http);
  const at = plain ?? tcp(addresses.https);
  if (at === undefined || !(uiConfig.enabled || uiConfig.dir !== "")) return [];
  // A browser cannot open a wildcard address.
  const host = at.host === "0.0.0.0" ? "127.0.0.1" : at.host === "::" ? "::1" : at.host;
  const url = `${plain ? "http" : "https"}://${joinHostPort(host, at.port)}${uiConfig.contentPath}`;
  return [["Web UI", url]];
}

function tlsRows({ tls: { https, internalRpc: rpc, verifyGossip } }: AgentConfig): [string, string][] {
  const outgoing = `Verify Outgoing: ${rpc.verifyOutgoing} (Verify Hostname: ${rpc.verifyServerHostname})`;
  return [
    ["HTTPS TLS", `Verify Incoming: ${https.verifyIncoming}, Min Version: ${https.minVersion}`],
    [
      "Internal RPC TLS",
      `Verify Incoming: ${rpc.verifyIncoming}, ${outgoing}, Verify Gossip: ${verifyGossip}, Min Version: ${rpc.minVersion}`,
    ],
  ];
}
