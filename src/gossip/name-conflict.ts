// Name conflicts. A conflict between two other members is only reported. A conflict over this member's own name is
// resolved as in Serf. If the rival replies under that name, other members vote for the address that they know, and the
// loser must stop.
import type { GossipCore } from "./core.ts";
import { incarnationAfter } from "./incarnation.ts";
import { isSpoke, isReachable, type Member } from "./member-table.ts";
import { broadcast } from "./spreading.ts";
import type { GossipAnswer } from "./types.ts";
import type { NameConflict } from "./pending-exchanges.ts";

/** The maximum number of members asked to vote. */
const VOTERS_MAX = 16;

/** Reports that another address claims the name of `known`. Rate-limited per member. */
export function reportConflict(core: GossipCore, known: Member, otherAddress: string, incarnation = 0): void {
  if (known.conflictMs !== null && core.now - known.conflictMs < core.timings.deadNodeReclaimMs) return;
  known.conflictMs = core.now;
  const { name, address } = known.record;
  core.emit({ type: "name-conflict", name, address, otherAddress });
  if (known !== core.self || otherAddress === "" || core.conflict !== null) return;
  core.conflict = { otherAddress, incarnation, open: 0, forSelf: 0, forOther: 0 };
  const message = { type: "ping", from: core.name, target: core.name, updates: [], received: 0 } as const;
  core.call(otherAddress, message, core.timings.probeIntervalMs, { type: "verify", conflict: core.conflict }, []);
}

/**
 * Handles the end of the ping to the rival, the other address that claims this member's name. Starts a vote if it
 * replied. Otherwise keeps the name and announces that to the pool.
 */
export function onVerified(core: GossipCore, conflict: NameConflict, answer: GossipAnswer | null): void {
  if (answer === null || answer.type !== "ack" || answer.from !== core.name) {
    core.conflict = null;
    if (core.leaving !== null) return;
    core.self.incarnation = incarnationAfter(core.self.incarnation, conflict.incarnation);
    broadcast(core, { type: "alive", incarnation: core.self.incarnation, member: core.self.record });
    return;
  }
  const voters = core.table.pick(
    VOTERS_MAX,
    core.random,
    (member) => member !== core.self && isReachable(member) && !isSpoke(member.record),
  );
  conflict.open = voters.length;
  const message = { type: "who-holds", from: core.name, name: core.name } as const;
  for (const { record } of voters) {
    core.call(record.address, message, core.timings.probeIntervalMs, { type: "vote", conflict }, []);
  }
  if (voters.length === 0) core.conflict = null;
}

/** Counts one vote. `answer` is null if the call failed. */
export function onVote(core: GossipCore, conflict: NameConflict, answer: GossipAnswer | null): void {
  conflict.open -= 1;
  if (answer?.type === "holder") {
    if (answer.address === conflict.otherAddress) conflict.forOther += 1;
    else if (answer.address === core.self.record.address) conflict.forSelf += 1;
  }
  if (conflict.open > 0) return;
  core.conflict = null;
  if (conflict.forOther > conflict.forSelf) core.emit({ type: "name-lost", address: conflict.otherAddress });
}
