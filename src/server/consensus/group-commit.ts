// Group commit: proposals that come while entries of this leader are on their way to a majority go together, in one batch to
// the disk and in one message to each follower, as soon as those are committed. Who was answered by that commit asks again in a
// moment: so the batch waits until a turn of the event loop has brought nothing more, and does not leave half of them for the
// next one. A leader that is alone has nobody to send to, and lets a proposal that finds nothing under way go at once.
import type { Timer, Timers } from "../../host/timers.ts";

/** Proposals of more bytes than this do not wait for each other. */
const GATHERED_BYTES_MAX = 1024 * 1024;
/** With so many clients that every turn brings more, a batch goes after this long; so it does when the followers are far away. */
const GATHERED_MS_MAX = 4;

/** A proposal as the Raft machine takes it. */
interface Gathered {
  ref: number;
  data: Uint8Array;
}

/** What it needs of the leader. */
export interface GroupCommitHost {
  readonly timers: Timers;
  now(): number;
  /** The leader is its whole group. */
  isAlone(): boolean;
  propose(entries: readonly Gathered[]): void;
}

/** The proposals of one leader that wait to go together. */
export class GroupCommit {
  readonly #host: GroupCommitHost;
  #gathered: Gathered[] = [];
  #bytes = 0;
  /** Entries are on their way to a majority. */
  #isUnderWay = false;
  /** A look at what came is due. */
  #isLooking = false;
  /** Ends the wait for a commit that takes long. */
  #patience: Timer | null = null;

  constructor(host: GroupCommitHost) {
    this.#host = host;
  }

  /** Entries are being written: what comes from now on waits for them. */
  writing(): void {
    this.#isUnderWay = true;
  }

  /** Proposes it, now or with others. */
  add(ref: number, data: Uint8Array): void {
    if (!this.#isUnderWay && this.#gathered.length === 0 && this.#host.isAlone()) {
      this.#host.propose([{ ref, data }]);
      return;
    }
    this.#gathered.push({ ref, data });
    this.#bytes += data.length;
    if (this.#bytes > GATHERED_BYTES_MAX) this.release();
    else if (!this.#isUnderWay) this.#look();
    else this.#patience ??= this.#host.timers.after(GATHERED_MS_MAX, () => this.release());
  }

  /** What was under way is committed. */
  committed(): void {
    this.#isUnderWay = false;
    if (this.#gathered.length === 0) return;
    if (this.#host.isAlone()) this.release();
    else this.#look();
  }

  /** There is nothing to wait for any more. */
  release(): void {
    this.#isUnderWay = false;
    this.#host.timers.cancel(this.#patience);
    this.#patience = null;
    if (this.#gathered.length === 0) return;
    const entries = this.#gathered;
    this.#gathered = [];
    this.#bytes = 0;
    this.#host.propose(entries);
  }

  /** Lets them go once a turn has brought no more. */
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
