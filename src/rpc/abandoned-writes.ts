// Keeps the order of a client that gives up a large write and then writes again. On a thin link the second write would
// overtake the first, which would then overwrite it. The first cannot be dropped: a client that has closed only its
// sending side looks gone too.
import { encode } from "../codec/value.ts";
import type { Timers } from "../host/timers.ts";
import { deferred } from "../util/deferred.ts";
import { SMALL_BODY_BYTES_MAX } from "./link/paced-queue.ts";
import { callerGone, type CommandRequest } from "./request.ts";

type Write = Pick<CommandRequest<unknown, unknown>, "endpoint" | "args" | "source">;

/** Listening for a client's departure has a cost, so only a write that takes this long does it. */
const SLOW_MS = 100;

/** The key or name that a write is about. Empty if it may be about any. */
function subjectOf({ endpoint, args }: Write): string {
  const { subject } = endpoint.gateway;
  const name =
    typeof subject === "function" ? subject(args) : (args as Record<string, unknown> | null)?.[subject ?? ""];
  return typeof name === "string" ? name : "";
}

/** The large writes that one agent is still forwarding, though their clients have left. */
export class AbandonedWrites {
  readonly #timers: Timers;
  readonly #open = new Map<Promise<void>, string>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /**
   * Resolves when those that may touch the same key have ended. Null if there are none.
   * @throws OperationalError if this write's client leaves too. It is then never sent, so no queue builds up.
   */
  before(write: Write): Promise<unknown> | null {
    if (this.#open.size === 0 || write.source?.onGone === undefined) return null;
    const own = subjectOf(write);
    const earlier = [...this.#open].filter(([, other]) => own.startsWith(other) || other.startsWith(own));
    if (earlier.length === 0) return null;
    return new Promise((resolve, reject) => {
      const forget = write.source!.onGone!(() => reject(callerGone()), true);
      void Promise.all(earlier.map(([ended]) => ended))
        .then(resolve)
        .then(forget);
    });
  }

  /** Watches the client of a write that is being forwarded. Returns a function to call at the write's end. */
  watch(write: Write): (() => void) | undefined {
    const { source } = write;
    if (source?.onGone === undefined) return undefined;
    let end = (): void => this.#timers.cancel(timer);
    const timer = this.#timers.after(SLOW_MS, () => {
      if (encode(write.args).length <= SMALL_BODY_BYTES_MAX) return;
      const { promise, resolve } = deferred<void>();
      const forget = source.onGone!(() => this.#open.set(promise, subjectOf(write)), true);
      end = () => {
        forget();
        this.#open.delete(promise);
        resolve();
      };
    });
    return () => end();
  }
}
