// What a server that can call nobody has to say to the others: each takes its own when it calls. Late is as good as lost to Raft,
// so little is kept, and not for long.
import type { Message } from "../../raft/types.ts";

const KEPT_MS = 2000;
const KEPT = 64;

/** Messages by the server that they are for. */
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
    // Of heartbeats the newest says all.
    if (isHeartbeat(message))
      this.#letters.set(to, (letters = letters.filter((letter) => !isHeartbeat(letter.message))));
    letters.push({ message, atMs: this.#now() });
    if (letters.length > KEPT) letters.shift();
  }

  /** Gives out what there is for a server, oldest first. */
  take(id: string): Message[] {
    const letters = this.#letters.get(id) ?? [];
    this.#letters.delete(id);
    const since = this.#now() - KEPT_MS;
    return letters.filter(({ atMs }) => atMs >= since).map(({ message }) => message);
  }
}

const isHeartbeat = (message: Message): boolean => message.type === "append-entries" && message.entries.length === 0;
