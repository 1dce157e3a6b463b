// Log lines for problems that need an operator: what happened, how the server behaves meanwhile, and how to fix it.
import type { OperationalError } from "../../types/error.ts";
import type { ConsensusHost } from "./consensus-host.ts";
import type { RaftMembers } from "../group/operator-raft.ts";
import type { ServerOptions } from "../server-options.ts";

/** The delay before reporting lost data. A server that missed the bootstrap is also empty for a short time. */
const LOST_FOR_SURE_MS = 5000;
/** The least time between two warnings about the same stalled server. */
const STALL_REPEAT_MS = 60_000;

interface OperatorLog extends Pick<ConsensusHost, "spaceChanged" | "peerLostData"> {
  snapshotDamaged(name: string, error: unknown): void;
  /** Entries up to `index` cannot be read back. */
  entriesUnreadable(index: number, error: unknown): void;
  /** A silent server has accepted a connection. */
  peerStalled(id: string): void;
}

/** @param addressOf returns a server's address, or null if it is unknown. */
export function operatorLog(
  { log, timers, slowLink }: Pick<ServerOptions, "log" | "timers" | "slowLink">,
  group: Pick<RaftMembers, "nameOf" | "isLost">,
  addressOf: (id: string) => string | null,
): OperatorLog {
  const about = (id: string) => ({ id, name: group.nameOf(id), address: addressOf(id) ?? "" });
  const warnedAtMs = new Map<string, number>();
  let unreadableIndex = 0;
  return {
    entriesUnreadable(index: number, error: unknown): void {
      if (index <= unreadableIndex) return;
      unreadableIndex = index;
      log("error", "failed to read entries for another server, which gets a snapshot instead: check this disk", {
        index,
        error,
      });
    },
    peerStalled(id: string): void {
      if (timers.now < (warnedAtMs.get(id) ?? -Infinity) + STALL_REPEAT_MS) return;
      warnedAtMs.set(id, timers.now);
      const link = slowLink?.(addressOf(id) ?? "") ?? null;
      // The silence may also be this server's own stall.
      log("warn", 'a server seems slow: "proconsul doctor" tells whether a link, a disk or a process is the cause', {
        ...about(id),
        ...(link !== null && { link }),
      });
    },
    spaceChanged(error: OperationalError | null): void {
      if (error === null) log("info", "the log has space again");
      else
        log("error", "the disk is full: this server takes no writes and cannot be the leader until it has space", {
          error,
        });
    },
    peerLostData: (id) =>
      void timers.after(LOST_FOR_SURE_MS, () => {
        if (!group.isLost(id)) return;
        log(
          "error",
          `a server has lost its data and receives no entries: remove it with "proconsul operator raft remove-peer -id=${id}", ` +
            "or delete the file node-id in its data directory and start it again",
          about(id),
        );
      }),
    snapshotDamaged: (name, error) => log("error", "snapshot is damaged and was skipped", { name, error }),
  };
}
