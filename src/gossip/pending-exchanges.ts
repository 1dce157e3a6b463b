// The state of the exchanges that a member has begun and not yet finished.
import type { Member } from "./member-table.ts";
import type { JoinFailure } from "./types.ts";
import type { QueuedUpdate } from "./update-queue.ts";

/** The state of a spoke's link to its hub. */
export interface Uplink {
  /** The hub's name, or null if there is none yet. */
  hub: string | null;
  /** When the next call is due. */
  atMs: number;
  /** The sequence number of the last reply. */
  received: number;
  /** Failed calls in a row. After a few, the spoke looks for another hub. */
  failures: number;
  isCalling: boolean;
}

/** Another address claims this member's name. Other members vote on which of the two keeps it. */
export interface NameConflict {
  readonly otherAddress: string;
  readonly incarnation: number;
  open: number;
  /** The votes for this member's address, and below for the other. `open` counts the votes still awaited. */
  forSelf: number;
  forOther: number;
}

/** The newest intent received for a name: Serf's notice that a member joins or leaves, with its Lamport time. */
export interface Intent {
  readonly type: "join-intent" | "leave-intent";
  readonly time: number;
  readonly heardMs: number;
}

/**
 * A `join` in progress. `open` counts the addresses whose calls have not ended, and `contacted` those that succeeded.
 */
export interface JoinAttempt {
  readonly ref: number;
  /** Skips user events from before the join. */
  readonly ignoreOld: boolean;
  open: number;
  contacted: number;
  readonly failures: JoinFailure[];
}

/** A leave in progress. `phase` names what it is waiting for. */
export interface Leaving {
  phase: "intent" | "leave" | "propagate" | "left";
  /** The update that must be acknowledged in this phase. */
  waitsFor: QueuedUpdate | null;
  /** When this phase times out. */
  deadlineMs: number;
}

/** A probe in progress. There is at most one. */
export interface Probe {
  readonly member: Member;
  readonly incarnation: number;
  /** When to ask the helpers, which are other members that ping the target for this one. Infinity once asked. */
  helpAtMs: number;
  /** When the probe times out. */
  deadlineMs: number;
  /** The direct call is still pending. Its reply counts until the deadline, since over TCP it may just be late. */
  isDirectOpen: boolean;
  /** Helpers that have not answered yet. */
  helpersOpen: number;
  /** A helper that cannot reach the target replies with a nack. Missing nacks suggest that the fault is local. */
  nacksExpected: number;
  nacks: number;
}
