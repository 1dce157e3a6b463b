// Which cluster a server is in. From format version 6 the ID is part of Raft's configuration, and the file `cluster-id`
// is only a copy. A log from before that has nothing but the file. src/agent/DESIGN.md has the rules.
import { findServer } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import { NO_LOG } from "../../rpc/wire/raft-cluster.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import { type ClusterIdentity, FENCED_PREFIX } from "../../rpc/servers/which-cluster.ts";
import type { Server } from "../../server/server.ts";
import { uuid } from "../../util/bytes.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { ClusterId } from "../pool/cluster-id.ts";
import { serverAddress } from "../pool/member-address.ts";

/** The dependencies of `ServerCluster`. */
export interface ServerClusterOptions extends Pick<AgentBasics, "config" | "platform"> {
  readonly server: Server;
  readonly file: ClusterId;
}

const lists = (servers: readonly Peer[], id: string): boolean => servers.some((each) => each.id === id);

/** For a group that has no agreed ID. Whichever of its servers chooses one must choose the same. */
export const smallestId = ({ servers }: Configuration): string =>
  servers.flatMap(({ id, witness }) => (witness === true ? [] : [id])).sort()[0] ?? "";

/** One server's cluster ID. */
export class ServerCluster {
  readonly #options: ServerClusterOptions;
  /** The ID of the group whose entries would be the first in this log. */
  #offered = "";

  constructor(options: ServerClusterOptions) {
    this.#options = options;
  }

  /** "" if unknown. */
  get value(): string {
    return this.#inLog ?? this.#options.file.value;
  }

  /** The cluster ID that this server puts in its Raft calls. `NO_LOG` while it has no Raft state. */
  get id(): string {
    return this.#options.server.hasRaftState ? this.value : NO_LOG;
  }

  /** The ID is in Raft's configuration. */
  get isInLog(): boolean {
    return this.#inLog !== undefined;
  }

  get #inLog(): string | undefined {
    const { server } = this.#options;
    return server.isOpen ? server.raft.configuration.cluster : undefined;
  }

  /** What this server says of itself. */
  get own(): ClusterIdentity {
    const { config, server } = this.#options;
    // After a restart, the pool may lack a dead server.
    const nameOf = (id: string): string => server.group.nameOf(id) || (server.state.nodeById(id)?.Node ?? "");
    return {
      id: config.nodeId,
      address: serverAddress(config),
      name: config.nodeName,
      cluster: server.fence === null ? this.value : FENCED_PREFIX + this.value,
      servers: server.hasRaftState ? server.group.servers.map((each) => ({ ...each, name: nameOf(each.id) })) : [],
      isLeading: server.leading,
      hasLeader: server.leader !== null,
      isInLog: this.isInLog,
    };
  }

  /** A new group's first configuration. @param isRecorded all its servers allow format version 6. */
  firstConfiguration({ servers }: Configuration, id: string, isRecorded: boolean): Configuration {
    this.#offered = id;
    return isRecorded ? { servers, cluster: id } : { servers };
  }

  /** Sets the ID of a log that has none. */
  adopt(id: string): void {
    this.#offered = id;
    this.groupChanged();
  }

  /**
   * Clears the stored ID, which belongs to the log. A server that kept the ID without the log could start another
   * cluster under it.
   */
  forget(): void {
    if (this.value !== "") this.#options.file.take("");
  }

  /** Brings the file and the tag up to date with the log. */
  groupChanged(): void {
    const { server, file, platform } = this.#options;
    if (!server.hasRaftState) return;
    // A group of one has nobody to agree with, so it has an ID before it answers a call.
    const isAlone = server.alone && !this.#isJoining;
    const id = this.value || this.#offered || (isAlone ? uuid(platform.random(16)) : "");
    if (id !== file.value) file.take(id);
  }

  /** Its log is empty, or is being copied and has not reached the entry that adds it. */
  get #isJoining(): boolean {
    const { server, config } = this.#options;
    return this.value === "" && findServer(server.raft.configuration, config.nodeId) === undefined;
  }

  /** Whether a call of Raft that names this cluster is taken. */
  admits(named: string): boolean {
    if (named === NO_LOG) return true;
    if (this.#isJoining) this.adopt(named);
    return !this.#options.server.hasRaftState || named === this.value;
  }

  /** A log that has lost its file gets the ID from a server of its group. */
  heard(other: ClusterIdentity): void {
    const { own } = this;
    const isPeer = lists(own.servers, other.id) && lists(other.servers, own.id);
    // The ID goes into the log only once every server has it. So if the other has it there, this log may be from an
    // earlier cluster, and must not take it.
    if (this.value === "" && isPeer && !other.isInLog) this.adopt(other.cluster);
  }

  /** True if that server is known to be in another cluster. */
  isForeign({ cluster, isInLog }: ClusterIdentity): boolean {
    if (cluster === "" || cluster === this.value) return false;
    return this.value !== "" || (isInLog && !this.#isJoining);
  }
}
