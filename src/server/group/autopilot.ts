// What autopilot changes in the group, one server at a time and only on the leader
// (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot): a server without a vote gets one when it has been
// healthy for the stabilization time; a server that left, or that failed for good, is removed. Never more voters count as
// dead than a minority, or only who left is removed; never fewer than `MinQuorum` are left. A server whose address another one has
// now is gone, whatever the settings: its data directory was new, so it came back under another id. Pure: the same health gives the same change.
import type { GroupHealth, ServerHealth } from "../../endpoint/server-group.ts";
import type { ConfigurationChange } from "../../raft/types.ts";

/** A server that no member has the id of is dead once nothing was heard of it for so long. */
const UNKNOWN_MS = 60_000;

/**
 * A failed voter stays until so many are left without it. Two voters stand the loss of no more servers than three of which
 * one is dead, but the dead one of three may come back; and whoever takes its place gets a vote first.
 */
const VOTERS_MIN = 3;

/** The part of the autopilot configuration that says what is changed. */
export interface CareSettings {
  cleanupDeadServers: boolean;
  minQuorum: number;
  stabilizationMs: number;
}

/** The next change, or null when all is as it should be. */
export function nextChange({ servers: all }: GroupHealth, settings: CareSettings): ConfigurationChange | null {
  const witness = all.find((server) => server.witness);
  const servers = all.filter((server) => !server.witness);
  return changeOfServers(servers, witness?.voter === true, settings) ?? changeOfWitness(servers, witness);
}

/**
 * A witness makes three voters of two. With any other number it would only be one more that can be missing; as long as one of
 * several servers fails it stays, since that one may have to go.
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
  settings: CareSettings,
): ConfigurationChange | null {
  const stable = servers.find(
    ({ voter, healthy, stableMs }) => !voter && healthy && stableMs >= settings.stabilizationMs,
  );
  if (stable !== undefined) return { kind: "promote", id: stable.id };
  const dead = servers.filter((server) => isDead(server, settings) || isReplaced(server, servers));
  const learner = dead.find(({ voter }) => !voter);
  if (learner !== undefined) return { kind: "remove", id: learner.id };
  const voters = servers.filter(({ voter }) => voter).length + (hasWitness ? 1 : 0);
  const deadVoters = dead.length;
  // Who left said so, also of two: it is enough that the others are a majority without it, and no minimum holds it.
  const leaver = dead.find(({ memberStatus }) => memberStatus === "left");
  if (leaver !== undefined && voters - deadVoters > (voters - 1) / 2) return { kind: "remove", id: leaver.id };
  const [first] = dead;
  if (first === undefined || deadVoters > Math.floor((voters - 1) / 2)) return null;
  // Nor does one hold who was replaced: it has a successor.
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
  settings: CareSettings,
): boolean {
  if (leader) return false;
  if (memberStatus === "left") return true;
  if (!settings.cleanupDeadServers) return false;
  // A restart is no death.
  if (memberStatus === "failed") return !healthy && stableMs >= settings.stabilizationMs;
  return memberStatus === "none" && !healthy && lastContactMs >= UNKNOWN_MS && stableMs >= UNKNOWN_MS;
}
