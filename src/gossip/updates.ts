// Dispatches updates from other members. An invalid update is dropped without affecting the rest of its message.
import type { GossipCore } from "./core.ts";
import { onJoinIntent, onLeaveIntent } from "./join-leave-intents.ts";
import { onAlive, onDeadRumour, onSuspect } from "./membership.ts";
import { isUpdate } from "./message-check.ts";
import { broadcast, broadcastArrival } from "./spreading.ts";
import type { Update } from "./types.ts";
import { onUserEvent } from "./user-events.ts";

/** Applies the updates in a message. */
export function onUpdates(core: GossipCore, { from, updates }: { from: string; updates: readonly Update[] }): void {
  for (const update of updates) {
    if (isUpdate(update, core.options.limits)) onUpdate(core, update, from);
    else core.drop("malformed");
  }
}

function onUpdate(core: GossipCore, update: Update, from: string): void {
  switch (update.type) {
    case "alive":
      return onAlive(core, update, from);
    case "suspect":
      return onSuspect(core, update);
    case "dead":
      return onDeadRumour(core, update);
    case "join-intent":
      return passOn(core, update, onJoinIntent(core, update));
    case "leave-intent":
      return passOn(core, update, onLeaveIntent(core, update));
    case "user-event":
      return passOn(core, update, onUserEvent(core, update));
  }
}

function passOn(core: GossipCore, update: Update, isNews: boolean): void {
  if (!isNews) core.drop("stale");
  else if (update.type === "join-intent") broadcastArrival(core, update);
  else broadcast(core, update);
}
