// Buffers intents of unknown members. An intent is Serf's notice that a member joins or leaves, ordered by Lamport
// time. It can arrive before the member's `alive` update.
import type { GossipCore } from "./core.ts";
import type { Member } from "./member-table.ts";
import type { Intent } from "./pending-exchanges.ts";

/** The maximum number of buffered names. Push-pull repairs the loss of further ones. */
const INTENTS_MAX = 4096;

/** Stores the intent if it is the newest for this name. Returns whether it was stored. */
export function rememberIntent(core: GossipCore, type: Intent["type"], name: string, time: number): boolean {
  const known = core.recentIntents.get(name);
  if (known !== undefined && time <= known.time) return false;
  if (known === undefined && core.recentIntents.size >= INTENTS_MAX) {
    core.drop("overload");
    return false;
  }
  core.recentIntents.set(name, { type, time, heardMs: core.now });
  return true;
}

/** Applies any buffered intent to a member that has just joined. */
export function recallIntent(core: GossipCore, member: Member): void {
  const intent = core.recentIntents.get(member.record.name);
  if (intent === undefined) return;
  core.recentIntents.delete(member.record.name);
  if (intent.time <= member.intentTime) return;
  member.intentTime = intent.time;
  member.leaving = intent.type === "leave-intent";
}

/** Drops expired intents whose member never appeared. */
export function expireIntents(core: GossipCore): void {
  for (const [name, { heardMs }] of core.recentIntents) {
    if (core.now - heardMs >= core.timings.recentIntentMs) core.recentIntents.delete(name);
  }
}
