// The interface that the leader provides to operator endpoints: the Raft configuration, server health, membership
// changes and leadership transfer.
import type { ConfigurationChange, GroupServer } from "../raft/types.ts";
import type { UserMap } from "../types/records.ts";

/** A server's status at the last health check. */
export interface ServerHealth {
  readonly id: string;
  /** The node name. "witness" for a witness, and "" if no member has this ID. */
  readonly name: string;
  readonly address: string;
  /** The status in the LAN pool, or "none" if no member has this ID. */
  readonly memberStatus: "alive" | "leaving" | "left" | "failed" | "none";
  readonly version: string;
  readonly meta: UserMap;
  readonly voter: boolean;
  /** A witness votes and has the log, but has no store and is not a pool member. */
  readonly witness: boolean;
  /** It runs with `read_replica`. It may still be a voter, until autopilot can demote it. */
  readonly readReplica?: boolean;
  readonly leader: boolean;
  /** Milliseconds since the leader last heard from it, or Infinity if it never has. */
  readonly lastContactMs: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly healthy: boolean;
  /** Its state was found to differ from the group's. */
  readonly diverged: boolean;
  /** What is wrong with its log, if no other field shows that. */
  readonly fault?: string;
  /** When `healthy` last changed, in epoch milliseconds. */
  readonly stableSinceMs: number;
  /** How long `healthy` had been unchanged at the last check, on the monotonic clock. */
  readonly stableMs: number;
}

export interface GroupHealth {
  readonly servers: readonly ServerHealth[];
  /** True if there is at least one server and all are healthy. */
  readonly healthy: boolean;
  /** How many healthy voters can fail without losing quorum. */
  readonly failureTolerance: number;
}

export interface ServerGroup {
  /** The servers in the current configuration. */
  readonly servers: readonly GroupServer[];
  /** The cluster's ID, once the configuration has it. */
  readonly cluster?: string | undefined;
  /** The leader's id, null when none is known. */
  readonly leader: string | null;
  readonly health: GroupHealth;
  /** The name of a server's node, "" when no member has its id. */
  nameOf(id: string): string;
  /** Resolves once the change is committed. @throws OperationalError if it is refused or the outcome is unknown. */
  change(change: ConfigurationChange): Promise<void>;
  /** Removes a server for an operator. Unlike `change`, it waits for a change in progress instead of failing. */
  remove(id: string): Promise<void>;
  /** Transfers leadership to a server, or to the best candidate if null. @throws OperationalError on failure. */
  transfer(to: string | null): Promise<void>;
}
