// Graceful leave (Serf). The member first broadcasts an intent, so that others can tell the leave from a failure, and
// then the leave itself. It waits for enough acknowledgements of each, and then for the leave to propagate.
import type { GossipCore } from "./core.ts";
import { broadcast } from "./spreading.ts";
import type { Leaving } from "./pending-exchanges.ts";

/** Handles the `leave` input. */
export function onLeave(core: GossipCore): void {
  if (core.leaving !== null) return core.drop("unexpected");
  const { self } = core;
  const time = core.clock.next();
  self.leaving = true;
  self.intentTime = time;
  core.leaving = { phase: "intent", waitsFor: null, deadlineMs: core.now + core.timings.leaveTimeoutMs };
  // There is no other member to notify.
  if (core.table.reachable <= 1) return end(core, core.leaving);
  core.leaving.waitsFor = broadcast(core, { type: "leave-intent", name: core.name, time, prune: false });
}

/** Moves to the next phase on acknowledgement or timeout. Called at the end of every step. */
export function settleLeave(core: GossipCore, leaving: Leaving): void {
  // An update leaves the queue once enough members have acknowledged it.
  const isDone = leaving.waitsFor?.next === null;
  if (leaving.phase === "left" || (!isDone && core.now < leaving.deadlineMs)) return;
  if (leaving.phase === "intent") {
    leaving.phase = "leave";
    const { incarnation } = core.self;
    leaving.waitsFor = broadcast(core, { type: "dead", name: core.name, incarnation, from: core.name });
    // The intent and the leave share one timeout. With one each, a member whose peers have stopped would wait so long
    // that `docker stop` would kill it.
    settleLeave(core, leaving);
  } else if (leaving.phase === "leave") {
    leaving.phase = "propagate";
    leaving.deadlineMs = core.now + core.timings.leavePropagateMs;
    leaving.waitsFor = null;
  } else {
    end(core, leaving);
  }
}

function end(core: GossipCore, leaving: Leaving): void {
  leaving.phase = "left";
  leaving.waitsFor = null;
  leaving.deadlineMs = Infinity;
  core.table.setState(core.self, "left", core.now);
  core.emit({ type: "left" });
}
