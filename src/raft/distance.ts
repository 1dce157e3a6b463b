// Stretches the timeouts that a far peer could not meet (DESIGN.md, "Distance"). The extra time is the peer's slack:
// twice its round trip, up to a limit. Like the grace period, this only delays campaigns and stepping down. The
// leader's own lease never grows.
import type { RaftCore } from "./core.ts";
import type { Progress } from "./progress.ts";

/** TCP needs about this many round trips to replace a lost heartbeat, and delivers no later one meanwhile. */
const ROUND_TRIPS = 2;
const SLACK_MS_MAX = 3000;
/** A far peer that cannot renew the lease gets one in this many heartbeats. With fewer, it would seem unhealthy. */
const FAR_BEATS = 3;

/** Handles the `distance` input. */
export function onDistance(core: RaftCore, peer: string, roundTripMs: number): void {
  for (const id of core.slacks.keys())
    if (!core.configuration.servers.some((each) => each.id === id)) core.slacks.delete(id);
  core.slacks.set(peer, Math.min(SLACK_MS_MAX, ROUND_TRIPS * roundTripMs));
}

/** How much longer than a near one this peer may be silent. A follower hears that from its leader. */
export const slackMs = (core: RaftCore, peer: string): number =>
  peer === core.leader ? core.leaderSlackMs : (core.slacks.get(peer) ?? 0);

/** The slack of the farthest voter, whose vote may be needed. */
export const votersSlackMs = (core: RaftCore): number =>
  Math.max(0, ...core.members.voters.map((id) => core.slacks.get(id) ?? 0));

/**
 * True if this heartbeat can be skipped, because the peer is too far to renew the lease and has had one lately. Sending
 * all of them would take a fifth of a 256 kbit/s link.
 */
export function isBeatNeedless(core: RaftCore, { id, beatMs }: Progress): boolean {
  const { leaseMs, heartbeatMs } = core.timings;
  // A leader without a lease, such as a witness, has no peer that is too far for it.
  const nearMs = leaseMs === 0 ? Infinity : core.members.voters.includes(id) ? ROUND_TRIPS * leaseMs : 0;
  return slackMs(core, id) > nearMs && core.now - beatMs < FAR_BEATS * heartbeatMs;
}
