// The summary that an agent prints when it starts.
import type { AgentConfig } from "../../src/config/agent-config.ts";
import { tlsSettingInUse } from "../../src/config/tls-config.ts";
import { CONSUL_VERSION, levelsText, VERSION } from "../../src/version.ts";

/** Formats the summary in Consul's layout. */
export function banner(config: AgentConfig, runtime: string): string {
  const { ports } = config;
  const rows: [string, string][] = [
    ["Version", `'${VERSION}' (level ${levelsText()}, Consul ${CONSUL_VERSION}, ${runtime})`],
    ["Node ID", `'${config.nodeId}'`],
    ["Node name", `'${config.nodeName}'`],
    ["Datacenter", `'${config.datacenter}' (Segment: '<all>')`],
    ["Server", `${config.server} (Bootstrap: ${config.bootstrap})`],
    [
      "Client Addr",
      `[${config.clientAddresses.join(" ")}] (HTTP: ${ports.http}, HTTPS: ${ports.https}, gRPC: ${ports.grpc}, DNS: ${ports.dns})`,
    ],
    ["Cluster Addr", `${config.advertiseAddress} (LAN: ${ports.serfLan}, WAN: ${ports.serfWan})`],
    ["Gossip Encryption", String(config.encrypt !== "")],
    ["Auto-Encrypt-TLS", String(config.settings.get("auto_encrypt.tls") === true)],
    ...(tlsSettingInUse(config) === null ? [] : tlsRows(config)),
    ["ACL Enabled", String(config.acl.enabled)],
    ["ACL Default Policy", config.acl.defaultPolicy],
  ];
  const width = Math.max(...rows.map(([name]) => name.length)) + 6;
  return `${rows.map(([name, value]) => `${name.padStart(width)}: ${value}`).join("\n")}\n\n==> Log data will now stream in as it occurs:\n`;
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
