// Makes concurrent updates of one key succeed. Those of one client take turns, and a random pause after each conflict
// separates those of different clients. Check-and-set keeps the value right either way, so a turn may safely run out.
import type { Clock } from "../clock.ts";
import { isEdgeRuntime, systemClock, TimeoutError, within } from "../clock.ts";
import { JOIN_MS, UPDATE_ATTEMPTS, UPDATE_PAUSE_MAX_MS, UPDATE_TURN_MS } from "../retries-and-timeouts.ts";
import type { ClientError, RequestOptions } from "../transport.ts";

/** Waits for a request. @throws TimeoutError after `silenceMs` */
type Timed = <T>(request: Promise<T>) => Promise<T>;
/** Calls `attempt` until it returns true. @throws Error if it never does, its errors, or the signal's reason */
export type Updater = (
  key: string,
  options: RequestOptions,
  attempt: (timed: Timed) => Promise<boolean>,
) => Promise<void>;

/** Programs rely on `update` to report silence with a TimeoutError. */
function asTimeout(error: ClientError): never {
  if (!(error?.cause instanceof TimeoutError)) throw error;
  const { message, cause, mayHaveHappened } = error;
  throw Object.assign(new TimeoutError(message, { cause }), { mayHaveHappened });
}

/** Returns the updater of one client. */
export function updater({ now, sleep, random }: Clock): Updater {
  /** For each key, when the last update in its queue will have had its turn. */
  const queues = new Map<string, Promise<unknown>>();
  /** At the edge: when each key's present turn runs out. */
  const turns = new Map<string, { endsAt: number }>();

  const inOrder = async (name: string, signal: AbortSignal | undefined, task: () => Promise<void>): Promise<void> => {
    const before = queues.get(name) ?? Promise.resolve();
    const done = new AbortController();
    const mine = before.then(() => sleep(UPDATE_TURN_MS, done.signal));
    queues.set(name, mine);
    void mine.then(() => queues.get(name) === mine && queues.delete(name));
    try {
      await within(sleep, Infinity, signal, () => before);
      await task();
    } finally {
      done.abort();
    }
  };

  // Requests share only data here, because workerd drops the promises of a request that has ended.
  const atEdge: typeof inOrder = async (name, signal, task) => {
    while (now() < (turns.get(name)?.endsAt ?? -Infinity)) {
      await systemClock.sleep(JOIN_MS * (1 + 4 * random()));
      signal?.throwIfAborted();
    }
    // A request that was dropped has left its turn behind.
    for (const [each, { endsAt }] of turns) if (endsAt <= now()) turns.delete(each);
    const mine = { endsAt: now() + UPDATE_TURN_MS };
    turns.set(name, mine);
    await task().finally(() => turns.get(name) === mine && turns.delete(name));
  };

  return (key, { datacenter = "", signal }, attempt) =>
    (isEdgeRuntime() ? atEdge : inOrder)(`${datacenter}/${key}`, signal, async () => {
      for (let count = 1; ; count++) {
        const since = now();
        if (await attempt((request) => request.catch(asTimeout))) return;
        if (count === UPDATE_ATTEMPTS)
          throw new Error(`${key}: update conflicted ${count} times: spread the writes over more keys`);
        // Attempts collide for as long as one takes, so that is the unit of the pause.
        await sleep(random() * Math.min((now() - since + 1) * 2 ** count, UPDATE_PAUSE_MAX_MS), signal);
        signal?.throwIfAborted();
      }
    });
}
