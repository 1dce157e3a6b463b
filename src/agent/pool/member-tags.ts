// Consul's member tags (`role`, `dc`, `id` and so on). Builds this agent's tags from the configuration, and converts
// members into the forms that the catalog, the API and other servers use.
import type { AgentMember } from "../../client/types.ts";
import type { AgentConfig } from "../../config/agent-config.ts";
import type { MemberStatus, MemberView, Tags, ProtocolVersions } from "../../gossip/types.ts";
import type { PoolMember } from "../../server/leader/member-to-catalog.ts";
import type { UserMap } from "../../types/records.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import { toUserMap } from "../../util/user-map.ts";
import { BUILD, CONSUL_VERSION, formatVersionsText } from "../../version.ts";
import { splitHostPort } from "./member-address.ts";

/** A server's parsed tags. */
export interface ServerTags {
  readonly id: string;
  readonly datacenter: string;
  /** The `host:port` on which it accepts calls from other agents. */
  readonly address: string;
  /** Its WAN gossip port; 0 if it is not in the WAN pool. */
  readonly wanJoinPort: number;
}

/** The Serf protocol versions that this agent advertises. */
export const MEMBER_VERSIONS: ProtocolVersions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 4,
};

/** The tag in which an agent sets how long it stays in the pool after failing. */
export const RECONNECT_TIMEOUT_TAG = "rc_tm";

/** The tag in which a `-dev` server says where it keeps its log. */
export const DEV_TAG = "dev";

/** The tag of a `-dev` server that has started its cluster itself, in this run. */
export const DEV_BOOTSTRAPPED_TAG = "dev_founder";

/** The tags of a server that wants no vote. */
export const READ_REPLICA_TAGS: Tags = { nonvoter: "1", read_replica: "1" };

/** The tag that carries the node address of a spoke. */
const ADDRESS_TAG = "addr";

const SERVER_ROLE = "consul";
const CLIENT_ROLE = "node";
const STATUS_NUMBERS: Record<MemberStatus, number> = { alive: 1, leaving: 2, left: 3, failed: 4 };

/** The tags of this agent, in either pool. */
export function memberTags(config: AgentConfig, more: Iterable<[string, string]> = []): UserMap {
  const { ports } = config;
  const tags: [string, string][] = [
    ["role", config.server ? SERVER_ROLE : CLIENT_ROLE],
    ["dc", config.datacenter],
    ["segment", ""],
    ["id", config.nodeId],
    ["vsn", "2"],
    ["vsn_min", "2"],
    ["vsn_max", "3"],
    ["build", `${CONSUL_VERSION}:proconsul-${BUILD}`],
    ["levels", formatVersionsText()],
    ...more,
  ];
  if (config.server) {
    tags.push(
      ["port", String(ports.server)],
      ["wan_join_port", String(ports.serfWan)],
      ["raft_vsn", String(config.raft.protocol)],
      ["acls", config.acl.enabled ? "1" : "0"],
      ["ft_fs", "1"],
      ["ft_si", "1"],
    );
    if (config.bootstrap || config.dev) tags.push(["bootstrap", "1"]);
    if (config.readReplica) tags.push(...Object.entries(READ_REPLICA_TAGS));
    if (config.bootstrapExpect > 0) tags.push(["expect", String(config.bootstrapExpect)]);
  }
  // A spoke has no gossip address, but the catalog still needs one for its node.
  if (config.ports.serfLan <= 0) tags.push([ADDRESS_TAG, config.advertiseAddress]);
  if (!config.server && config.advertiseReconnectTimeoutMs > 0) {
    tags.push([RECONNECT_TIMEOUT_TAG, formatDuration(config.advertiseReconnectTimeoutMs * nsPerMs)]);
  }
  return toUserMap(tags);
}

/** Reports whether the tags are those of a server. */
export function isServer(tags: Tags): boolean {
  return tags.role === SERVER_ROLE;
}

/** Reports whether a server's tags are those of a read replica. */
export const isReadReplica = (tags: Tags): boolean => tags.read_replica === "1" || tags.nonvoter === "1";

/** Caches parsed tags, which every request needs. A member keeps the same tags object until its tags change. */
const read = new WeakMap<Tags, { readonly address: string; readonly server: ServerTags | null }>();

/** Parses a server's tags. Returns null for a client agent, or for a server without a port. */
export function serverTags(member: Pick<MemberView, "tags" | "address">): ServerTags | null {
  const { tags, address } = member;
  // Client agents stay out of the cache, or every agent would have an entry for each of them.
  if (!isServer(tags)) return null;
  let known = read.get(tags);
  if (known?.address !== address) read.set(tags, (known = { address, server: readServer(member) }));
  return known.server;
}

function readServer({ tags, address }: Pick<MemberView, "tags" | "address">): ServerTags | null {
  const port = portOf(tags.port);
  if (port === 0) return null;
  return {
    id: tags.id ?? "",
    datacenter: tags.dc ?? "",
    address: joinHostPort(splitHostPort(address).host, port),
    wanJoinPort: portOf(tags.wan_join_port),
  };
}

/** Converts a member to its catalog form. */
export function catalogMember({ name, address, tags, status, versions }: MemberView): PoolMember {
  const server = serverTags({ tags, address });
  return {
    name,
    id: tags.id ?? "",
    address: hostOf({ tags, address }),
    datacenter: tags.dc ?? "",
    status,
    server: server === null ? null : { port: portOf(tags.port), meta: serverMeta(tags, versions) },
  };
}

const hostOf = ({ tags, address }: Pick<MemberView, "tags" | "address">): string =>
  address === "" ? (tags[ADDRESS_TAG] ?? "") : splitHostPort(address).host;

/** Builds the metadata of a server's `consul` service. */
function serverMeta(tags: Tags, versions: ProtocolVersions): UserMap {
  const meta: [string, string][] = [
    ["non_voter", String(isReadReplica(tags))],
    ["raft_version", tags.raft_vsn ?? "0"],
    ["read_replica", String(isReadReplica(tags))],
    ["serf_protocol_current", String(versions.protocolCurrent)],
    ["serf_protocol_min", String(versions.protocolMin)],
    ["serf_protocol_max", String(versions.protocolMax)],
    ["version", versionOf(tags)],
  ];
  return toUserMap(meta);
}

/** Converts a member to its API form. */
export function shownMember({ name, address, tags, status, versions }: MemberView): AgentMember {
  const { port } = splitHostPort(address);
  return {
    Name: name,
    Addr: hostOf({ tags, address }),
    Port: port,
    Tags: toUserMap(Object.entries(tags)),
    Status: STATUS_NUMBERS[status],
    ProtocolMin: versions.protocolMin,
    ProtocolMax: versions.protocolMax,
    ProtocolCur: versions.protocolCurrent,
    DelegateMin: versions.delegateMin,
    DelegateMax: versions.delegateMax,
    DelegateCur: versions.delegateCurrent,
  };
}

/** Returns the Consul version without the build suffix. */
function versionOf(tags: Tags): string {
  return (tags.build ?? "").split(":")[0] as string;
}

/** Parses a tag as a port or other small number. Returns 0 if it is missing or invalid. */
function portOf(tag: string | undefined): number {
  return tag !== undefined && /^\d{1,5}$/.test(tag) && Number(tag) < 65_536 ? Number(tag) : 0;
}
