// To save memory, the Raft machine releases the data of large entries once they are applied. This reads that data back
// from the stored log, for example for a follower that lacks those entries.
import type { LogStore } from "../../platform.ts";
import type { Entry, LogEntry, RaftEffect, RaftInput, ReleasedEntry } from "../../raft/types.ts";
import { OperationalError } from "../../types/error.ts";
import type { ConsensusHost } from "./consensus-host.ts";

/** Carries out a `read-entries`, and returns the machine's answer. */
export async function readForPeer(
  host: Pick<ConsensusHost, "platform" | "unreadable">,
  { peer, entries }: Extract<RaftEffect, { type: "read-entries" }>,
  isStillNeeded: (index: number) => boolean,
): Promise<RaftInput> {
  try {
    return { type: "entries-read", peer, entries: await readBack(host.platform.log, entries) };
  } catch (error) {
    // A compaction may have taken the first entries meanwhile. That is no fault, and the machine sends a snapshot.
    if (!isStillNeeded(entries[0]!.index)) return { type: "entries-read", peer, entries: [] };
    const { index } = entries.findLast(({ data }) => data === null)!;
    host.unreadable?.(index, error);
    return { type: "entries-unreadable", peer, index };
  }
}

/**
 * Returns the same entries with their data. They must be in order.
 * @throws OperationalError if the log is damaged or unreadable, or has been compacted meanwhile.
 */
export async function readBack(log: LogStore, entries: readonly LogEntry[]): Promise<Entry[]> {
  const released = entries.filter((entry): entry is ReleasedEntry => entry.data === null);
  const [first] = released;
  const stored = first === undefined ? [] : await log.large?.read(first.index, released.at(-1)!.index);
  const byIndex = new Map(stored?.map((entry) => [entry.index, entry]));
  return entries.map((entry) => {
    if (entry.data !== null) return entry;
    const found = byIndex.get(entry.index);
    if (found?.term === entry.term && found.data.length === entry.bytes) return found;
    throw new OperationalError("storage-failed", `The stored log lacks entry ${entry.index} of term ${entry.term}`);
  });
}
