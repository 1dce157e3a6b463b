// The order in which waiting requests start. It is first in, first out while clients are patient. Once they give up,
// the oldest request is the one that is about to be abandoned, so the newest go first ("adaptive LIFO", from Maurer,
// "Fail at Scale", 2015).

/**
 * Each client that gives up lets this many of the newest requests go first. A few impatient clients thus hardly change
 * the order.
 */
const NEWEST_FOR_EACH_LOSS = 3;
/** A client may have spent most of its time in a socket, so a short wait here does not show a short timeout. */
const TIMEOUT_MS_MIN = 5000;

/** A place in a `WaitQueue`. */
export interface Ticket<T> {
  readonly value: T;
  readonly sinceMs: number;
  isWaiting: boolean;
  older: Ticket<T> | null;
  newer: Ticket<T> | null;
}

/** A queue from which any ticket can leave in constant time. */
export class WaitQueue<T> {
  size = 0;
  oldest: Ticket<T> | null = null;
  #newest: Ticket<T> | null = null;
  /** How many of the next tickets are taken from the new end. */
  #newestFirst = 0;
  /** How long the last client waited before it gave up. */
  #timeoutMs = 0;

  add(value: T, nowMs: number): Ticket<T> {
    const ticket: Ticket<T> = { value, sinceMs: nowMs, isWaiting: true, older: this.#newest, newer: null };
    if (this.#newest === null) this.oldest = ticket;
    else this.#newest.newer = ticket;
    this.size += 1;
    return (this.#newest = ticket);
  }

  /** Does nothing if the ticket has left already. */
  remove(ticket: Ticket<T>): void {
    if (!ticket.isWaiting) return;
    const { older, newer } = ticket;
    if (older === null) this.oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    ticket.isWaiting = false;
    ticket.older = ticket.newer = null;
    this.size -= 1;
    this.#newestFirst = Math.min(this.#newestFirst, this.size);
  }

  /** Records that a client has given up after this wait. */
  gaveUp(waitedMs: number): void {
    this.#timeoutMs = Math.max(waitedMs, TIMEOUT_MS_MIN);
    this.#newestFirst = Math.min(this.size, this.#newestFirst + NEWEST_FOR_EACH_LOSS);
  }

  /** Removes the ticket whose turn it is, and returns its value. The queue must not be empty. */
  take(nowMs: number): T {
    let ticket = this.oldest!;
    // A client that has outwaited the others by far is patient, and must not starve.
    if (this.#newestFirst > 0 && nowMs - ticket.sinceMs < 2 * this.#timeoutMs) {
      this.#newestFirst -= 1;
      ticket = this.#newest!;
    }
    this.remove(ticket);
    return ticket.value;
  }
}
