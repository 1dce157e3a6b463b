// Handles stalls of the local process (Lifeguard's local health, extended to event loop delay). A stall must not count
// against other members, whose replies and refutations may be waiting unread.
import type { GossipCore } from "./core.ts";

/** Handles a loop delay of `ms`, reported by the host or inferred from a late timeout. Ignores short delays. */
export function noteStall(core: GossipCore, ms: number): void {
  const { stallMs, probeIntervalMs, probeTimeoutMs } = core.timings;
  if (!(ms > stallMs)) return;
  // The host and a late timeout may both report the same stall.
  if (core.now - core.stalledMs < Math.min(ms, probeTimeoutMs)) return;
  core.stalledMs = core.now;
  core.awareness.apply(1 + Math.floor(ms / probeIntervalMs));
  const graceMs = Math.min(ms, probeIntervalMs);
  if (core.probe !== null) {
    core.probe.deadlineMs = Math.max(core.probe.deadlineMs, core.now + graceMs);
  }
  if (core.suspicionAtMs === Infinity) return;
  let nextMs = Infinity;
  for (const { suspicion } of core.table.suspects) {
    if (suspicion === null) continue;
    suspicion.extend(ms);
    nextMs = Math.min(nextMs, suspicion.deadlineMs);
  }
  core.suspicionAtMs = nextMs;
}
