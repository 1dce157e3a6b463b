// What a server knows only while it leads; it is made at the election and thrown away with the role.
import { findServer } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { Progress } from "./progress.ts";
import { reachedByMajority } from "./quorum.ts";
import { Rounds } from "./rounds.ts";
import type { AppendEntries } from "./types.ts";

/** A read index asked by another server. */
export interface RemoteRead {
  from: string;
  context: number;
}

/** Reads that share one round of heartbeats. */
export interface ReadBatch {
  refs: number[];
  remote: RemoteRead[];
}

export class Leadership {
  /** The index of the noop that opened the term: once it is committed, `commitIndex` is known to be right (§6.4). */
  readonly termStart: number;
  readonly progress: Map<string, Progress> = new Map();
  readonly rounds: Rounds = new Rounds();
  heartbeatDeadlineMs: number;
  /** When followers are told of a commit that no other message told them; Infinity: nothing to tell. */
  notifyDeadlineMs: number = Infinity;
  /** The last heartbeat came late: the quorum check was left out once. */
  wasStalled = false;
  /** The lease is not used before: until then the last leader's lease could last. */
  readonly leaseFromMs: number;
  /** A `TimeoutNow` was sent in this term: its target may be elected in spite of every promise, at any time. */
  isLeaseRevoked = false;
  uncommittedBytes = 0;
  /** The last entry of this term that was sent to anyone. */
  sentIndex = 0;
  /** Witnesses are spoken to like everybody else: the others are not enough, as far as is known (witness.ts). */
  isWitnessNeeded = true;
  /** What the others are to hold soon, and since when. */
  awaited: { index: number; sinceMs: number };
  /** The last message with entries, its size, and where the log ended then. */
  lastAppend: { message: AppendEntries; bytes: number; logEnd: number } | null = null;

  /** Reads that wait for a round. */
  waitingReads: ReadBatch = { refs: [], remote: [] };
  /** Reads whose round is under way, which round it is, and the commit index when it began; null: none. */
  reading: { batch: ReadBatch; round: number; index: number } | null = null;

  /** Room for one number per voter. */
  readonly #values: number[] = [];

  constructor(core: RaftCore) {
    this.termStart = core.log.lastIndex + 1;
    this.heartbeatDeadlineMs = core.now + core.timings.heartbeatMs;
    this.leaseFromMs = core.promiseUntilMs;
    this.awaited = { index: this.termStart, sinceMs: core.now };
    this.syncProgress(core);
  }

  /** Makes the peers those of the configuration in force. One that has left stays until it was told of the commit. */
  syncProgress(core: RaftCore): void {
    for (const { id, witness } of core.configuration.servers) {
      if (id === core.id) continue;
      let progress = this.progress.get(id);
      if (progress === undefined) {
        progress = new Progress(id, core.log.lastIndex + 1, core.now, core.limits);
        this.progress.set(id, progress);
      }
      progress.leavingIndex = 0;
      progress.isWitness = witness === true;
    }
    for (const [id, progress] of this.progress) {
      if (findServer(core.configuration, id) === undefined) progress.leavingIndex ||= core.members.index;
    }
  }

  /** The largest value that a majority of voters has reached; `own` is this server's. */
  reached(core: RaftCore, own: number, of: (progress: Progress) => number): number {
    const { voters } = core.members;
    const values = this.#values;
    values.length = voters.length;
    for (let i = 0; i < voters.length; i += 1) {
      const id = voters[i]!;
      values[i] = id === core.id ? own : of(this.progress.get(id)!);
    }
    return reachedByMajority(values);
  }
}
