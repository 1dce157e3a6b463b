// A pure function that picks autopilot's next membership change, which the leader applies one at a time
// (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot). A non-voter is promoted once it has been
// healthy for the stabilization time. A server that left is removed. A failed voter is removed only if the dead voters
// are a minority and `MinQuorum` voters remain. A server whose address now belongs to another counts as dead regardless
// of the settings: it came back with an empty data directory and a new id. A read replica is never promoted. Nor is
// a server that the pool does not know, since it is never healthy.
import type { GroupHealth, ServerHealth } from "../../endpoint/server-group.ts";
import type { ConfigurationChange } from "../../raft/types.ts";

/** A server that is not in the pool counts as dead after this long without contact. */
const UNKNOWN_MS = 60_000;

/**
 * A failed voter is removed only if this many voters remain. Going from three voters to two gains no fault tolerance,
 * and the failed voter may come back. So its replacement is promoted first.
 */
const VOTERS_MIN = 3;

/** The autopilot settings for promoting and removing servers. */
export interface MembershipSettings {
  cleanupDeadServers: boolean;
  minQuorum: number;
  stabilizationMs: number;
  /** True if a server that is a cluster of its own answers at this address. */
  isStray?(address: string): boolean;
}

/** Returns the next change, or null if none is needed. */
export function nextChange({ servers: all }: GroupHealth, settings: MembershipSettings): ConfigurationChange | null {
  const witness = all.find((server) => server.witness);
  const servers = all.filter((server) => !server.witness);
  return (
    changeOfServers(servers, witness?.voter === true, settings) ??
    demotion(all, settings) ??
    changeOfWitness(servers, witness)
  );
}

/**
 * Takes the vote from a server that runs as a read replica, if the others have a healthy quorum. One of them must be an
 * ordinary server, so a group of nothing but read replicas keeps all its votes.
 */
function demotion(servers: readonly ServerHealth[], { minQuorum }: MembershipSettings): ConfigurationChange | null {
  const voters = servers.filter(({ voter }) => voter);
  const wanted = voters.filter(({ readReplica, memberStatus }) => readReplica && memberStatus === "alive");
  // The leader goes last, which saves elections.
  const chosen = wanted.find(({ leader }) => !leader) ?? wanted[0];
  if (chosen === undefined || voters.length - 1 < minQuorum) return null;
  const healthy = voters.filter((server) => server !== chosen && server.healthy);
  const hasHeir = healthy.some(({ readReplica, witness }) => !readReplica && !witness);
  return hasHeir && healthy.length > (voters.length - 1) / 2 ? { kind: "demote", id: chosen.id } : null;
}

/**
 * A witness is the third voter for two servers. With any other number of servers, it is only one more voter that can
 * fail. With more than two servers, the witness stays while a voter is unhealthy, because that voter may be removed.
 */
function changeOfWitness(
  servers: readonly ServerHealth[],
  witness: ServerHealth | undefined,
): ConfigurationChange | null {
  if (witness === undefined) return null;
  const voters = servers.filter(({ voter }) => voter);
  if (voters.length === 2) return witness.voter || !witness.healthy ? null : { kind: "promote", id: witness.id };
  return voters.length < 2 || voters.every(({ healthy }) => healthy) ? { kind: "remove", id: witness.id } : null;
}

function changeOfServers(
  servers: readonly ServerHealth[],
  hasWitness: boolean,
  settings: MembershipSettings,
): ConfigurationChange | null {
  const stable = servers.find(
    ({ voter, readReplica, healthy, stableMs }) =>
      !voter && !readReplica && healthy && stableMs >= settings.stabilizationMs,
  );
  if (stable !== undefined) return { kind: "promote", id: stable.id };
  const voters = servers.filter(({ voter }) => voter).length + (hasWitness ? 1 : 0);
  // A stray server may stay fenced only while it is a voter. From an odd number, its removal gains no fault tolerance.
  const isKept = ({ voter, memberStatus, address }: ServerHealth): boolean =>
    voter && voters % 2 === 1 && memberStatus !== "left" && settings.isStray?.(address) === true;
  const dead = servers.filter((server) => (isDead(server, settings) && !isKept(server)) || isReplaced(server, servers));
  const learner = dead.find(({ voter }) => !voter);
  if (learner !== undefined) return { kind: "remove", id: learner.id };
  const deadVoters = dead.length;
  // No minimum applies to a server that left, even one of two. The live voters only need a majority without it.
  const leaver = dead.find(({ memberStatus }) => memberStatus === "left");
  if (leaver !== undefined && voters - deadVoters > (voters - 1) / 2) return { kind: "remove", id: leaver.id };
  const [first] = dead;
  if (first === undefined || deadVoters > Math.floor((voters - 1) / 2)) return null;
  // No minimum applies to a replaced server either, because it has a successor.
  const least = Math.max(settings.minQuorum, VOTERS_MIN);
  const chosen = voters - 1 >= least ? first : dead.find((server) => isReplaced(server, servers));
  return chosen === undefined ? null : { kind: "remove", id: chosen.id };
}

const isReplaced = ({ id, address, memberStatus, leader }: ServerHealth, servers: readonly ServerHealth[]): boolean =>
  memberStatus === "none" &&
  !leader &&
  servers.some((other) => other.id !== id && other.address === address && other.memberStatus === "alive");

function isDead(
  { leader, memberStatus, lastContactMs, healthy, stableMs }: ServerHealth,
  settings: MembershipSettings,
): boolean {
  if (leader) return false;
  if (memberStatus === "left") return true;
  if (!settings.cleanupDeadServers) return false;
  // Allow time for a restart.
  if (memberStatus === "failed") return !healthy && stableMs >= settings.stabilizationMs;
  return memberStatus === "none" && !healthy && lastContactMs >= UNKNOWN_MS && stableMs >= UNKNOWN_MS;
}
