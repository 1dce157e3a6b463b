// The slow timers, which reap long-gone members and reconnect to failed ones (Serf). The leader then removes a reaped
// member from the catalog, in `server/leader/sync-and-reap-nodes.ts`.
import { durationMs } from "../util/duration.ts";
import type { GossipCore } from "./core.ts";
import type { Member } from "./member-table.ts";
import { isSpoke } from "./member-table.ts";
import { forget } from "./membership.ts";
import { exchangeAll } from "./push-pull.ts";
import { expireIntents } from "./recent-intents.ts";
import { LARGE_POOL } from "./scaling.ts";

/** Removes failed and left members whose retention time has passed. */
export function onReapTimeout(core: GossipCore): void {
  core.reapAtMs = core.now + core.timings.reapIntervalMs;
  expireIntents(core);
  for (const member of core.table.gone) {
    if (member !== core.self && core.now - member.changedMs >= keptMs(core, member)) forget(core, member);
  }
}

function keptMs(core: GossipCore, member: Member): number {
  if (member.state === "left") return core.timings.tombstoneTimeoutMs;
  const tag = core.options.reconnectTimeoutTag;
  const stated = tag === null ? undefined : member.record.tags[tag];
  if (stated === undefined) return core.timings.reconnectTimeoutMs;
  try {
    const ms = durationMs(stated);
    return ms > 0 ? ms : core.timings.reconnectTimeoutMs;
  } catch {
    return core.timings.reconnectTimeoutMs;
  }
}

/** Tries to reconnect to one failed member. Live members share this work, so each tries less often in a large pool. */
export function onReconnectTimeout(core: GossipCore): void {
  core.reconnectAtMs = core.now + core.timings.reconnectIntervalMs;
  // Spokes do not reconnect to failed members.
  if (core.uplink !== null) return;
  const failed = core.table.gone.filter((member) => member.state === "dead" && !isSpoke(member.record));
  if (failed.length === 0) return;
  if (core.random.below(core.table.reachable) >= failed.length) return;
  const { name, address } = (failed[core.random.below(failed.length)] as Member).record;
  if (core.table.size <= LARGE_POOL) return exchangeAll(core, address);
  // Most attempts fail, so a large state is built only once a question without side effects has been answered.
  const question = { type: "who-holds", from: core.name, name } as const;
  core.call(address, question, core.timings.pushPullTimeoutMs, { type: "reconnect", address }, []);
}
