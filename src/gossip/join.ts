// Joining a pool through any of its members.
import type { GossipCore } from "./core.ts";
import { announceJoin } from "./join-leave-intents.ts";
import { startPushPull } from "./push-pull.ts";
import type { JoinFailure } from "./types.ts";
import type { JoinAttempt } from "./pending-exchanges.ts";

/** Calls all addresses in parallel, except this member's own. */
export function onJoin(core: GossipCore, ref: number, addresses: readonly string[], ignoreOld: boolean): void {
  const others = new Set(addresses);
  others.delete(core.self.record.address);
  const join: JoinAttempt = { ref, ignoreOld, open: others.size, contacted: 0, failures: [] };
  for (const address of others) startPushPull(core, address, true, { type: "push-pull", address, join });
  if (others.size === 0) settleJoin(core, join);
}

/** Records the result for one address. `failure` is null on success. */
export function onJoinAnswer(core: GossipCore, join: JoinAttempt, failure: JoinFailure | null): void {
  join.open -= 1;
  if (failure === null) join.contacted += 1;
  else join.failures.push(failure);
  if (join.open === 0) settleJoin(core, join);
}

function settleJoin(core: GossipCore, join: JoinAttempt): void {
  const { ref, contacted, failures } = join;
  if (contacted > 0 && core.leaving === null) announceJoin(core);
  core.emit({ type: "joined", ref, contacted, failures });
}
