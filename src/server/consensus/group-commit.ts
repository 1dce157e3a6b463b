// Group commit. Proposals that arrive while earlier entries are being replicated wait for those to commit, then share
// one disk write and one message per follower. Clients answered by that commit often write again immediately, so the
// batch also waits for an event loop turn that brings no new proposal. In a single-server group, a proposal is
// submitted immediately if nothing is in flight.
import type { Timer, Timers } from "../../host/timers.ts";

/** A batch is submitted as soon as it exceeds this size. */
const GATHERED_BYTES_MAX = 1024 * 1024;
/** The longest that a batch waits. This limit matters if proposals keep arriving or the followers are far away. */
const GATHERED_MS_MAX = 4;

/** A proposal in the Raft machine's format. */
interface Gathered {
  ref: number;
  data: Uint8Array;
}

/** What `GroupCommit` needs from the leader. */
export interface GroupCommitHost {
  readonly timers: Timers;
  now(): number;
  /** True if the leader is the only server. */
  isAlone(): boolean;
  propose(entries: readonly Gathered[]): void;
}

/** Batches the proposals of one leader. */
export class GroupCommit {
  readonly #host: GroupCommitHost;
  #gathered: Gathered[] = [];
  #bytes = 0;
  /** Entries are being replicated. */
  #isUnderWay = false;
  /** A check for new proposals is scheduled. */
  #isLooking = false;
  /** Limits the wait for a slow commit. */
  #gatherTimer: Timer | null = null;

  constructor(host: GroupCommitHost) {
    this.#host = host;
  }

  /** Called when a log write starts. Later proposals wait for it to commit. */
  writing(): void {
    this.#isUnderWay = true;
  }

  /** Submits a proposal now, or adds it to the batch. */
  add(ref: number, data: Uint8Array): void {
    if (!this.#isUnderWay && this.#gathered.length === 0 && this.#host.isAlone()) {
      this.#host.propose([{ ref, data }]);
      return;
    }
    this.#gathered.push({ ref, data });
    this.#bytes += data.length;
    if (this.#bytes > GATHERED_BYTES_MAX) this.release();
    else if (!this.#isUnderWay) this.#look();
    else this.#gatherTimer ??= this.#host.timers.after(GATHERED_MS_MAX, () => this.release());
  }

  /** Called when the entries in flight are committed. */
  committed(): void {
    this.#isUnderWay = false;
    if (this.#gathered.length === 0) return;
    if (this.#host.isAlone()) this.release();
    else this.#look();
  }

  /** Submits the batch now. */
  release(): void {
    this.#isUnderWay = false;
    this.#host.timers.cancel(this.#gatherTimer);
    this.#gatherTimer = null;
    if (this.#gathered.length === 0) return;
    const entries = this.#gathered;
    this.#gathered = [];
    this.#bytes = 0;
    this.#host.propose(entries);
  }

  /** Submits the batch after a turn with no new proposal, or at `untilMs`. */
  #look(untilMs: number = this.#host.now() + GATHERED_MS_MAX): void {
    if (this.#isLooking) return;
    this.#isLooking = true;
    const seen = this.#gathered.length;
    this.#host.timers.after(0, () => {
      this.#isLooking = false;
      if (this.#isUnderWay) return;
      if (this.#gathered.length > seen && this.#host.now() < untilMs) this.#look(untilMs);
      else this.release();
    });
  }
}
