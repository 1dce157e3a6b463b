// Restores a snapshot that Consul wrote.
import type { Agent } from "../../agent/agent.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Origin } from "../../rpc/request.ts";
import { checkConsulSize } from "../../server/snapshots/restore-into-tables.ts";
import { checkRoom, isTight } from "../../server/snapshots/restore-memory.ts";
import type { Restored, RestoreOptions } from "../../types/restore-access.ts";
import { conversionBytes, convertConsulState } from "./consul-snapshot.ts";

/** Runs on the leader. @throws OperationalError if the snapshot is malformed or too large. */
export async function restoreConsulState(
  agent: Agent,
  state: Uint8Array,
  origin: Origin,
  options: RestoreOptions = {},
): Promise<Restored> {
  const { serverRole, log, platform, timers } = agent;
  if (traitsOf(platform).storesRows) checkConsulSize(state.length);
  // Converting a tiny key takes more memory than `isTight` expects for its size, so the size counts twice.
  if (options.isForced !== true && isTight(platform.host, 2 * state.length))
    checkRoom(platform.host, { bytes: await conversionBytes(timers, state) });
  const { snapshot, leftOut } = await convertConsulState(timers, state);
  const Access = await serverRole.restore(snapshot, origin, options);
  // The losses are logged too, because Consul's own command line ignores the reply.
  for (const { What, Count } of options.isDryRun === true ? [] : leftOut)
    log.warn("left out of the restored Consul snapshot", { what: What, count: Count });
  return { LeftOut: leftOut, Access };
}
