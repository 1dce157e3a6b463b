// State exchange (memberlist's push-pull, Serf's merge). It repairs missed gossip and brings joiners up to date. In a
// large pool, the periodic exchange compares digests first: it splits the members into parts, sends one hash for each
// part, and then transfers only the parts that differ.
import { vetoOf } from "./admission.ts";
import type { Veto } from "./admission.ts";
import type { GossipCore, Purpose } from "./core.ts";
import { digestOf, partsOf, rowOf, stateWith, withoutKnown } from "./digest.ts";
import { onJoinIntent, onLeaveIntent } from "./join-leave-intents.ts";
import { isSpoke, type Member } from "./member-table.ts";
import { onAlive, onDead, onSuspect, reportSecondAddress, sameRecord } from "./membership.ts";
import { LARGE_POOL, pushPullScale } from "./scaling.ts";
import { broadcastMerged } from "./spreading.ts";
import type { Digest, DigestAnswer, MemberRow, PoolState, PushPull, Update } from "./types.ts";
import { onUserEvent } from "./user-events.ts";

/** The full local state. */
function poolState(core: GossipCore): PoolState {
  // A spoke that has no hub yet has no valid record.
  const members = core.table.all.filter(({ record }) => record.address !== "" || record.hub !== null);
  return stateWith(core, members.map(rowOf), core.events.recent);
}

/** Starts a state exchange with `address`. */
export function startPushPull(core: GossipCore, address: string, isJoin: boolean, purpose: Purpose): void {
  const message: PushPull = { type: "push-pull", from: core.name, join: isJoin, state: poolState(core) };
  core.call(address, message, core.timings.pushPullTimeoutMs, purpose, []);
}

/** Exchanges the full state with a member, or with whatever now has its address. */
export function exchangeAll(core: GossipCore, address: string): void {
  startPushPull(core, address, false, { type: "push-pull", address, join: null });
}

/** Starts the periodic exchange with a random alive member. A spoke always uses its hub. */
export function onPushPullTimeout(core: GossipCore): void {
  const intervalMs = pushPullScale(core.timings.pushPullIntervalMs, core.table.reachable);
  // After news was left to push-pull instead of gossip, exchanges come sooner. That interval doubles until it is back
  // to normal, which Infinity stands for.
  core.catchUpMs = 2 * core.catchUpMs < intervalMs ? 2 * core.catchUpMs : Infinity;
  core.pushPullAtMs = core.now + Math.min(intervalMs, core.catchUpMs);
  const hub = core.uplink?.hub ?? null;
  const [member] = core.table.pick(
    1,
    core.random,
    ({ state, record }) =>
      state === "alive" && record.name !== core.name && !isSpoke(record) && (hub === null || record.name === hub),
  );
  if (member === undefined) return;
  if (core.table.size > LARGE_POOL) startDigest(core, member);
  else exchangeAll(core, member.record.address);
}

/**
 * Starts an exchange of digests. Each side is also sent the other's row about it, because a digest does not cover tags,
 * and the row may be from an earlier run, which it must refute.
 */
function startDigest(core: GossipCore, member: Member): void {
  const { name: target, address } = member.record;
  const salt = core.random.next();
  const state = stateWith(core, [rowOf(member)], []);
  sendDigest(core, address, { type: "digest", from: core.name, target, salt, hashes: digestOf(core, salt), state });
}

function sendDigest(core: GossipCore, address: string, digest: Digest): void {
  core.call(address, digest, core.timings.pushPullTimeoutMs, { type: "digest", address, digest }, []);
}

/** Merges the caller's rows, then replies with the parts whose hashes differ. */
export function onDigest(core: GossipCore, request: number, { from, target, salt, hashes, state }: Digest): void {
  // Only its whole state shows whether an unknown member belongs to this pool.
  if (target !== core.name || isMissed(core, from))
    return core.respond(request, { type: "refused", reason: "wrong-target", text: "send the whole state" });
  mergeState(core, from, state, null, false, null);
  const own = hashes.length === 0 ? [] : digestOf(core, salt, hashes.length);
  const parts = own.flatMap((hash, part) => (hash === hashes[part] ? [] : [part]));
  const rows = partsOf(core, salt, hashes.length, parts, from);
  core.respond(request, { type: "digest-answer", from: core.name, parts, state: rows });
}

/** Sends back what the other member lacks of the parts that differed. Its answer has been merged. */
export function pushParts(core: GossipCore, address: string, digest: Digest, answer: DigestAnswer): void {
  if (digest.hashes.length === 0 || answer.parts.length === 0) return;
  const state = withoutKnown(partsOf(core, digest.salt, digest.hashes.length, answer.parts, core.name), answer.state);
  if (state.members.length + state.events.length > 0) sendDigest(core, address, { ...digest, hashes: [], state });
}

/** Merges the caller's state, then replies with the result, so that the reply includes any refutation. */
export function onPushPull(core: GossipCore, request: number, message: PushPull): void {
  const joiner = message.join || isMissed(core, message.from) ? message.from : null;
  const veto = mergeState(core, message.from, message.state, joiner, message.join, null);
  if (veto !== null) return core.respond(request, { type: "refused", reason: veto.reason, text: veto.text });
  // A large state is not sent back to the joiner that has just brought it.
  const isLarge = joiner !== null && message.state.members.length > LARGE_POOL;
  const state = isLarge ? withoutKnown(poolState(core), message.state) : poolState(core);
  core.respond(request, { type: "push-pull-answer", from: core.name, state });
}

/** True if the member is unknown, dead or left. Contact with it merges two pools, as a join does. */
export function isMissed(core: GossipCore, name: string): boolean {
  const state = core.table.get(name)?.state;
  return state !== "alive" && state !== "suspect";
}

/**
 * Merges another member's state, and returns the veto if it is refused. A member is vetoed if it breaks an admission
 * rule. In a join, the whole state is refused if any member in it is vetoed. Otherwise only the vetoed member is
 * skipped, unless the state comes from another pool. `joiner` names whichever side is joining or returning after a
 * failure (see `vetoOf`). Events before `eventsFrom` are ignored.
 */
export function mergeState(
  core: GossipCore,
  from: string,
  state: PoolState,
  joiner: string | null,
  isJoin: boolean,
  eventsFrom: number | null,
): Veto | null {
  const fresh = state.members.filter((row) => isNews(core, row)).map(({ member }) => member);
  const vetoed = new Set<string>();
  for (const record of fresh) {
    const veto = vetoOf(record, core.admission, fresh, joiner);
    if (veto === null) continue;
    core.drop(veto.reason);
    // A personal veto refuses the whole state only if the vetoed member sent it itself.
    if (veto.isPersonal === true ? record.name === from : isJoin || veto.isForeign === true) return veto;
    vetoed.add(record.name);
  }
  if (state.time > 0) core.clock.witness(state.time - 1);
  if (state.eventTime > 0) core.eventClock.witness(state.eventTime - 1);
  const news: Update[] = [];
  if (Math.max(core.table.size, state.members.length) > LARGE_POOL) core.merged = news;
  for (const row of state.members) if (!vetoed.has(row.member.name)) mergeRow(core, row, from);
  core.merged = null;
  broadcastMerged(core, news);
  if (eventsFrom !== null) core.events.minTime = Math.max(core.events.minTime, eventsFrom);
  for (const event of state.events) onUserEvent(core, event);
  return null;
}

function isNews(core: GossipCore, { member, state }: MemberRow): boolean {
  if ((state !== "alive" && state !== "suspect") || member.name === core.name) return false;
  const known = core.table.get(member.name);
  return known === undefined || isMissed(core, member.name) || !sameRecord(known.record, member);
}

function mergeRow(core: GossipCore, { member, incarnation, state, leaving, time }: MemberRow, from: string): void {
  const { name } = member;
  // A restarted member counts its incarnations from the start, so `onAlive` may take its own row for old news.
  if (name === from || name === core.name) reportSecondAddress(core, member);
  switch (state) {
    case "alive":
      onAlive(core, { type: "alive", incarnation, member }, from);
      break;
    case "suspect":
      // Add the member first, in case it is unknown here.
      onAlive(core, { type: "alive", incarnation, member }, from);
      onSuspect(core, { type: "suspect", name, incarnation, from: core.name });
      break;
    case "dead":
      // The member may be unreachable only from the other side. Give it time to refute.
      onSuspect(core, { type: "suspect", name, incarnation, from: core.name });
      break;
    case "left":
      // The other side of a partition may have force-left a member that is still alive here.
      if (name !== core.name && !isMissed(core, name))
        return onSuspect(core, { type: "suspect", name, incarnation, from: core.name });
      onDead(core, { type: "dead", name, incarnation, from: name });
      break;
  }
  if (time === 0 || core.table.get(name) === undefined) return;
  if (leaving || state === "left") onLeaveIntent(core, { name, time, prune: false });
  else onJoinIntent(core, { name, time });
}
