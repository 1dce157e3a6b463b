// The leader lease and check-quorum (thesis §6.2, §6.4.1), measured on the leader's monotonic clock.
//
// Why the lease is safe: a follower that receives a message of round r grants no vote for the election timeout T
// (`promiseUntilMs`), and so none before the start of r plus T. A majority of such followers overlaps every majority
// that could elect another leader. The lease counts from the start of r, and is shorter than T to allow for clock
// drift. A restarted server renews the promise at `start`, since it may have made one before. A leader that sends
// TimeoutNow gives up its lease for the rest of its term.
import type { RaftCore } from "./core.ts";
import type { LeaderState } from "./leader-state.ts";
import { probeIfDue, probeIntervalMs, graceEndsMs } from "./grace-period.ts";
import type { Progress } from "./progress.ts";
import { graceMs, witnessAwaitedUntilMs } from "./witness.ts";

// Witnesses do not count: their clocks are not trusted, and they do not renew the promise at `start`.
const ackedRoundOf = ({ isWitness, ackedRoundBeganMs }: Progress): number =>
  isWitness ? -Infinity : ackedRoundBeganMs;

/** True if no other server can have been elected and committed anything by `now`. */
function holdsLease(core: RaftCore, lead: LeaderState, now: number): boolean {
  if (now < lead.leaseFromMs) return false;
  if (core.isSoleVoter) return true;
  if (lead.isLeaseRevoked || core.isWitness) return false;
  return now < lead.reached(core, now, ackedRoundOf) + core.timings.leaseMs;
}

/** True if the applied state is the newest committed state: the lease holds and the term's first entry is committed. */
export function canReadLocally(core: RaftCore, now: number): boolean {
  const lead = core.leadership;
  if (lead === null || core.commitIndex < lead.termStart) return false;
  // Other servers may already have served committed entries that are not yet delivered here.
  return core.deliveredIndex === core.commitIndex && holdsLease(core, lead, now);
}

const contactOf = (core: RaftCore, lead: LeaderState, progress: Progress): number =>
  progress.lastContactMs + graceMs(core, lead, progress);

/**
 * False when a majority of voters has been silent for an election timeout, or for longer if they are only slow:
 * check-quorum (thesis §6.2). A voter that has lost its data answers, but helps to commit nothing.
 */
export function hearsQuorum(core: RaftCore, lead: LeaderState): boolean {
  const awaitedUntil = (progress: Progress): number =>
    progress.state === "lost"
      ? -Infinity
      : Math.max(
          contactOf(core, lead, progress) + core.timings.electionTimeoutMs,
          graceEndsMs(core, progress.id, progress.lastContactMs),
          witnessAwaitedUntilMs(core, lead, progress),
        );
  return core.now < lead.reached(core, Infinity, awaitedUntil);
}

/** Probes the silent voters, if there is no quorum without them. */
export function probeSilentVoters(core: RaftCore, lead: LeaderState, lateMs: number): void {
  const heardMs = lead.reached(core, core.now, (progress) => contactOf(core, lead, progress));
  if (core.now - heardMs < probeIntervalMs(core)) return;
  for (const { id, lastContactMs } of lead.progress.values())
    if (core.members.voters.includes(id)) probeIfDue(core, id, lastContactMs, lateMs);
}
