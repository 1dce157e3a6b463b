// A witness cannot make calls, so its messages wait here until their recipient calls. Raft tolerates lost messages and
// has little use for late ones, so only a few are kept, and only briefly.
import type { Message } from "../../raft/types.ts";

const KEPT_MS = 2000;
const KEPT = 64;

/** Queued messages by recipient. */
export class WitnessOutbox {
  readonly #now: () => number;
  readonly #letters = new Map<string, { message: Message; atMs: number }[]>();

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  add(to: string, message: Message): void {
    let letters = this.#letters.get(to);
    if (letters === undefined) this.#letters.set(to, (letters = []));
    // A heartbeat supersedes older ones.
    if (isHeartbeat(message))
      this.#letters.set(to, (letters = letters.filter((letter) => !isHeartbeat(letter.message))));
    letters.push({ message, atMs: this.#now() });
    if (letters.length > KEPT) letters.shift();
  }

  /** Removes and returns a server's messages, oldest first. */
  take(id: string): Message[] {
    const letters = this.#letters.get(id) ?? [];
    this.#letters.delete(id);
    const since = this.#now() - KEPT_MS;
    return letters.filter(({ atMs }) => atMs >= since).map(({ message }) => message);
  }
}

const isHeartbeat = (message: Message): boolean => message.type === "append-entries" && message.entries.length === 0;
