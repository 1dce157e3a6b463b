// The failure detector (SWIM §3.1 with Lifeguard's LHA-Probe). Each interval, one member is probed, first directly and
// then through helpers: other members that ping it for this one. A helper that cannot reach it replies with a nack.
//
// So if even the nacks are missing, the fault is probably here. That worsens local health (`core.awareness`), a score
// that lengthens this member's probes, so that a slow member does not accuse healthy ones.
import type { GossipCore } from "./core.ts";
import { isTooFar } from "./indirect-probe.ts";
import { isSpoke } from "./member-table.ts";
import { onSuspect } from "./membership.ts";
import { takeUpdates } from "./spreading.ts";
import type { FailureReason, GossipAnswer } from "./types.ts";
import type { Probe } from "./pending-exchanges.ts";

/** A helper gets this fraction of the remaining time, so that its nack arrives before the deadline. */
const HELPER_SHARE = 0.8;

/** Probes the next member in the ring, unless the previous probe is still running. */
export function onProbeTimeout(core: GossipCore): void {
  const { probeIntervalMs } = core.timings;
  core.probeAtMs = core.now + probeIntervalMs;
  if (core.probe !== null || core.leaving !== null) return;
  const member = core.ring.next();
  if (member === null) return;
  const intervalMs = core.awareness.scaleMs(probeIntervalMs);
  const probe: Probe = {
    member,
    incarnation: member.incarnation,
    helpAtMs: core.now + core.timings.probeTimeoutMs,
    deadlineMs: core.now + intervalMs,
    isDirectOpen: true,
    helpersOpen: 0,
    nacksExpected: 0,
    nacks: 0,
  };
  core.probe = probe;
  const { updates, items } = takeUpdates(core, member);
  const message = { type: "ping", from: core.name, target: member.record.name, updates, received: 0 } as const;
  core.call(member.record.address, message, intervalMs, { type: "probe", probe }, items);
}

/** Fails the probe or asks the helpers, if either is due. */
export function onProbeDeadline(core: GossipCore, probe: Probe): void {
  if (core.now >= probe.deadlineMs) fail(core, probe);
  else if (core.now >= probe.helpAtMs) askHelpers(core, probe);
}

function askHelpers(core: GossipCore, probe: Probe): void {
  probe.helpAtMs = Infinity;
  const helpers = core.table.pick(
    core.timings.indirectChecks,
    core.random,
    (member) => member.state === "alive" && member !== core.self && member !== probe.member && !isSpoke(member.record),
  );
  const leftMs = Math.max(1, probe.deadlineMs - core.now);
  const asked = helpers.filter((helper) => !isTooFar(core, helper, leftMs));
  probe.helpersOpen = asked.length;
  // Helpers that are too far to ask still count. Their missing nacks worsen local health, which lengthens the next
  // probes, and far members need longer probes.
  probe.nacksExpected = helpers.length;
  const timeoutMs = Math.max(1, Math.round(leftMs * HELPER_SHARE));
  const target = probe.member.record.name;
  for (const helper of asked) {
    const { updates, items } = takeUpdates(core, helper);
    const message = { type: "indirect-ping", from: core.name, target, timeoutMs, updates } as const;
    core.call(helper.record.address, message, leftMs, { type: "help", probe }, items);
  }
  settle(core, probe);
}

/** Handles the end of the direct call. Returns true if the member acknowledged it. */
export function onDirectAnswer(core: GossipCore, probe: Probe, answer: GossipAnswer | null): boolean {
  const isAck = answer?.type === "ack" && answer.from === probe.member.record.name;
  if (!isAck && answer !== null) core.drop("wrong-target");
  if (core.probe !== probe) return isAck;
  if (isAck) {
    succeed(core);
    return true;
  }
  probe.isDirectOpen = false;
  // The call failed early, for example on a refused connection. Ask the helpers now.
  if (probe.helpAtMs < Infinity) askHelpers(core, probe);
  else settle(core, probe);
  return false;
}

/** Handles a helper's reply or failure. */
export function onHelperAnswer(
  core: GossipCore,
  probe: Probe,
  answer: GossipAnswer | null,
  failure: FailureReason | null,
): void {
  if (core.probe !== probe) return;
  // If the name is disputed, the helper may have reached the rival at another address.
  const isDisputed = (probe.member.conflictMs ?? -Infinity) >= probe.member.changedMs;
  if (answer?.type === "ack" && !isDisputed) return succeed(core);
  probe.helpersOpen -= 1;
  if (answer?.type === "ack" || answer?.type === "nack") probe.nacks += 1;
  // The helper is down, which has no bearing on local health.
  if (failure === "refused") probe.nacksExpected -= 1;
  settle(core, probe);
}

function succeed(core: GossipCore): void {
  core.probe = null;
  core.awareness.apply(-1);
}

/** Fails the probe once no call is left that could succeed. */
function settle(core: GossipCore, probe: Probe): void {
  if (!probe.isDirectOpen && probe.helpersOpen === 0) fail(core, probe);
}

function fail(core: GossipCore, probe: Probe): void {
  core.probe = null;
  const { nacksExpected, nacks, member, incarnation } = probe;
  core.awareness.apply(nacksExpected > 0 ? nacksExpected - nacks : 1);
  // The member was removed or replaced during the probe.
  if (core.table.get(member.record.name) !== member) return;
  onSuspect(core, { type: "suspect", name: member.record.name, incarnation, from: core.name });
}
