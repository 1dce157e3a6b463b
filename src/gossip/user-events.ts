// User events, broadcast to the whole pool (Serf). Each member delivers an event once, in no guaranteed order.
import type { GossipCore } from "./core.ts";
import { textSize } from "./update-size.ts";
import { broadcast } from "./spreading.ts";
import type { GossipEvent } from "./types.ts";

/** Delivers an event unless it is a duplicate or too old. Returns true if it should be rebroadcast. */
export function onUserEvent(core: GossipCore, event: GossipEvent): boolean {
  if (!core.eventClock.witness(event.time) || !core.events.add(event, core.eventClock.time)) return false;
  const { time, name, payload, coalesce } = event;
  core.emit({ type: "user-event", time, name, payload, coalesce });
  return true;
}

/** Broadcasts an event. Returns false if it is too large. */
export function sendUserEvent(core: GossipCore, name: string, payload: Uint8Array, coalesce: boolean): boolean {
  if (textSize(name) + payload.length > core.options.limits.userEventBytes) return false;
  const event: GossipEvent = { type: "user-event", time: core.eventClock.next(), name, payload, coalesce };
  onUserEvent(core, event);
  broadcast(core, event);
  return true;
}
