// One answer of the API, kept in memory and up to date for all the replicas that ask the same question. Each replica
// decodes it in its own way. In a long-running process, a watch keeps the answer current.
//
// On runtimes where nothing runs between requests, such as Workers, lookups trigger the refresh. A value younger than
// `freshMs` is served as is. Up to `youngMs`, it is served while a refresh runs. After that, the caller waits for the
// refresh, and gets the old value only if the refresh fails. Requests share only data there, never a promise or a
// signal: workerd ties those to one request, and drops them when it ends.
import type { Uint64 } from "../types/records.ts";
import type { Clock } from "./clock.ts";
import { asyncDispose, backoffMs, isEdgeRuntime, systemClock, within } from "./clock.ts";
import { stringifyJson } from "./json.ts";
import { INTERVAL_MS, JOIN_MS, KEEP_MS, WAIT_GRACE_MS, WAIT_MAX_MS, WAIT_MS } from "./retries-and-timeouts.ts";
import type { Lookup, LookupOptions, Replica, ReplicaOptions } from "./replica.ts";
import type { Kept } from "./replica-storage.ts";
import { LEFT_OUT, type Rider } from "./refresh-together.ts";
import type { Read, RideOptions, Via } from "./transport.ts";
import type { Watched, WatchSource, WatchTarget } from "./blocking-watch.ts";

/** Decodes an answer. Passes partial failures to `report`, and throws on total failure. `before` is the old value. */
export type Decode<W, T> = (wire: W, before: T, report: (error: unknown) => void) => T;

/** The shared part of the replicas of one question. */
export interface Feed<W> extends Rider {
  readonly background: boolean;
  /**
   * Returns a new replica, and a function that reads it without starting a refresh. Replicas with the same `codec`
   * share the decoded value. `empty` is the value before the first answer. Closing it drops the shared value of `key`.
   */
  open<T>(
    codec: object,
    decode: Decode<W, T>,
    empty: T,
    waitUntil: LookupOptions["waitUntil"],
    key?: object,
  ): [replica: Replica<T>, peek: () => Lookup<T>];
  /** Returns the value that the feed keeps for `key`. The first call makes it. */
  shared<T>(key: object, make: () => T): T;
  /** Whether ACLs removed rows from the answer. */
  filteredByAcls(): boolean | Promise<boolean>;
  /** Closes all its replicas. */
  close(): Promise<void>;
}

/**
 * Starts a feed. `kept` is its slot in the storage, and `onClose` is called once when it closes.
 * @param together refreshes this feed, along with others that have been looked up since `sinceMs`
 */
export function openFeed<W>(
  target: WatchTarget<W>,
  { background, freshMs = 5_000, youngMs = 60_000, timeoutMs = 5_000 }: ReplicaOptions & { background: boolean },
  clock: Clock,
  watchSource: WatchSource,
  kept: Kept | undefined,
  onClose: () => void,
  together: (sinceMs: number, signal?: AbortSignal) => Promise<unknown>,
): Feed<W> {
  const { now, wall, sleep, random } = clock;
  const stop = background ? new AbortController() : null;
  /** Called at the next change. */
  const waiting = new Set<() => void>();
  const values = new WeakMap<object, unknown>();
  /** The first decoder. It sees every answer, also those that nobody looks up. */
  let check: (() => unknown) | undefined;
  let holders = 0;
  let isClosed = false;
  let wire: W | undefined;
  /** The last answer that could be decoded. */
  let goodWire: W | undefined;
  let index: Uint64 = 0;
  let source: Lookup<unknown>["source"] = "none";
  let filtered: boolean | Promise<boolean> = false;
  /** When the value was last known to be current. */
  let confirmedAt = -Infinity;
  /** How old the value was after the last attempt to refresh it. */
  let lagMs = 0;
  let error: unknown = null;
  let failures = 0;
  /** When the current refresh began, and when the next may begin. */
  let askedAt = -Infinity;
  let retryAt = -Infinity;
  let keptAt = -Infinity;
  let usedAt = -Infinity;
  let keeping: Promise<void> | null = null;
  let hasWarned = false;

  const shared = <T>(key: object, make: () => T): T => {
    if (!values.has(key)) values.set(key, make());
    return values.get(key) as T;
  };
  const age = (): number => now() - confirmedAt;
  /** A refresh older than the timeout counts as cancelled. */
  const isAsking = (): boolean => now() - askedAt <= timeoutMs;
  const isDue = (ageMs = freshMs): boolean =>
    !background && (!wire || age() > ageMs) && now() >= retryAt && !isAsking();
  const inTime = <T>(task: (signal: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> =>
    within(sleep, timeoutMs, signal, task);
  const read = (signal: AbortSignal, via?: Via): Promise<Read<W>> => target.read({ signal, via } as RideOptions);

  /** Resolves at the next change. If the signal aborts first, it never does. */
  const change = (signal: AbortSignal): Promise<void> =>
    new Promise((resolve) => {
      waiting.add(resolve);
      signal.addEventListener("abort", () => waiting.delete(resolve));
    });
  const changed = (): void => {
    for (const resolve of waiting) resolve();
    waiting.clear();
  };

  /** Saves the answer to storage. If a write is in progress, the latest answer is written after it. */
  const keep = (): void => {
    // Never overwrite a good answer with one that cannot be decoded.
    if (!kept || !wire || wire !== goodWire) return;
    keptAt = -Infinity;
    keeping ??= (async () => {
      while (keptAt === -Infinity) {
        keptAt = now();
        await inTime(() => kept.write({ at: wall() - age(), index, wire: goodWire })).catch(() => {});
      }
      keeping = null;
    })();
  };
  const take = (answer: W): void => {
    wire = answer;
    check?.();
    if (source === "server") keep();
    changed();
  };
  const confirmed = (answer: Read<unknown>): void => {
    failures = 0;
    error = null;
    retryAt = -Infinity;
    // A follower's answer is only as recent as its last contact with the leader.
    lagMs = answer.lastContactMs;
    confirmedAt = now() - lagMs;
    source = "server";
    index = answer.index;
    if (now() - keptAt >= KEEP_MS) keep();
  };
  const failed = (failure: unknown): void => {
    error = failure;
    retryAt = now() + backoffMs(++failures, random);
    changed();
  };

  /** Loads the value from storage, unless a server answers first. */
  const recall = async (): Promise<void> => {
    const answer = kept && (await inTime(kept.read).catch(() => {}));
    if (!answer || wire) return;
    confirmedAt = now() - Math.max(0, wall() - answer.at);
    source = "storage";
    index = answer.index;
    take(answer.wire as W);
  };

  const ride: Rider["ride"] = async (via, signal) => {
    // The last refresh never ended, so the runtime has cancelled it.
    if (askedAt > -Infinity) lagMs = age();
    const start = (askedAt = now());
    try {
      const answer = await inTime((inner) => read(inner, via), signal);
      // Do not wait for another request's storage write. It may have been cancelled along with that request.
      keeping = null;
      filtered = answer.filteredByAcls;
      confirmed(answer);
      if (stringifyJson(wire) !== stringifyJson(answer.value)) take(answer.value);
      await keeping;
    } catch (failure) {
      // If the caller aborted, the server did not fail, so no backoff applies.
      if (!signal?.aborted && failure !== LEFT_OUT) failed(failure);
    }
    if (askedAt === start) askedAt = -Infinity;
  };
  /** A first read goes alone, so that keys which are read only once cause no other work. */
  const refresh = (signal?: AbortSignal): Promise<unknown> =>
    wire ? together(confirmedAt - youngMs, signal) : ride(undefined, signal);

  const follow = async (signal: AbortSignal): Promise<void> => {
    const poll: Watched<W> = (options) => {
      const waitMs = Math.round(WAIT_MS * (0.9 + 0.2 * random()));
      return within(sleep, waitMs * 1.0625 + WAIT_GRACE_MS, options.signal, (inner) =>
        target.read({ ...options, wait: `${waitMs}ms`, signal: inner }),
      );
    };
    const options = {
      ...clock,
      signal,
      intervalMs: INTERVAL_MS,
      retryMs: (count: number) => backoffMs(count, random),
      onAnswer: confirmed,
      onError: failed,
    };
    for await (const answer of watchSource({ ...target, read: poll }, options)) take(answer.value);
  };

  const close = async (): Promise<void> => {
    if (isClosed) return;
    isClosed = true;
    stop?.abort();
    onClose();
    changed();
    await keeping;
  };

  /** Returns a function that decodes each answer once. If that fails, the value is the last that could be decoded. */
  const decoder = <T>(decode: Decode<W, T>, value: T): (() => [T, unknown]) => {
    let decoded: W | undefined;
    let failure: unknown;
    const report = (cause: unknown): unknown => (failure ??= cause);
    return () => {
      if (decoded !== wire)
        // A codec that is written inside a handler is new in each call, and has not seen the last good answer.
        for (const answer of [goodWire, wire]) {
          if (!answer || answer === decoded) continue;
          decoded = answer;
          failure = null;
          try {
            value = decode(answer, value, report);
          } catch (cause) {
            report(cause);
          }
          if (!failure) goodWire = answer;
        }
      return [value, failure];
    };
  };

  const open: Feed<W>["open"] = <T>(
    codec: object,
    decode: Decode<W, T>,
    empty: T,
    defaultWaitUntil: LookupOptions["waitUntil"],
    key?: object,
  ) => {
    const current = shared(codec, () => decoder(decode, empty));
    check ??= current;
    holders++;
    let isReleased = false;
    const isOpen = (): boolean => !isReleased && !isClosed;
    const isLoading = (): boolean => !wire && isOpen();
    const peek = (obstacle: unknown = null): Lookup<T> => {
      const [value, failure] = current();
      const trouble = error ?? failure ?? obstacle;
      const ageMs = age();
      // An open replica without a watch grows old whenever nobody asks, and that is no trouble.
      const stale = !!trouble || source !== "server" || (background || !isOpen() ? ageMs : lagMs) > WAIT_MAX_MS;
      return { value, ageMs, stale, error: trouble, index, source };
    };
    const lookup = ({ signal, waitUntil = defaultWaitUntil }: LookupOptions = {}): Lookup<T> => {
      usedAt = now();
      if (!isOpen() || !isDue()) return peek();
      if (!waitUntil && isEdgeRuntime()) {
        const obstacle = new Error("lookup() needs waitUntil to refresh here: pass it, or await ready()");
        // Most callers read only the value.
        if (!hasWarned) console.warn(obstacle);
        hasWarned = true;
        return peek(obstacle);
      }
      const refreshing = refresh(signal);
      waitUntil?.(refreshing);
      return peek();
    };
    const ready = async ({ signal, waitUntil = defaultWaitUntil }: LookupOptions = {}): Promise<Lookup<T>> => {
      const mustWait = (): boolean => !wire || (isOpen() && age() > (waitUntil ? youngMs : freshMs));
      // During an outage, one request waits for the server and the others take the old value.
      const mustJoin = (): boolean => isAsking() && mustWait() && !(wire && error) && !signal?.aborted;
      let timeout: unknown;
      usedAt = now();
      if (!background) {
        if (!wire) await recall();
        while (mustJoin()) await systemClock.sleep(JOIN_MS);
        if (isDue() && mustWait()) await refresh(signal);
      } else if (!wire)
        await inTime(async (inner) => {
          while (isLoading()) await change(inner);
        }, signal).catch((failure: unknown) => (timeout = failure));
      if (wire) return waitUntil ? lookup({ signal, waitUntil }) : peek();
      signal?.throwIfAborted();
      throw error ?? timeout ?? new Error("closed");
    };
    const release = async (): Promise<void> => {
      if (isReleased) return;
      isReleased = true;
      values.delete(key as object);
      changed();
      if (!--holders) await close();
    };
    const replica: Replica<T> = {
      lookup,
      ready,
      async *changes({ signal } = {}) {
        let shown: W | undefined;
        while (isOpen()) {
          if (signal?.aborted) return;
          if (!background) await ready({ signal }).catch(() => {});
          if (wire !== shown) {
            shown = wire;
            yield peek();
          } else if (background) await within(sleep, Infinity, signal, change).catch(() => {});
          else await sleep(freshMs, signal);
        }
      },
      close: release,
      [asyncDispose]: release,
    };
    return [replica, peek];
  };

  if (stop) {
    void recall();
    follow(stop.signal).catch(failed);
  }
  return {
    background,
    open,
    shared,
    // From half of its time on. Feeds that began at different times then fall into step within one round.
    wants: (sinceMs) => !!wire && usedAt >= sinceMs && isDue(freshMs / 2),
    ride,
    filteredByAcls() {
      // A stream does not tell, so ask. Only a failing call needs this.
      if (background && !isAsking()) {
        askedAt = now();
        filtered = inTime(read).then(
          (answer) => answer.filteredByAcls,
          () => false,
        );
      }
      return filtered;
    },
    close,
  };
}
