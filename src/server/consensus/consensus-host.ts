// What `Consensus` needs from the server or witness that owns it.
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Configuration, Entry, Message, Role, SnapshotPoint } from "../../raft/types.ts";
import type { OperationalError } from "../../types/error.ts";
import type { RaftMetrics } from "./raft-metrics.ts";

/** A pending proposal. It is either passed to `apply` with its entry, or failed. */
export interface PendingProposal {
  readonly data: Uint8Array;
  failed(error: OperationalError): void;
}

/** The owner of a Raft instance. */
export interface ConsensusHost {
  readonly platform: Pick<Platform, "now" | "log">;
  readonly timers: Timers;
  /** A witness has none. */
  readonly metrics?: RaftMetrics;
  /** Applies a committed entry. `proposal` is set if this server proposed it and is still waiting. */
  apply(entry: Entry, proposal: PendingProposal | null): void;
  roleChanged(role: Role, term: number, leader: string | null): void;
  configurationChanged(configuration: Configuration): void;
  /** Sends a message to another server. Delivery is not guaranteed. */
  send(to: string, message: Message): void;
  /** Finds out whether another server accepts connections, as `Platform.knock` does. A witness cannot. */
  probe?(id: string, holdMs: number, told: (isOpen: boolean) => void): void;
  /** Sends the newest snapshot to another server. Must always call `snapshotSent` afterwards. */
  sendSnapshot(to: string, term: number): void;
  /** Replaces the store with a received snapshot, unless the store is already at or past it. */
  install(snapshot: SnapshotPoint): void;
  /** A received snapshot is not needed and may be deleted. */
  snapshotRefused(index: number): void;
  /** The disk became full, or has space again (null). The server keeps running. */
  spaceChanged(error: OperationalError | null): void;
  /** The log was refused a write for lack of space. It is called for each refusal. */
  spaceWanted?(): void;
  /**
   * Entries up to `index`, which were dropped from memory, cannot be read back from the disk. A snapshot that covers
   * them lets the log do without them.
   */
  unreadable?(index: number, error: unknown): void;
  /** A peer has lost its data, which needs an operator. */
  peerLostData(id: string): void;
  /** The server must stop: an invariant is broken, or the disk is in an unknown state. */
  failed(error: unknown): void;
}
