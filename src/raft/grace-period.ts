// Tells a slow server from a dead one (DESIGN.md, "Grace period"). A stalled process still accepts connections, a
// killed one refuses them, and a lost machine answers nothing. So a server probes a silent peer before it gives up.
// While probes are accepted, it waits up to `gracePeriodMs` instead of the election timeout: that is the grace period.
// A probe here is a TCP connection. It has nothing to do with the probe state of replication (progress.ts).
//
// The grace period only delays campaigns, pre-votes and stepping down. The lease and the commit rule never look at it.
import { isWitness } from "./configuration.ts";
import type { RaftCore, PeerSilence } from "./core.ts";
import { slackMs } from "./distance.ts";

/** A peer gets a probe after half an election timeout of silence, so that the answer is there before the timeout. */
const PROBE_SHARE = 1 / 2;
/** The answer to a probe is awaited for this many election timeouts, since a round trip can grow at any moment. */
const ANSWER_TIMEOUTS = 3 / 2;
/** An accepted probe counts for this many election timeouts, in case the next ones are late. */
const ACCEPTED_TIMEOUTS = 2;

/** The time from the start of a silence to the first probe, and between probes. */
export const probeIntervalMs = (core: RaftCore): number => PROBE_SHARE * core.timings.electionTimeoutMs;

function silenceOf(core: RaftCore, peer: string, sinceMs: number): PeerSilence | null {
  const silence = core.silences.get(peer);
  return silence?.sinceMs === sinceMs ? silence : null;
}

/** When `probeIfDue` is next due for a peer that was last heard at `sinceMs`. Infinity if never. */
export function probeAtMs(core: RaftCore, peer: string, sinceMs: number): number {
  const { gracePeriodMs = 0, electionTimeoutMs } = core.timings;
  // A witness has no port of its own: the platform in front of it accepts every connection.
  if (gracePeriodMs <= electionTimeoutMs || core.isWitness || isWitness(core.configuration, peer)) return Infinity;
  return silenceOf(core, peer, sinceMs)?.probeAtMs ?? sinceMs + probeIntervalMs(core);
}

/** Until when to wait for a peer that was last heard at `sinceMs`. */
export function graceEndsMs(core: RaftCore, peer: string, sinceMs: number): number {
  const silence = silenceOf(core, peer, sinceMs);
  return silence === null ? -Infinity : Math.min(silence.reasonUntilMs, silence.limitMs);
}

/**
 * Probes a silent peer if that is due.
 * @param lateMs how late this server's own timer fired
 */
export function probeIfDue(core: RaftCore, peer: string, sinceMs: number, lateMs: number): void {
  const dueMs = probeAtMs(core, peer, sinceMs);
  const intervalMs = probeIntervalMs(core);
  if (dueMs === Infinity || core.now < sinceMs + intervalMs) return;
  const { gracePeriodMs = 0, electionTimeoutMs, heartbeatMs } = core.timings;
  const answerMs = ANSWER_TIMEOUTS * electionTimeoutMs;
  let silence = silenceOf(core, peer, sinceMs);
  if (silence === null) {
    // A leader waits for the first answer, which delays no election. A follower that did so would delay every one.
    const reasonUntilMs = core.leadership === null ? -Infinity : core.now + answerMs;
    silence = { sinceMs, probeAtMs: dueMs, reasonUntilMs, limitMs: sinceMs + gracePeriodMs };
    core.silences.set(peer, silence);
  }
  // If this server was itself stalled, that may be why it has heard nothing. So the peer gets more time.
  if (lateMs > heartbeatMs) silence.reasonUntilMs = Math.max(silence.reasonUntilMs, core.now + intervalMs);
  if (lateMs > electionTimeoutMs) silence.limitMs += lateMs;
  if (core.now < dueMs) return;
  silence.probeAtMs = core.now + intervalMs;
  core.emit({ type: "probe", peer, holdMs: answerMs + slackMs(core, peer) });
}

/** Records that a silent peer has accepted a connection. */
export function onProbeAccepted(core: RaftCore, peer: string): void {
  const silence = core.silences.get(peer);
  if (silence !== undefined) silence.reasonUntilMs = core.now + ACCEPTED_TIMEOUTS * core.timings.electionTimeoutMs;
}

/** Stops waiting for a silent peer, because its process has ended or no longer leads. */
export function stopWaitingFor(core: RaftCore, peer: string): void {
  const silence = core.silences.get(peer);
  if (silence === undefined) return;
  silence.probeAtMs = Infinity;
  silence.limitMs = Math.min(silence.limitMs, core.now);
}
