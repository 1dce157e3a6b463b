// Writes init.hcl: the settings of a machine that hold no secret.
import type { AgentConfig } from "../../../config/config-types.ts";

type Value = string | number | boolean | readonly string[];
interface Block {
  readonly [key: string]: Value | Block | undefined;
}

/** The HTTPS port, unless a flag sets another. */
const HTTPS_PORT = 8501;

/** What the file says about a machine. */
export interface MachineSettings {
  /** The configuration that the flags and the machine's defaults give. */
  readonly config: AgentConfig;
  /** The ports that flags have set, by their keys in `ports`. */
  readonly ports: Readonly<Record<string, number>>;
  /** Leaves the addresses to each start, because a container gets new ones. */
  readonly followsAddress?: boolean;
  /** A template that finds the address again at each start. Absent if the address was given. */
  readonly advertise?: string | undefined;
  readonly isReadReplica?: boolean;
  /** Turns on `connect.enabled`, which routes need. */
  readonly hasMesh?: boolean;
  readonly caFile: string;
  readonly isServer: boolean;
  readonly datacenter: string;
  readonly primaryDatacenter: string;
  readonly domain: string;
  readonly join: readonly string[];
  readonly joinWan: readonly string[];
}

/** The text of the file. */
export function agentFile(machine: MachineSettings): string {
  const { config, isServer, datacenter, primaryDatacenter, domain, join, joinWan } = machine;
  const settings: Block = {
    datacenter,
    primary_datacenter: primaryDatacenter,
    domain: domain === config.domain ? undefined : domain,
    node_name: config.nodeName,
    server: isServer,
    read_replica: machine.isReadReplica === true ? true : undefined,
    data_dir: config.dataDir,
    ...(machine.followsAddress !== true && {
      bind_addr: config.bindAddress,
      advertise_addr: machine.advertise ?? config.advertiseAddress,
    }),
    retry_join: join.length === 0 ? undefined : join,
    retry_join_wan: joinWan.length === 0 ? undefined : joinWan,
    addresses: machine.followsAddress === true ? undefined : { https: config.bindAddress },
    ports: { https: HTTPS_PORT, ...machine.ports },
    acl: {
      enabled: true,
      default_policy: "deny",
      enable_token_replication: isServer && datacenter !== primaryDatacenter ? true : undefined,
    },
    tls: {
      managed: true,
      defaults: { ca_file: machine.caFile },
      grpc: (machine.ports["grpc_tls"] ?? 0) > 0 ? { use_auto_cert: true } : undefined,
      internal_rpc: { verify_incoming: true, verify_outgoing: true, verify_server_hostname: true, verify_gossip: true },
    },
    connect: machine.hasMesh === true ? { enabled: true } : undefined,
    journal: isServer ? { old_values: "write" } : undefined,
  };
  const head = '# Written by "proconsul init". It holds no secret: those are in the data directory.\n';
  return `${head}# Put your own settings in another file of this folder.\n\n${linesOf(settings).join("\n")}\n`;
}

function linesOf(block: Block): string[] {
  return Object.entries(block).flatMap(([key, value]) => {
    if (value === undefined) return [];
    if (typeof value !== "object" || Array.isArray(value)) return [`${key} = ${JSON.stringify(value)}`];
    return [`${key} {`, ...linesOf(value as Block).map((line) => `  ${line}`), "}"];
  });
}
