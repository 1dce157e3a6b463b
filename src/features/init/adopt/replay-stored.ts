// Replays a stopped server's snapshot and log in memory, to learn what it would start with.
import type { StoppedServer } from "../../../cli/io.ts";
import { decode, LOG_ENTRY } from "../../../codec/value.ts";
import { decodeConfiguration, NO_SERVERS } from "../../../raft/configuration.ts";
import { reconcileLog } from "../../../raft/options.ts";
import type { Configuration } from "../../../raft/types.ts";
import { type LoggedCommand, RestoreReader } from "../../../server/snapshots/restore-through-log.ts";
import { loadSnapshot } from "../../../server/snapshots/snapshot-store.ts";
import { StateStore } from "../../../state/store.ts";

/** A single server commits all of its log when it starts. @throws OperationalError if the data is damaged. */
export async function replayStored(
  data: Omit<StoppedServer, "close">,
): Promise<{ store: StateStore; configuration: Configuration }> {
  // The log must then reach back to an older snapshot, which `reconcileLog` checks.
  const skipDamaged = (): void => {};
  const snapshot = await loadSnapshot(data, skipDamaged);
  let store = snapshot?.store ?? new StateStore();
  let configuration = snapshot?.point.configuration ?? NO_SERVERS;
  const restoring = new RestoreReader();
  for (const entry of reconcileLog(data.log, snapshot?.point ?? null).entries) {
    if (entry.index <= (snapshot?.point.index ?? 0)) continue;
    restoring.passed(entry);
    if (entry.kind === "config") configuration = decodeConfiguration(entry.data) ?? NO_SERVERS;
    const index = store.lastIndex + 1;
    const command = entry.kind === "command" ? (decode(entry.data, LOG_ENTRY) as LoggedCommand) : null;
    if (command !== null && command.type !== "server.restore") {
      store.apply(index, command);
      continue;
    }
    const restored = command && restoring.take(entry, command);
    if (restored instanceof StateStore) {
      restored.restored(index, store.lasting());
      store = restored;
    } else store.skip(index);
  }
  return { store, configuration };
}
