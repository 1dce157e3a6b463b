// Transitions between alive, suspect, dead and left (SWIM §4.2, with memberlist's rules). Updates with an older
// incarnation are ignored. Only a member itself raises its incarnation, to refute claims about it.
import { vetoOf } from "./admission.ts";
import { reportConflict } from "./name-conflict.ts";
import type { GossipCore } from "./core.ts";
import { incarnationAfter, isBefore } from "./incarnation.ts";
import { recallIntent } from "./recent-intents.ts";
import type { Member } from "./member-table.ts";
import { isSpoke, isReachable } from "./member-table.ts";
import { Outbox } from "./spoke-outbox.ts";
import { broadcast, broadcastArrival, tell } from "./spreading.ts";
import { Suspicion } from "./suspicion.ts";
import type { Alive, Dead, MemberRecord, Suspect, Tags, ProtocolVersions } from "./types.ts";

/** Maximum pending updates per spoke. */
const OUTBOX_DEPTH = 1024;
/**
 * A contradiction is an `alive` update about this member that it did not send in this run. A spoke gives up its name
 * after this many. A few are normal: after a partition, the pool may hold several states from a previous run.
 */
const CONTRADICTIONS_MAX = 4;
/** A member that is suddenly reported dead gets a call to check that, unless this many calls are in flight. */
const CHECKS_MAX = 256;

function sameTags(a: Tags, b: Tags): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => Object.hasOwn(b, name) && a[name] === b[name]);
}

function sameVersions(a: ProtocolVersions, b: ProtocolVersions): boolean {
  return (Object.keys(a) as (keyof ProtocolVersions)[]).every((key) => a[key] === b[key]);
}

/** True if two records of a member are equal. */
export function sameRecord(a: MemberRecord, b: MemberRecord): boolean {
  if (a === b) return true;
  return a.address === b.address && a.hub === b.hub && sameTags(a.tags, b.tags) && sameVersions(a.versions, b.versions);
}

/** Broadcasts this member's current record. */
function announce(core: GossipCore): void {
  const { record, incarnation } = core.self;
  // A spoke without a hub cannot send, and its record would be invalid.
  if (isSpoke(record) && record.hub === null) return;
  broadcast(core, { type: "alive", incarnation, member: record });
}

/** Refutes a claim about this member by announcing a higher incarnation. */
function refute(core: GossipCore, incarnation: number): void {
  core.self.incarnation = incarnationAfter(core.self.incarnation, incarnation);
  // Other members could not reach this one, which may be a local problem.
  core.awareness.apply(1);
  announce(core);
}

/** Changes this member's record and announces it. */
export function changeSelf(core: GossipCore, change: Partial<MemberRecord>): void {
  const { self } = core;
  core.table.setRecord(self, { ...self.record, ...change });
  self.incarnation = incarnationAfter(self.incarnation, self.incarnation);
  announce(core);
  core.emitMember("update", self);
}

/** Handles an `alive` update, which originates from the member itself, and was passed on by `from`. */
export function onAlive(core: GossipCore, update: Alive, from: string): void {
  const { incarnation, member: record } = update;
  if (record.name === core.name) return onOwnAlive(core, update);
  const known = core.table.get(record.name);
  if (known !== undefined && isBefore(incarnation, known.incarnation)) return core.drop("stale");
  const isMoved = known !== undefined && known.record.address !== record.address;
  // The same incarnation from a different address is not a duplicate.
  if (known !== undefined && incarnation === known.incarnation && !(isMoved && isReachable(known)))
    return core.drop("stale");
  // A server of a replaced cluster can get in without a join, because gossip is also sent to dead members. So a new
  // member is checked as in a join. The joiner "" turns that check on, and matches no member's name.
  const isNew = known === undefined || !isReachable(known);
  if (isNew || !sameRecord(known.record, record)) {
    const veto = vetoOf(record, core.admission, [], isNew ? "" : null);
    if (veto !== null) return core.drop(veto.reason);
  }
  if (known !== undefined && isMoved && !isNameFree(core, known, record)) {
    core.drop("conflict");
    reportConflict(core, known, record.address);
    if (!isSameMember(core, known.record, record) || isSpoke(record)) return;
    known.claimedAt = record.address;
    // A third member that passes on the new address has seen the old one fail, and will not confirm a suspicion of it.
    // So its update counts as a rumour that the old address is dead.
    if (from !== record.name && incarnation !== known.incarnation)
      onDeadRumour(core, { type: "dead", name: record.name, incarnation: known.incarnation, from });
    return;
  }
  core.accepted.alive += 1;
  const member = known ?? core.table.add(record, core.now);
  const wasReachable = isReachable(member);
  const isChanged = wasReachable && !sameRecord(member.record, record);
  core.table.setRecord(member, record);
  if (isMoved) member.claimedAt = null;
  member.incarnation = incarnation;
  core.table.setState(member, "alive", core.now);
  settleHub(core, member);
  if (wasReachable) broadcast(core, update);
  else broadcastArrival(core, update);
  if (!wasReachable) {
    member.leaving = false;
    member.prune = false;
    recallIntent(core, member);
    core.ring.add(member);
    core.emitMember("join", member);
  } else if (isChanged) {
    core.emitMember("update", member);
  }
}

/** Tells the host if `record` has the identity of a member that seems to run at another address. */
export function reportSecondAddress(core: GossipCore, record: MemberRecord): void {
  const known = core.table.get(record.name);
  if (known === undefined || known.record.address === record.address || isSpoke(record)) return;
  if (isReachable(known) && isSameMember(core, known.record, record))
    core.emit({ type: "second-address", name: record.name, address: record.address });
}

function isSameMember({ options: { identityTag } }: GossipCore, a: MemberRecord, b: MemberRecord): boolean {
  return identityTag !== undefined && (a.tags[identityTag] ?? "") !== "" && a.tags[identityTag] === b.tags[identityTag];
}

/**
 * True if `claim` may take the name: the member has left, has been dead long enough, or is dead and has moved. A copy
 * of a member has its identity too, so nothing displaces one that runs.
 */
function isNameFree(core: GossipCore, member: Member, claim: MemberRecord): boolean {
  // A spoke does not probe, so it trusts its hub's view.
  if (core.uplink !== null) return true;
  if (isReachable(member)) return false;
  if (isSameMember(core, member.record, claim)) return true;
  return member.state === "left" || core.now - member.changedMs >= core.timings.deadNodeReclaimMs;
}

function onOwnAlive(core: GossipCore, { incarnation, member: record }: Alive): void {
  const { self } = core;
  if (core.leaving !== null || isBefore(incarnation, self.incarnation)) return core.drop("stale");
  if (record.address !== self.record.address) {
    core.drop("conflict");
    return reportConflict(core, self, record.address, incarnation);
  }
  if (incarnation === self.incarnation && sameRecord(record, self.record)) return core.drop("stale");
  // The update is from a previous run of this member, whose incarnation was at least as high as the current one.
  refute(core, incarnation);
  // Updates from a previous run eventually stop. But two spokes with the same name would refute each other forever, and
  // neither has an address to verify. So both count contradictions. The newcomer reaches the limit first and gives up.
  core.contradictions += 1;
  if (isSpoke(self.record) && core.contradictions === CONTRADICTIONS_MAX) core.emit({ type: "name-lost", address: "" });
}

/** Gives this member's spokes an outbox, and suspects a spoke whose hub is gone. */
function settleHub(core: GossipCore, member: Member): void {
  const { hub } = member.record;
  if (hub !== core.name) {
    member.outbox = null;
    if (hub === null) return;
    const holder = core.table.get(hub);
    if (holder !== undefined && !isReachable(holder)) suspectSpoke(core, member);
    return;
  }
  member.outbox ??= new Outbox(OUTBOX_DEPTH);
  member.outbox.heardMs = core.now;
  if (core.spokeCheckAtMs === Infinity) core.spokeCheckAtMs = core.now + core.timings.probeIntervalMs;
}

/**
 * Answers an accusation against an old incarnation with the member's current `alive` update. The accused member would
 * ignore such an accusation rather than refute it.
 */
function correct(core: GossipCore, member: Member): void {
  core.drop("stale");
  if (isReachable(member)) core.missed.push({ type: "alive", incarnation: member.incarnation, member: member.record });
}

/** Handles a report that `from` could not reach a member. */
export function onSuspect(core: GossipCore, update: Suspect): void {
  const { name, incarnation, from } = update;
  const member = core.table.get(name);
  if (member === undefined) return core.drop("unknown-member");
  if (isBefore(incarnation, member.incarnation)) return correct(core, member);
  if (member === core.self) {
    if (core.leaving !== null) return core.drop("stale");
    return refute(core, incarnation);
  }
  if (member.suspicion !== null) {
    // A score above 0 means that this member has been slow itself (Lifeguard's local health), so it may have missed the
    // refutation. Give the suspect a last chance.
    const graceMs = core.awareness.score > 0 ? core.awareness.scaleMs(core.timings.probeTimeoutMs) : 0;
    if (!member.suspicion.confirm(from, core.now, graceMs)) return core.drop("stale");
    core.suspicionAtMs = Math.min(core.suspicionAtMs, member.suspicion.deadlineMs);
    broadcast(core, update);
    if (member.suspicion.deadlineMs - core.now <= graceMs) tell(core, member);
    return;
  }
  if (member.state !== "alive") return core.drop("stale");
  member.incarnation = incarnation;
  broadcast(core, update);
  const { suspicionMult, suspicionMaxTimeoutMult } = core.timings;
  // Expect no confirmations if none are possible: in a small pool, or for a spoke, which only its hub monitors.
  const wanted = suspicionMult - 2;
  const canConfirm = core.table.reachable - 2 >= wanted && !isSpoke(member.record);
  startSuspicion(core, member, from, canConfirm ? wanted : 0, suspicionMaxTimeoutMult);
}

/** Suspects a spoke whose hub is gone. Every member does this locally, so it is not broadcast. */
function suspectSpoke(core: GossipCore, spoke: Member): void {
  if (spoke.state === "alive") startSuspicion(core, spoke, core.name, 0, 1);
}

function startSuspicion(core: GossipCore, member: Member, from: string, wanted: number, maxMult: number): void {
  core.accepted.suspect += 1;
  const minMs = core.suspicionMinMs;
  core.table.setState(member, "suspect", core.now);
  member.suspicion = new Suspicion(from, wanted, minMs, minMs * maxMult, core.now);
  core.suspicionAtMs = Math.min(core.suspicionAtMs, member.suspicion.deadlineMs);
}

/** Declares suspects dead if they have not refuted in time. */
export function onSuspicionTimeout(core: GossipCore): void {
  let nextMs = Infinity;
  const due: Member[] = [];
  for (const member of core.table.suspects) {
    if (member.suspicion === null) continue;
    if (member.suspicion.deadlineMs <= core.now) due.push(member);
    else nextMs = Math.min(nextMs, member.suspicion.deadlineMs);
  }
  core.suspicionAtMs = nextMs;
  for (const { record, incarnation } of due) {
    onDead(core, { type: "dead", name: record.name, incarnation, from: core.name });
  }
}

/**
 * Handles a `dead` update from another member. A real death follows a suspicion that all have heard of. Without one,
 * the rumour may come from across a partition that has just healed, so the accused first gets a call to refute it.
 */
export function onDeadRumour(core: GossipCore, update: Dead): void {
  const { name, incarnation, from } = update;
  const member = core.table.get(name);
  if (member === undefined || core.timings.believesRumours === true || !isSurprise(core, member, update))
    return onDead(core, update);
  if (member.suspicion === null) onSuspect(core, { type: "suspect", name, incarnation, from });
  const suspicion = member.suspicion as Suspicion;
  if (suspicion.isChecked) return core.drop("stale");
  member.incarnation = incarnation;
  suspicion.isChecked = core.calls.size < CHECKS_MAX && !member.isBeingTold;
  if (suspicion.isChecked) tell(core, member);
  const { probeIntervalMs } = core.timings;
  suspicion.endBy(core.now + (suspicion.isChecked ? core.awareness.scaleMs(probeIntervalMs) : core.suspicionMinMs));
  core.suspicionAtMs = Math.min(core.suspicionAtMs, suspicion.deadlineMs);
}

/** True if the update would fail a member that has not been suspect here for long, and that can be called. */
function isSurprise(core: GossipCore, member: Member, { name, incarnation, from }: Dead): boolean {
  if (member === core.self || !isReachable(member) || isBefore(incarnation, member.incarnation)) return false;
  if (from === name || member.leaving || isSpoke(member.record) || core.uplink !== null) return false;
  const { suspicion } = member;
  return suspicion === null || suspicion.isChecked || suspicion.ageMs(core.now) < core.suspicionMinMs / 2;
}

/** Handles a `dead` update. If it comes from the member itself, the member has left. */
export function onDead(core: GossipCore, update: Dead): void {
  const { name, incarnation, from } = update;
  const member = core.table.get(name);
  if (member === undefined) return core.drop("unknown-member");
  if (isBefore(incarnation, member.incarnation)) return correct(core, member);
  if (member === core.self) {
    if (core.leaving !== null) return core.drop("stale");
    return refute(core, incarnation);
  }
  const left = from === name || member.leaving;
  if (member.state === "left" || (member.state === "dead" && !left)) return core.drop("stale");
  const wasReachable = isReachable(member);
  member.incarnation = incarnation;
  member.outbox = null;
  core.accepted.dead += 1;
  core.table.setState(member, left ? "left" : "dead", core.now);
  broadcast(core, update);
  core.emitMember(left ? "leave" : "failed", member);
  if (wasReachable) {
    for (const spoke of core.table.spokes) if (spoke.record.hub === name) suspectSpoke(core, spoke);
  }
  if (left && member.prune) forget(core, member);
  if (!left) callClaimant(core, member, update);
}

/**
 * Declares a member dead because the host says that another agent has taken its place. That agent answers the probes,
 * so they would never fail. The others give the member a call to refute it, as with any sudden death.
 */
export function onReplaced(core: GossipCore, name: string): void {
  const member = core.table.get(name);
  if (member === undefined || member === core.self) return core.drop("unknown-member");
  // The name of one that has failed already is free at once.
  if (member.state === "dead") member.changedMs -= core.timings.deadNodeReclaimMs;
  else onDead(core, { type: "dead", name, incarnation: member.incarnation, from: core.name });
}

/**
 * A member has died, and another address has claimed its name and identity earlier. This tells that address of the
 * death, so that it refutes. The old claim itself is not believed, because its sender may have stopped since.
 */
function callClaimant(core: GossipCore, member: Member, death: Dead): void {
  const address = member.claimedAt;
  member.claimedAt = null;
  if (address === null || core.leaving !== null) return;
  const message = { type: "ping", from: core.name, target: death.name, updates: [death], received: 0 } as const;
  core.call(address, message, core.timings.pushPullTimeoutMs, { type: "claimant" }, []);
}

/** Removes a member from the table. */
export function forget(core: GossipCore, member: Member): void {
  core.table.remove(member);
  core.coordinates?.forget(member.record.name);
  core.emitMember("reap", member);
}
