// Join and leave intents (Serf), ordered by Lamport time. They distinguish leaving from failing, and let a member mark
// a failed one as left (force-leave). A member's newest intent wins.
import type { GossipCore } from "./core.ts";
import { isReachable } from "./member-table.ts";
import { forget } from "./membership.ts";
import { rememberIntent } from "./recent-intents.ts";
import { broadcast } from "./spreading.ts";
import type { JoinIntent, LeaveIntent } from "./types.ts";

/** Broadcasts a join intent that supersedes all known intents for this member. */
export function announceJoin(core: GossipCore): void {
  const time = core.clock.next();
  core.self.intentTime = time;
  broadcast(core, { type: "join-intent", name: core.name, time });
}

/** Applies a join intent. Returns true if it is new and should be rebroadcast. */
export function onJoinIntent(core: GossipCore, { name, time }: Omit<JoinIntent, "type">): boolean {
  if (!core.clock.witness(time)) return false;
  const member = core.table.get(name);
  if (member === undefined) return rememberIntent(core, "join-intent", name, time);
  if (time <= member.intentTime) return false;
  member.intentTime = time;
  // This supersedes any earlier leave intent.
  if (isReachable(member) && core.leaving === null) member.leaving = false;
  return true;
}

/** Applies a leave intent. Returns true if it is new and should be rebroadcast. */
export function onLeaveIntent(core: GossipCore, { name, time, prune }: Omit<LeaveIntent, "type">): boolean {
  if (!core.clock.witness(time)) return false;
  const member = core.table.get(name);
  if (member === undefined) return rememberIntent(core, "leave-intent", name, time);
  if (member === core.self) {
    // Refute a force-leave, or a leave intent from a previous run. Do so even if it has the same Lamport time as the
    // last join intent, since some members may have received only the leave intent.
    if (time >= member.intentTime && core.leaving === null) announceJoin(core);
    return false;
  }
  if (time <= member.intentTime) return false;
  member.intentTime = time;
  if (isReachable(member)) {
    member.leaving = true;
    member.prune = prune;
    return true;
  }
  member.leaving = true;
  if (member.state === "dead") {
    core.table.setState(member, "left", core.now);
    core.emitMember("leave", member);
  }
  if (prune) forget(core, member);
  return true;
}

/** Marks a failed member as left across the pool. A live member refutes this. Returns false if the name is unknown. */
export function forceLeave(core: GossipCore, name: string, prune: boolean): boolean {
  const member = core.table.get(name);
  if (member === undefined) return false;
  const intent: LeaveIntent = { type: "leave-intent", name, time: core.clock.next(), prune };
  if (onLeaveIntent(core, intent)) broadcast(core, intent);
  return true;
}
