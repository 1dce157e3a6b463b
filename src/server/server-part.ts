// What a server tells its parts. The leader's duties, reads and features all listen in this one way.
import type { PeerDispatcher } from "../rpc/wire/peer-calls.ts";
import type { Change } from "../state/change.ts";

/** Parts are called in the order in which they were added. None may throw, or propose while an entry is applied. */
export interface ServerPart {
  /** Registers the calls that it takes from other agents. */
  serve?(dispatcher: PeerDispatcher): void;
  /** The log and the store are loaded. */
  started?(): void;
  /** This server leads, and has applied everything from earlier terms. */
  led?(): void;
  /** This server no longer leads. */
  lost?(): void;
  /** The role, the term or the leader has changed. @param isKnown there is a leader, which may be this server. */
  leaderChanged?(isKnown: boolean): void;
  /** The group's configuration has changed. */
  groupChanged?(): void;
  /** An entry has been applied without replacing the store. This runs for every write, so it must be cheap. */
  applied?(logIndex: number): void;
  /** The store now refuses other requests: see state/commands/source-of-truth-fence.ts. `changed` follows. */
  fenceMoved?(hasFrozenOrThawed: boolean): void;
  /** A command has changed rows. `index` is the store's index. */
  changed?(changes: readonly Change[], topics: readonly string[], index: number): void;
  /** A command of this size has been applied, and its writer has the result. */
  commandDone?(bytes: number): void;
  /** Another store has taken the place of the old one: at the start, from the leader, or by a restore. */
  replaced?(logIndex: number): void;
  /** That store came from an operator's restore. */
  restored?(): void;
  /** A restore that this leader wrote is complete, so parts may write again. */
  restoreDone?(): void;
  /** The server stops or has failed. If it leads, `lost` follows. */
  stop?(): void;
}
