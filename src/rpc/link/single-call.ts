// The progress of a call that is a web request of its own. Only the arrival of its reply can be seen.
import type { CallCarrier, CallTracker } from "../../platform.ts";

/** Reports one such call to its tracker, if it has one. */
export class SingleCall implements CallCarrier {
  readonly isConfirmed = false;
  readonly timeOut: () => void;
  replyBytes = 0;
  readonly #now: () => number;
  readonly #tracker: CallTracker | undefined;
  #heardMs: number;

  /** @param now monotonic milliseconds */
  constructor(now: () => number, timeOut: () => void, tracker: CallTracker | undefined) {
    this.timeOut = timeOut;
    this.#now = now;
    this.#tracker = tracker;
    this.#heardMs = now();
    tracker?.carriedBy(this);
  }

  get quietMs(): number {
    return this.#now() - this.#heardMs;
  }

  /** Records more bytes of the reply. */
  received(bytes: number): void {
    if (this.replyBytes > 0) this.#tracker?.link.carried("received", bytes, this.quietMs);
    this.replyBytes += bytes;
    this.#heardMs = this.#now();
    this.#tracker?.link.heard();
  }
}
