// The leader's view of one peer, with flow control (modelled on etcd's Progress; thesis §10.2.1 on pipelining).
//
//   probe ──answered──▶ replicate       one message, then wait │ a window of messages, `next` ahead of `match`
//     ▲ ▲────refused───────┘
//     │ └──── sent ──── snapshot        no entries: the ones that the peer needs are compacted
//   lost                                no entries: the voter has lost data that it acknowledged
import { assert } from "../util/assert.ts";
import { Inflights } from "./inflights.ts";
import type { ProgressState, RaftLimits } from "./types.ts";

/** Invariants: match < next; `match` decreases only if the peer loses its data; only `replicate` has inflights. */
export class Progress {
  readonly id: string;
  match = 0;
  next: number;
  state: ProgressState = "probe";
  readonly inflights: Inflights;
  /** The peer is a witness. witness.ts decides when it gets messages. */
  isWitness = false;
  /** When the last message was sent (-Infinity if never), and when the wait for a reply began (null if not waiting). */
  spokeMs: number = -Infinity;
  unansweredSinceMs: number | null = null;
  /** When the last heartbeat was sent. */
  beatMs: number = -Infinity;
  /** The index that the peer must reach to catch up. Once it has, the next send sets this to the end of the log. */
  owedIndex = 0;
  /** In `probe`: a message is in flight, and the next waits for a reply or a heartbeat. */
  isPaused = false;
  /** In `snapshot`: the newest snapshot's index when the transfer was requested. */
  snapshotIndex = 0;
  /** Positive while it catches up after a snapshot: the entries that the last compaction kept for it, or Infinity. */
  sparedEntries = 0;
  /** No snapshot is sent before this time. */
  snapshotAfterMs: number = -Infinity;
  /** No released entries are read for this peer before this time. Infinity while a read is in progress. */
  readAfterMs: number = -Infinity;
  /** When the peer last replied. Initially, when tracking began. */
  lastContactMs: number;
  /** The peer has replied to this leader at least once. */
  hasAnswered = false;
  /** The newest round that the peer acknowledged, and when that round began. */
  ackedRound = 0;
  ackedRoundBeganMs: number = -Infinity;
  /** The round in which `match` last advanced. A shorter log in a later round proves data loss. */
  matchRound = 0;
  /** The round in which entries were last sent or probed for loss. */
  sentRound = 0;
  /** The commit index that the peer can reach with the messages sent so far. */
  sentCommit = 0;
  /** The index of the configuration that removes this peer, or 0. On commit, the peer is notified and dropped. */
  leavingIndex = 0;

  constructor(id: string, next: number, now: number, limits: RaftLimits) {
    this.id = id;
    this.next = next;
    this.lastContactMs = now;
    this.inflights = new Inflights(limits.maxInflight, limits.maxInflightBytes);
  }

  /** True when no entries may be sent now. */
  get isBlocked(): boolean {
    switch (this.state) {
      case "probe":
        return this.isPaused;
      case "replicate":
        return this.inflights.isFull;
      default:
        return true;
    }
  }

  becomeProbe(next: number): void {
    assert(next > this.match, "a probe must start after the match index");
    this.#become("probe");
    this.next = next;
  }

  becomeReplicate(): void {
    this.#become("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(snapshotIndex: number): void {
    this.#become("snapshot");
    this.snapshotIndex = snapshotIndex;
    this.sparedEntries = Infinity;
  }

  becomeLost(): void {
    this.#become("lost");
  }

  #become(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.snapshotIndex = 0;
    this.inflights.reset();
  }

  /** Records a message to the peer, sent when the log ended at `lastIndex`. */
  spoken(now: number, lastIndex: number): void {
    this.spokeMs = now;
    this.unansweredSinceMs ??= now;
    if (this.match >= this.owedIndex) this.owedIndex = lastIndex;
  }

  /** Records a reply from the peer. */
  answered(now: number): void {
    this.lastContactMs = now;
    this.unansweredSinceMs = null;
    this.hasAnswered = true;
  }

  /** Records that entries up to `lastIndex` were sent in `round`. */
  sent(lastIndex: number, bytes: number, round: number): void {
    this.sentRound = round;
    if (this.state === "replicate") {
      this.next = lastIndex + 1;
      this.inflights.add(lastIndex, bytes);
    } else {
      this.isPaused = true;
    }
  }

  /** Records that the peer has all entries up to `index`. Returns true if `match` advanced. */
  acknowledge(index: number, round: number): boolean {
    const isNews = index > this.match;
    if (isNews) {
      this.match = index;
      this.matchRound = round;
    }
    if (this.next <= this.match) this.next = this.match + 1;
    this.inflights.freeTo(this.match);
    return isNews;
  }
}
