// The rows of the agent's identity, ports and addresses.
import type { UserMap } from "../../types/records.ts";
import { isUuid } from "../../util/bytes.ts";
import { quote } from "../../util/quote.ts";
import type { AgentAddresses } from "../agent-addresses.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import { block, bool, computed, port, protects, reload, shown, string, stringMap } from "./row.ts";

/** Identity and addresses. */
export class NodeRows {
  // ---- Identity and addresses
  /** The datacenter of this agent. */
  datacenter: SettingRow<string> = string("datacenter", {
    default: "dc1",
    shown,
    map: (_, context) => datacenterOf(context),
  });
  /** The datacenter that takes [global writes](../operating/replication.md). Default: this one. */
  primaryDatacenter: SettingRow<string> = string("primary_datacenter", {
    shown,
    map: (name, context) => name.toLowerCase() || datacenterOf(context),
  });
  /** The node's unique name. Default: the host name. */
  nodeName: SettingRow<string> = string("node_name", { shown, map: (name, { hostname }) => (name || hostname).trim() });
  /** Metadata for the node in the catalog. */
  nodeMeta: SettingRow<UserMap> = stringMap("node_meta", { reload, shown });
  /** Where the agent stores its data. Required without `-dev`. */
  dataDir: SettingRow<string> = string("data_dir", { shown });
  /** A file to write the process ID to. */
  pidFile: SettingRow<string> = string("pid_file", { shown });
  ports: RowGroup<PortRows> = block(new PortRows());
  /** The listening address for other agents. */
  bindAddress: SettingRow<string> = string("bind_addr", {
    protects,
    default: "0.0.0.0",
    dev: "127.0.0.1",
    shown: "BindAddr",
    map: resolved("bindAddress"),
  });
  /** The listening addresses for HTTP, DNS and gRPC, separated by spaces. */
  clientAddresses: SettingRow<string[]> = string("client_addr", {
    protects,
    default: "127.0.0.1",
    shown: "ClientAddrs",
    map: resolved("clientAddresses"),
  });
  /** The address that other agents use. Default: the bind address, or the machine's private address. */
  advertiseAddress: SettingRow<string> = string("advertise_addr", {
    shown: "AdvertiseAddrLAN",
    map: resolved("advertiseAddress"),
  });
  /** The address that other datacenters use. Default: `advertise_addr`. */
  advertiseAddressWan: SettingRow<string> = string("advertise_addr_wan", {
    shown: "AdvertiseAddrWAN",
    map: resolved("advertiseAddressWan"),
  });
  // The field also has the node's lan and wan addresses, and their variants such as lan_ipv4.
  /** More addresses for the node in the catalog. */
  taggedAddresses: SettingRow<UserMap> = stringMap("tagged_addresses", {
    shown,
    form: "plain",
    map: resolved("taggedAddresses"),
  });
  /** Listen addresses for clients. A list is empty if its port is disabled. */
  addresses: SettingRow<AgentAddresses["addresses"]> = computed(listenAddresses, [
    /** Overrides `bind_addr` for this gossip pool. */
    string("serf_{lan,wan}", { protects }),
    /** Sets the matching tagged address of the node, such as `lan_ipv4` or `wan_ipv6`. */
    string("advertise_addr_{ipv4,ipv6,wan_ipv4,wan_ipv6}"),
    /** Overrides `client_addr` for this listener. */
    string("addresses.{dns,dns_tls}", { protects }),
    /** Overrides `client_addr` for this listener. `unix://<path>` is a Unix socket. */
    string("addresses.{http,https,grpc,grpc_tls}", { protects }),
  ]);
  /** Returns `wan` addresses in answers about other datacenters. */
  translateWanAddrs: SettingRow<boolean> = bool("translate_wan_addrs", { default: false, shown: "TranslateWANAddrs" });
  unixSockets: RowGroup<UnixSocketRows> = block(new UnixSocketRows(), "UnixSocket");
  /** The node's UUID. By default it is generated and saved in the data directory. */
  nodeId: SettingRow<string> = string("node_id", { shown: "NodeID", map: nodeId });
  /** If false, a new node ID is derived from the machine's ID, on Linux. */
  disableHostNodeId: SettingRow<boolean> = bool("disable_host_node_id", { default: true, shown: "DisableHostNodeID" });
  locality: SettingRow<{ region: string; zone: string } | null> = computed(locality, [
    /** The locality of this agent's services, unless they set their own. */
    string("locality.{region,zone}"),
  ]);
  /** Reloads when a configuration or certificate file changes. */
  autoReloadConfig: SettingRow<boolean> = bool("auto_reload_config", { default: false, shown });
}

class PortRows {
  /** The port for [xDS](../operating/xds.md) with TLS. Default: 8503 on a server that has a certificate. */
  grpcTls: SettingRow<number> = port("ports.grpc_tls", {
    protects,
    unset: (reader) => (reader.bool("server") ? 8503 : -1),
  });
  /** The port of this listener. -1 disables it. */
  dns: SettingRow<number> = port("ports.dns", { protects, default: 8600, shown: "DNSPort" });
  /** The port of this listener. -1 disables it. */
  http: SettingRow<number> = port("ports.http", { protects, default: 8500, shown: "HTTPPort" });
  /** The port of this listener. -1 disables it. */
  https: SettingRow<number> = port("ports.https", { protects, default: -1, shown: "HTTPSPort" });
  /** The port for [xDS](../operating/xds.md) without TLS. -1 disables it. */
  grpc: SettingRow<number> = port("ports.grpc", { protects, default: -1, dev: 8502 });
  /** The port for DNS over TLS. -1 disables it. */
  dnsTls: SettingRow<number> = port("ports.dns_tls", { protects, default: -1 });
  /** The port for Raft and forwarded requests. */
  server: SettingRow<number> = port("ports.server", { default: 8300, shown: "ServerPort" });
  /** The LAN gossip port. With -1, a client agent polls a server instead. */
  serfLan: SettingRow<number> = port("ports.serf_lan", { default: 8301, shown: "SerfPortLAN" });
  /** The WAN gossip port. -1 disables the WAN pool. */
  serfWan: SettingRow<number> = port("ports.serf_wan", { default: 8302, shown: "SerfPortWAN" });
  // ---- Other datacenters
  /** The port of this server's gateway. -1 disables it. */
  gateway: SettingRow<number> = port("ports.gateway", { protects, default: -1 });
  // ---- Identity and addresses
  /** The range of ports assigned to sidecar definitions. */
  sidecarMin: SettingRow<number> = port("ports.sidecar_min_port", { default: 21_000, shown: "ConnectSidecarMinPort" });
  /** The range of ports assigned to sidecar definitions. */
  sidecarMax: SettingRow<number> = port("ports.sidecar_max_port", { default: 21_255, shown: "ConnectSidecarMaxPort" });
  /** The range of ports for [checks through a sidecar](../sidecars.md#health-checks-through-the-sidecar). */
  exposeMin: SettingRow<number> = port("ports.expose_min_port", { default: 21_500, shown: "ExposeMinPort" });
  /** The range of ports for [checks through a sidecar](../sidecars.md#health-checks-through-the-sidecar). */
  exposeMax: SettingRow<number> = port("ports.expose_max_port", { default: 21_755, shown: "ExposeMaxPort" });
}

class UnixSocketRows {
  /** The owner of the agent's Unix sockets, as a name or an ID. */
  user: SettingRow<string> = string("unix_sockets.user", { protects, shown });
  /** The owner of the agent's Unix sockets, as a name or an ID. */
  group: SettingRow<string> = string("unix_sockets.group", { protects, shown });
  /** Their permission bits, in octal. */
  mode: SettingRow<string> = string("unix_sockets.mode", { protects, shown });
}

/** The name of this agent's datacenter. */
export const datacenterOf = ({ reader }: RowContext): string => reader.string("datacenter").toLowerCase();

/** A `map` that takes the field from the resolved addresses, which depend on each other. */
export function resolved<Name extends keyof AgentAddresses>(
  name: Name,
): (given: unknown, context: RowContext) => AgentAddresses[Name] {
  return (_, context) => context.addresses()[name];
}

const listenAddresses = (context: RowContext) => context.addresses().addresses;

function nodeId(given: string, { reader }: RowContext): string {
  const id = given.toLowerCase();
  if (id !== "" && !isUuid(id)) reader.errors.push(`node_id ${quote(given)} is not a valid UUID`);
  return id;
}

function locality({ reader }: RowContext): { region: string; zone: string } | null {
  const region = reader.string("locality.region");
  const zone = reader.string("locality.zone");
  if (region === "" && zone !== "") reader.errors.push("locality is invalid: zone cannot be set without region");
  return region === "" ? null : { region, zone };
}
