// Keeps the writes of one key in order while no single connection does. A client that gives up a write may write the
// key again. If that write overtook the first, the older value would win.
//
// A write's subject is its kind of record and its key, such as "kv app/config". A write waits for the earlier ones
// whose subject is a prefix of its own, or the other way round. So "" waits for all.

/** With this many subjects, the next write follows all of them and stands for them. That keeps the search short. */
const SUBJECTS_MAX = 64;

/** Whether two writes may be about the same key. See `CallTracker.subject`. */
export const overlaps = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);

/** One write's place in the order. */
export interface WriteTicket {
  /** Resolves when the write may leave. Null if it may at once. */
  readonly ready: Promise<unknown> | null;
  /** Says that no later write can overtake it any more, or that it has ended. */
  release(): void;
}

/** The writes to one address that could still be overtaken. */
export class WriteOrder {
  /** For each subject: its newest write, and all that this one follows, are released. */
  readonly #released = new Map<string, Promise<void>>();

  /** True if a call with this subject would have to wait. */
  holds(subject: string | undefined): boolean {
    return subject !== undefined && this.#released.size > 0 && this.#before(subject).length > 0;
  }

  enter(ownSubject: string): WriteTicket {
    const released = this.#released;
    const subject = released.size < SUBJECTS_MAX ? ownSubject : "";
    const before = this.#before(subject);
    const ready = before.length === 0 ? null : Promise.all(before);
    const { promise, resolve } = Promise.withResolvers<void>();
    if (subject === "") released.clear();
    released.set(subject, promise);
    const leave = (): void => {
      if (released.get(subject) === promise) released.delete(subject);
      resolve();
    };
    return { ready, release: ready === null ? leave : () => void ready.then(leave) };
  }

  #before(subject: string): Promise<void>[] {
    const before: Promise<void>[] = [];
    for (const [other, released] of this.#released) if (overlaps(subject, other)) before.push(released);
    return before;
  }
}
