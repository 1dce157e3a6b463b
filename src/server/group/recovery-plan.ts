// A pure function that plans a quorum recovery from the survivors' status. The server with the newest log by Raft's
// election rule (last term, then length) becomes leader, because it has every committed entry that any survivor has.
import type { GroupServer } from "../../raft/types.ts";

/** The status that a server reports. */
export interface RecoveryStatus {
  id: string;
  name: string;
  address: string;
  role: string;
  /** The leader that it knows of. */
  leader: string | null;
  term: number;
  lastIndex: number;
  lastTerm: number;
  /** The highest index that it knows to be committed, even if it does not hold it. */
  knownCommit: number;
  servers: readonly GroupServer[];
  /** Its pending peers.json, parsed, or null if it has none. */
  peers: readonly GroupServer[] | null;
}

/** A server from the configuration, with its status if it replied. */
export interface PlannedServer extends GroupServer {
  readonly status: RecoveryStatus | null;
}

/** What a recovery would do, and what could be lost. */
export interface RecoveryPlan {
  /** The servers in the newest configuration. */
  readonly servers: readonly PlannedServer[];
  readonly quorum: number;
  /** Voters that answer and hold a log. */
  readonly alive: number;
  /** The new leader, or null if no server has a log. */
  readonly lead: RecoveryStatus | null;
  readonly followers: readonly PlannedServer[];
  readonly dropped: readonly PlannedServer[];
  /** Entries at the end of the leader's log that may never have been acknowledged; they are kept. */
  readonly uncommitted: number;
  /** Entries known to be committed that no survivor holds. */
  readonly lost: number;
  /** True if the missing servers form a quorum and could have committed writes on their own. */
  readonly mayLose: boolean;
  /** Why recovery is refused, or "" if it is allowed. */
  readonly refusal: string;
}

/** The better candidate to lead. */
function newer(a: RecoveryStatus, b: RecoveryStatus): RecoveryStatus {
  if (a.lastTerm !== b.lastTerm) return a.lastTerm > b.lastTerm ? a : b;
  if (a.lastIndex !== b.lastIndex) return a.lastIndex > b.lastIndex ? a : b;
  return a.id < b.id ? a : b;
}

/** The server with the newest log, or null if all logs are empty. */
export function newestOf(statuses: readonly RecoveryStatus[]): RecoveryStatus | null {
  const holding = statuses.filter(({ lastIndex }) => lastIndex > 0);
  return holding.length === 0 ? null : holding.reduce(newer);
}

/** A non-voter, such as a read replica, leads only if no voter's log is as new as its own. */
function leadOf(statuses: readonly RecoveryStatus[]): RecoveryStatus | null {
  const newest = newestOf(statuses);
  if (newest === null) return null;
  const voter = newestOf(statuses.filter(({ id }) => newest.servers.some((each) => each.id === id && each.voter)));
  return voter?.lastTerm === newest.lastTerm && voter.lastIndex === newest.lastIndex ? voter : newest;
}

/** @param statuses the status of every server that replied. */
export function planRecovery(statuses: readonly RecoveryStatus[]): RecoveryPlan {
  const byId = new Map(statuses.map((status) => [status.id, status]));
  const lead = leadOf(statuses);
  const servers = (lead?.servers ?? []).map((server): PlannedServer => ({
    ...server,
    status: byId.get(server.id) ?? null,
  }));
  const voters = servers.filter(({ voter }) => voter);
  const quorum = Math.floor(voters.length / 2) + 1;
  // A server without a log has lost its disk and does not vote.
  const alive = voters.filter(({ status }) => status !== null && status.lastIndex > 0).length;
  const others = servers.filter(({ id }) => id !== lead?.id);
  const commit = Math.max(0, ...statuses.map(({ knownCommit }) => knownCommit));
  const gone = voters.filter(({ status }) => status === null || status.lastIndex === 0).length;
  return {
    servers,
    quorum,
    alive,
    lead,
    followers: others.filter(({ status }) => status !== null && status.lastIndex > 0),
    dropped: others.filter(({ status }) => status === null || status.lastIndex === 0),
    uncommitted: Math.max(0, (lead?.lastIndex ?? 0) - commit),
    lost: Math.max(0, commit - (lead?.lastIndex ?? 0)),
    mayLose: gone >= quorum,
    refusal: refusalOf(statuses, lead, alive, quorum, voters.length),
  };
}

function refusalOf(
  statuses: readonly RecoveryStatus[],
  lead: RecoveryStatus | null,
  alive: number,
  quorum: number,
  voters: number,
): string {
  if (lead === null)
    return "no server that answers holds a log: start one that still has its data, or else restore a backup";
  const led = statuses.find(({ leader }) => leader !== null);
  if (led !== undefined)
    return `the group has a leader, according to ${led.name || led.id}: remove dead servers with "operator raft remove-peer"`;
  // A server that has left the group to a single voter has the only copy once that one is lost.
  const isLastCopy = voters === 1 && alive === 0;
  if (!isLastCopy && !lead.servers.some(({ id }) => id === lead.id))
    return `the newest log is on ${lead.name || lead.id}, which is no longer in the group`;
  if (alive >= quorum)
    return `a quorum exists: ${alive} of ${voters} voters answer and ${quorum} are enough, so they will elect a leader`;
  return "";
}
