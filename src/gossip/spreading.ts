// Dissemination (SWIM §4.1, memberlist's gossip). Updates are piggybacked on calls and replies, and also sent on their
// own while any are queued. A message to a suspect starts with the suspicion (Lifeguard's buddy system), so that it can
// refute immediately.
import type { GossipCore } from "./core.ts";
import type { Member } from "./member-table.ts";
import { isSpoke, isReachable } from "./member-table.ts";
import { LARGE_POOL } from "./scaling.ts";
import type { Update } from "./types.ts";
import { type QueuedUpdate, unsent } from "./update-queue.ts";

/** Replies are a spoke's only source of updates, so they get this multiple of the piggyback budget. */
const SPOKE_BUDGETS = 8;
/** A queue of this length takes seconds to drain. In a large pool, news of joins is then not added to it. */
const BACKLOG = 128;
/** A merge that brings more news than this is not rebroadcast in a large pool. */
const MERGED_NEWS_MAX = 32;
/** When news is left to push-pull, the next exchange comes early: after about this share of `pushPullIntervalMs`. */
const CATCH_UP_SHARE = 0.1;

/** Queues an update for broadcast. Returns the queue item, or null if the update need not be sent. */
export function broadcast(core: GossipCore, update: Update): QueuedUpdate | null {
  // A spoke does not pass on what it hears about other members.
  if (core.uplink !== null && core.isHearing && subjectOf(update) !== core.name) return null;
  // A large pool's state is being merged. `broadcastMerged` decides afterwards how its news is spread.
  if (core.merged !== null && subjectOf(update) !== core.name) {
    core.merged.push(update);
    return null;
  }
  const item = core.queue.put(update);
  tellSpokes(core, item);
  if (core.uplink !== null) {
    core.uplink.atMs = Math.min(core.uplink.atMs, core.now + core.timings.gossipIntervalMs);
  } else if (core.gossipAtMs === Infinity) {
    core.gossipAtMs = core.now + core.random.below(Math.max(1, Math.floor(core.timings.gossipIntervalMs)));
  }
  return item;
}

/**
 * Broadcasts that a member has joined or returned. In a large pool with a long queue, that would delay suspicions and
 * refutations, so push-pull spreads it instead.
 */
export function broadcastArrival(core: GossipCore, update: Update): void {
  const isStorm = core.queue.size >= BACKLOG && core.table.size > LARGE_POOL;
  if (isStorm && core.merged === null) leaveToPushPull(core, update);
  else broadcast(core, update);
}

/** Broadcasts the news of a merge in a large pool, unless push-pull will spread so much of it sooner. */
export function broadcastMerged(core: GossipCore, updates: readonly Update[]): void {
  for (const update of updates) {
    if (updates.length > MERGED_NEWS_MAX) leaveToPushPull(core, update);
    else broadcast(core, update);
  }
}

/** Keeps an update out of the queue, and brings the next push-pull forward instead. */
function leaveToPushPull(core: GossipCore, update: Update): void {
  core.queue.supersede(update);
  if (core.spokeCheckAtMs < Infinity) tellSpokes(core, unsent(update));
  const firstMs = CATCH_UP_SHARE * core.timings.pushPullIntervalMs;
  if (core.catchUpMs === firstMs) return;
  core.catchUpMs = firstMs;
  core.pushPullAtMs = Math.min(core.pushPullAtMs, core.now + firstMs * (0.5 + core.random.float()));
}

function tellSpokes(core: GossipCore, item: QueuedUpdate): void {
  // This timer runs only while this member has spokes.
  if (core.spokeCheckAtMs < Infinity) for (const spoke of core.table.spokes) spoke.outbox?.put(item);
}

function subjectOf(update: Update): string {
  return update.type === "alive" ? update.member.name : update.name;
}

/** If `member` is considered suspect or dead, returns the update that tells it so. */
function warningFor(core: GossipCore, member: Member | undefined): Update | null {
  if (member === undefined || !core.timings.buddySystem) return null;
  const { state, incarnation, record } = member;
  if (state === "suspect") return { type: "suspect", name: record.name, incarnation, from: core.name };
  if (state === "dead") return { type: "dead", name: record.name, incarnation, from: core.name };
  return null;
}

function isSameNews(update: Update, warning: Update): boolean {
  return update.type === warning.type && subjectOf(update) === subjectOf(warning);
}

function withWarning(warning: Update | null, items: readonly QueuedUpdate[]): Update[] {
  const updates = warning === null ? [] : [warning];
  for (const { update } of items) if (warning === null || !isSameNews(update, warning)) updates.push(update);
  return updates;
}

/** Takes updates for a call to `member`. Pass `items` to `GossipCore.call`. */
export function takeUpdates(
  core: GossipCore,
  member: Member | undefined,
): { updates: Update[]; items: QueuedUpdate[] } {
  const items = core.queue.take(core.options.limits.piggybackBytes, core.retransmitLimit);
  return { updates: withWarning(warningFor(core, member), items), items };
}

/** Selects updates for a reply to the named member. `received` comes from a spoke's request. */
export function answerUpdates(core: GossipCore, name: string, received = 0): { updates: Update[]; sequence: number } {
  const { piggybackBytes } = core.options.limits;
  const member = core.table.get(name);
  const warning = warningFor(core, member);
  if (member !== undefined && member.outbox !== null) {
    const { updates, sequence } = member.outbox.take(received, SPOKE_BUDGETS * piggybackBytes);
    return { updates: warning === null ? updates : [warning, ...updates], sequence };
  }
  return { updates: withWarning(warning, core.queue.peek(piggybackBytes, core.retransmitLimit)), sequence: 0 };
}

/** Sends queued updates to a few random members. The timer stops when there are no updates or no recipients. */
export function onGossipTimeout(core: GossipCore): void {
  const { gossipNodes, gossipIntervalMs, gossipToTheDeadMs } = core.timings;
  core.gossipAtMs = Infinity;
  if (core.queue.size === 0) return;
  const lives = (member: Member): boolean =>
    isReachable(member) || (member.state === "dead" && core.now - member.changedMs < gossipToTheDeadMs);
  const members = core.table.pick(
    gossipNodes,
    core.random,
    (member) => member !== core.self && !isSpoke(member.record) && lives(member),
  );
  if (members.length === 0) return;
  core.gossipAtMs = core.now + gossipIntervalMs;
  for (const member of members) tell(core, member);
}

/** Sends queued updates to one member, preceded by any warning for it. */
export function tell(core: GossipCore, member: Member): void {
  // Do not pile calls on a slow member. A spoke polls for its updates.
  if (member.isBeingTold || isSpoke(member.record)) return;
  const { updates, items } = takeUpdates(core, member);
  if (updates.length === 0) return;
  member.isBeingTold = true;
  const message = { type: "rumours", from: core.name, updates } as const;
  core.call(member.record.address, message, core.timings.probeIntervalMs, { type: "rumours", member }, items);
}
