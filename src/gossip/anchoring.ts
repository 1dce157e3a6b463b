// Leaves are members that cannot be called. A leaf calls its anchor every probe interval and gets all updates in the
// replies. Other members do not probe a leaf, so the anchor reports a leaf that goes silent. If the anchor fails, the
// leaf becomes suspect and must find a new anchor before the suspicion expires.
import type { GossipCore } from "./core.ts";
import { isLeaf, type Member } from "./member-table.ts";
import { changeSelf, onSuspect } from "./membership.ts";
import { LAN_TIMINGS } from "./options.ts";
import { startPushPull } from "./push-pull.ts";
import { takeUpdates } from "./spreading.ts";
import type { Anchoring } from "./pending-exchanges.ts";

/** A leaf becomes suspect after this many silent intervals. */
const SILENT_INTERVALS = 3;
/** A leaf calls at least this often. An anchor never expects more frequent calls, whatever its own probe interval. */
const LEAF_INTERVAL_MS = LAN_TIMINGS.probeIntervalMs;
/** A leaf seeks a new anchor after this many consecutive failed calls. */
const FAILURES_MAX = 2;

// -------------------------------------------------------------------------------------------------------- the anchor

/** Records contact with one of this member's leaves. */
export function heardLeaf(core: GossipCore, name: string): void {
  const outbox = core.table.get(name)?.outbox ?? null;
  if (outbox !== null) outbox.heardMs = core.now;
}

/** Suspects leaves that have gone silent. */
export function onLeafTimeout(core: GossipCore): void {
  const { probeIntervalMs } = core.timings;
  core.leafCheckAtMs = Infinity;
  const silentMs = core.awareness.scaleMs(SILENT_INTERVALS * Math.max(probeIntervalMs, LEAF_INTERVAL_MS));
  for (const { outbox, state, record, incarnation } of core.table.leaves) {
    if (outbox === null) continue;
    core.leafCheckAtMs = core.now + probeIntervalMs;
    if (state === "alive" && core.now - outbox.heardMs > silentMs) {
      onSuspect(core, { type: "suspect", name: record.name, incarnation, from: core.name });
    }
  }
}

// ---------------------------------------------------------------------------------------------------------- the leaf

/** Makes the named member this leaf's anchor and announces the change. */
export function setAnchor(core: GossipCore, anchoring: Anchoring, name: string): void {
  anchoring.anchor = name;
  anchoring.received = 0;
  anchoring.failures = 0;
  anchoring.atMs = core.now;
  if (core.self.record.anchor !== name && core.leaving === null) changeSelf(core, { anchor: name });
}

/** Calls the anchor when the leaf's timer fires. */
export function onAnchorTimeout(core: GossipCore, anchoring: Anchoring): void {
  const intervalMs = Math.min(core.timings.probeIntervalMs, LEAF_INTERVAL_MS);
  anchoring.atMs = core.now + intervalMs;
  if (anchoring.isCalling || anchoring.anchor === null) return;
  const anchor = core.table.get(anchoring.anchor);
  if (anchor === undefined || anchor.state === "left" || anchor.state === "dead") return seekAnchor(core, anchoring);
  const { updates, items } = takeUpdates(core, anchor);
  const target = anchor.record.name;
  const message = { type: "ping", from: core.name, target, updates, received: anchoring.received } as const;
  anchoring.isCalling = true;
  core.call(anchor.record.address, message, intervalMs, { type: "anchor", anchoring }, items);
}

/** Handles the anchor's reply. `sequence` is null if the call failed. */
export function onAnchorAnswer(core: GossipCore, anchoring: Anchoring, sequence: number | null): void {
  anchoring.isCalling = false;
  if (sequence !== null) {
    anchoring.received = sequence;
    anchoring.failures = 0;
    core.awareness.apply(-1);
    return;
  }
  anchoring.failures += 1;
  core.awareness.apply(1);
  if (anchoring.failures >= FAILURES_MAX) seekAnchor(core, anchoring);
}

/** Calls another member, which becomes the anchor if it replies. Falls back to the old anchor or a failed member. */
function seekAnchor(core: GossipCore, anchoring: Anchoring): void {
  const { anchorTag } = core.options;
  const fits = (member: Member): boolean =>
    member.state !== "left" &&
    member !== core.self &&
    !isLeaf(member.record) &&
    (anchorTag === null || member.record.tags[anchorTag.tag] === anchorTag.value);
  const isOther = ({ state, record }: Member): boolean => state === "alive" && record.name !== anchoring.anchor;
  const [other] = core.table.pick(1, core.random, (member) => isOther(member) && fits(member));
  const member = other ?? core.table.pick(1, core.random, fits)[0];
  if (member === undefined) return;
  anchoring.isCalling = true;
  startPushPull(core, member.record.address, false, { type: "re-anchor", anchoring, member });
}

/** Suspects a candidate that did not reply. Leaves do not probe, so this is how they learn that no anchor is left. */
export function onAnchorMissed(core: GossipCore, anchoring: Anchoring, { record, incarnation }: Member): void {
  anchoring.isCalling = false;
  onSuspect(core, { type: "suspect", name: record.name, incarnation, from: core.name });
}
