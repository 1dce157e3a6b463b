// The leader adds the servers that have joined the pool to its Raft group. A new server starts as a non-voter, so that
// the quorum does not wait for it while it copies the log. Autopilot promotes it afterwards (autopilot.ts).
import type { ConfigurationChange, GroupServer } from "../../raft/types.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";
import type { ServerOptions } from "../server-options.ts";
import type { QuorumRecovery } from "./quorum-recovery.ts";

const LEFT_OUT = `a server was not added, because a recovery left its node ID out. Remove node_id from its settings and flags, ${JOIN_AS_NEW}`;
const TOO_OLD = "a server's version is too old for this datacenter, so it was not added: upgrade it";

/** What another server has last said of itself. These are fields of its hello (agent/serving/server-hello.ts). */
export interface ServerReport {
  readonly member: { readonly id: string; readonly name: string };
  readonly address: string;
  /** "empty" if it has no log. */
  readonly state: string;
  /** Its cluster ID, or "". */
  readonly cluster: string;
  /** The highest format version that it allows, and that of its build if `max_format_version` holds it lower. */
  readonly levels: { readonly max: number; readonly unheld?: number };
}

/** The dependencies of `NewServers`. */
export interface NewServersOptions extends Pick<ServerOptions, "log"> {
  readonly server: {
    readonly leading: boolean;
    readonly raft: { readonly id: string };
    readonly group: {
      readonly servers: readonly GroupServer[];
      readonly recovery: Pick<QuorumRecovery, "isDropped" | "isUnchecked">;
      change(change: ConfigurationChange): Promise<void>;
    };
  };
  /** The address on which this server accepts calls. */
  readonly address: string;
  /** This group's cluster ID, or "" if it is unknown. */
  clusterId(): string;
  /** The format version that a server must support to join. */
  formatVersion(): number;
}

/** Keeps the group's list of servers in line with those that exist. */
export class NewServers {
  readonly #options: NewServersOptions;
  /** A server that is turned away keeps coming until an operator acts, so each is logged only once. */
  readonly #turnedAway = new Set<string>();

  constructor(options: NewServersOptions) {
    this.#options = options;
  }

  /**
   * Adds each of these servers that may join, and records the addresses that have changed. That includes the leader's
   * own, since followers forward requests to it. Does nothing unless this server leads.
   * @throws OperationalError if a change fails, as when leadership is lost. The next call makes the remaining ones.
   */
  async admit(others: Iterable<ServerReport>): Promise<void> {
    const { server, address: ownAddress, log } = this.#options;
    if (!server.leading) return;
    const { raft, group } = server;
    const listed = new Map(group.servers.map(({ id, address }) => [id, address]));
    if (listed.has(raft.id) && listed.get(raft.id) !== ownAddress)
      await group.change({ kind: "add", id: raft.id, address: ownAddress });
    for (const other of others) {
      const { address } = other;
      const { id } = other.member;
      if (group.recovery.isDropped(id) && other.state === "empty") this.#turnAway(other, LEFT_OUT);
      if (group.recovery.isDropped(id) || group.recovery.isUnchecked(id) || listed.get(id) === address) continue;
      if (!listed.has(id)) {
        if (!this.#mayJoin(other)) continue;
        log("info", "adding server to the group", { id, address });
      }
      // For a server that is listed already, "add" changes only its address.
      await group.change({ kind: "add", id, address });
    }
  }

  #mayJoin(other: ServerReport): boolean {
    const { clusterId, formatVersion } = this.#options;
    const { max, unheld = max } = other.levels;
    if (unheld < formatVersion()) {
      this.#turnAway(other, TOO_OLD);
      return false;
    }
    // Two logs never merge, so a server with a log may join only if that is an older log of this cluster. It has one
    // if it was removed from the group while it was away.
    return other.state === "empty" || (other.cluster !== "" && other.cluster === clusterId());
  }

  #turnAway({ member: { id, name }, address }: ServerReport, why: string): void {
    if (this.#turnedAway.has(id)) return;
    this.#turnedAway.add(id);
    const { formatVersion, log } = this.#options;
    log("warn", why, { name, address, level: formatVersion() });
  }
}
