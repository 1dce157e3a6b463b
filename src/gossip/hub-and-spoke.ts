// Spokes are members that cannot be called. A spoke calls its hub every probe interval and gets all updates in the
// replies. Other members do not probe a spoke, so the hub reports a spoke that goes silent. If the hub fails, the
// spoke becomes suspect and must find a new hub before the suspicion expires.
import type { GossipCore } from "./core.ts";
import { isSpoke, type Member } from "./member-table.ts";
import { changeSelf, onSuspect } from "./membership.ts";
import { LAN_TIMINGS } from "./options.ts";
import { startPushPull } from "./push-pull.ts";
import { takeUpdates } from "./spreading.ts";
import type { Uplink } from "./pending-exchanges.ts";

/** A spoke becomes suspect after this many silent intervals. */
const SILENT_INTERVALS = 3;
/** A spoke calls at least this often. A hub never expects more frequent calls, whatever its own probe interval. */
const SPOKE_INTERVAL_MS = LAN_TIMINGS.probeIntervalMs;
/** A spoke seeks a new hub after this many consecutive failed calls. */
const FAILURES_MAX = 2;

// -------------------------------------------------------------------------------------------------------- the hub

/** Records contact with one of this member's spokes. */
export function heardSpoke(core: GossipCore, name: string): void {
  const outbox = core.table.get(name)?.outbox ?? null;
  if (outbox !== null) outbox.heardMs = core.now;
}

/** Suspects spokes that have gone silent. */
export function onSpokeTimeout(core: GossipCore): void {
  const { probeIntervalMs } = core.timings;
  core.spokeCheckAtMs = Infinity;
  const silentMs = core.awareness.scaleMs(SILENT_INTERVALS * Math.max(probeIntervalMs, SPOKE_INTERVAL_MS));
  for (const { outbox, state, record, incarnation } of core.table.spokes) {
    if (outbox === null) continue;
    core.spokeCheckAtMs = core.now + probeIntervalMs;
    if (state === "alive" && core.now - outbox.heardMs > silentMs) {
      onSuspect(core, { type: "suspect", name: record.name, incarnation, from: core.name });
    }
  }
}

// ---------------------------------------------------------------------------------------------------------- the spoke

/** Makes the named member this spoke's hub and announces the change. */
export function setHub(core: GossipCore, uplink: Uplink, name: string): void {
  uplink.hub = name;
  uplink.received = 0;
  uplink.failures = 0;
  uplink.atMs = core.now;
  if (core.self.record.hub !== name && core.leaving === null) changeSelf(core, { hub: name });
}

/** Calls the hub when the spoke's timer fires. */
export function onHubTimeout(core: GossipCore, uplink: Uplink): void {
  const intervalMs = Math.min(core.timings.probeIntervalMs, SPOKE_INTERVAL_MS);
  uplink.atMs = core.now + intervalMs;
  if (uplink.isCalling || uplink.hub === null) return;
  const hub = core.table.get(uplink.hub);
  if (hub === undefined || hub.state === "left" || hub.state === "dead") return seekHub(core, uplink);
  const { updates, items } = takeUpdates(core, hub);
  const target = hub.record.name;
  const message = { type: "ping", from: core.name, target, updates, received: uplink.received } as const;
  uplink.isCalling = true;
  core.call(hub.record.address, message, intervalMs, { type: "hub", uplink }, items);
}

/** Handles the hub's reply. `sequence` is null if the call failed. */
export function onHubAnswer(core: GossipCore, uplink: Uplink, sequence: number | null): void {
  uplink.isCalling = false;
  if (sequence !== null) {
    uplink.received = sequence;
    uplink.failures = 0;
    core.awareness.apply(-1);
    return;
  }
  uplink.failures += 1;
  core.awareness.apply(1);
  if (uplink.failures >= FAILURES_MAX) seekHub(core, uplink);
}

/** Calls another member, which becomes the hub if it replies. Falls back to the old hub or a failed member. */
function seekHub(core: GossipCore, uplink: Uplink): void {
  const { hubTag } = core.options;
  const fits = (member: Member): boolean =>
    member.state !== "left" &&
    member !== core.self &&
    !isSpoke(member.record) &&
    (hubTag === null || member.record.tags[hubTag.tag] === hubTag.value);
  const isOther = ({ state, record }: Member): boolean => state === "alive" && record.name !== uplink.hub;
  const [other] = core.table.pick(1, core.random, (member) => isOther(member) && fits(member));
  const member = other ?? core.table.pick(1, core.random, fits)[0];
  if (member === undefined) return;
  uplink.isCalling = true;
  startPushPull(core, member.record.address, false, { type: "change-hub", uplink, member });
}

/** Suspects a candidate that did not reply. Spokes do not probe, so this is how they learn that no hub is left. */
export function onHubMissed(core: GossipCore, uplink: Uplink, { record, incarnation }: Member): void {
  uplink.isCalling = false;
  onSuspect(core, { type: "suspect", name: record.name, incarnation, from: core.name });
}
