// Collects responses to a peer's Raft messages, to send them back in the call's reply. A reply to entries waits for the
// disk, so that the acknowledgement needs no separate call. The wait is short, because the sender may hold its next
// entries back until it has the reply.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Message } from "../../raft/types.ts";

/** How long a reply waits for the disk. Later responses go in a separate call. */
const HELD_MS = 20;

/** The reply to one call. */
export class MessageReply {
  readonly to: string;
  readonly messages: Message[] = [];
  readonly #timers: Timers;
  #timer: Timer | null = null;
  #resolve: ((messages: readonly Message[]) => void) | null = null;

  constructor(to: string, timers: Timers) {
    this.to = to;
    this.#timers = timers;
  }

  /** True while the reply is waiting for messages. */
  get isHeld(): boolean {
    return this.#resolve !== null;
  }

  /** Waits until a message is added, or for `HELD_MS`. */
  hold(): Promise<readonly Message[]> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#timer = this.#timers.after(HELD_MS, () => this.end());
    });
  }

  /** Adds a message to the reply. */
  say(message: Message): void {
    // Defer sending, so that other messages from this turn are included.
    if (this.isHeld && this.messages.length === 0) void Promise.resolve().then(() => this.end());
    this.messages.push(message);
  }

  /** Sends the reply with the messages collected so far. */
  end(): void {
    this.#timers.cancel(this.#timer);
    this.#resolve?.(this.messages);
    this.#resolve = null;
  }
}
