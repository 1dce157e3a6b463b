// Leader-only state. It is created on election and discarded when the leader steps down.
import { findServer } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { Progress } from "./progress.ts";
import { reachedByMajority } from "./quorum.ts";
import { Rounds } from "./heartbeat-rounds.ts";
import type { AppendEntries } from "./types.ts";

export class LeaderState {
  /** The index of this term's first entry, a noop. Once it commits, `commitIndex` is up to date (§6.4). */
  readonly termStart: number;
  readonly progress: Map<string, Progress> = new Map();
  readonly rounds: Rounds = new Rounds();
  heartbeatDeadlineMs: number;
  /** When to notify followers of a commit that no other message has carried. Infinity if there is none. */
  notifyDeadlineMs: number = Infinity;
  /** When the commit index last advanced. */
  committedMs: number = -Infinity;
  /** The newest proposal came after a pause, so no further one is likely to carry its commit to the followers. */
  isQuiet = false;
  /** The last heartbeat fired late, so its quorum check was skipped. */
  wasStalled = false;
  /** The lease is not used before this time, because the previous leader's lease may still be valid. */
  readonly leaseFromMs: number;
  /** A `TimeoutNow` was sent in this term. Its target may be elected at any time, despite promises not to vote. */
  isLeaseRevoked = false;
  uncommittedBytes = 0;
  /** The last entry of this term that was sent to anyone. */
  sentIndex = 0;
  /** The other voters may not suffice for a quorum, so witnesses get normal traffic (witness.ts). */
  isWitnessNeeded = true;
  /** Since when witnesses have been needed. While they are not, the time of the last check. */
  witnessNeededMs: number;
  /**
   * From this round on, witnesses are asked to promise not to vote for longer, so that they need few heartbeats.
   * Infinity while they get every heartbeat, or none.
   */
  restFromRound: number = Infinity;
  /** The index that the non-witness voters should reach soon, and when the wait began. */
  awaited: { index: number; sinceMs: number };
  /** The last append message, its size, and the log's last index at that time. */
  lastAppend: { message: AppendEntries; bytes: number; logEnd: number } | null = null;

  /** Reads that wait for a round. */
  waitingReads: number[] = [];
  /** The reads being confirmed, oldest first, with their round and the commit index at its start. */
  readonly readings: { refs: number[]; round: number; index: number }[] = [];

  /** Scratch space for one number per voter. */
  readonly #values: number[] = [];

  /** @param termStart for a term that is resumed, any committed entry of it. */
  constructor(core: RaftCore, termStart: number = core.log.lastIndex + 1) {
    this.termStart = termStart;
    this.heartbeatDeadlineMs = core.now + core.timings.heartbeatMs;
    this.leaseFromMs = core.promiseUntilMs;
    this.witnessNeededMs = core.now;
    this.awaited = { index: this.termStart, sinceMs: core.now };
    this.syncProgress(core);
  }

  /** Matches the peers to the active configuration. A removed peer stays until it is notified of the commit. */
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
