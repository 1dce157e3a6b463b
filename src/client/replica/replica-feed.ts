// One answer of the API, kept in memory and up to date for all the replicas that ask the same question. Each replica
// decodes it in its own way. In a long-running process, a watch keeps the answer current.
//
// On runtimes where nothing runs between requests, such as Workers, lookups trigger the refresh. A value younger than
// `freshMs` is served as is. Up to `youngMs`, it is served while a refresh runs. After that, the caller waits for the
// refresh, and gets the old value only if the refresh fails. `shared-read.ts` says how requests share a refresh.
import type { KeyFields } from "../../types/key-fields.ts";
import type { Uint64 } from "../../types/records.ts";
import { inLane, queueAwareSleep } from "../budget/budget.ts";
import { asyncDispose, backoffMs, isEdgeRuntime, type Sleep, within } from "../clock.ts";
import type { ChangesOptions, ReplicaFeedCore, FeedContext, ReadyOptions, FeedWatcher } from "./feed.ts";
import { isSameJson } from "../json.ts";
import { isRefusal } from "../outage.ts";
import {
  ASK_AGAIN_MS,
  CATCH_UP_MS,
  FIRST_MS,
  FRESH_MS,
  IDLE_MS,
  KEEP_MS,
  LOOKUP_MS,
  REFUSALS_MAX,
  REFUSED_AGAIN_MS,
  SILENCE_MS,
  WAIT_MAX_MS,
} from "../retries-and-timeouts.ts";
import type { Lookup, LookupOptions, Replica, ReplicaOptions } from "./replica.ts";
import { type FeedAnswers, type Decode, decoder } from "./decoder.ts";
import { deadlines } from "./expiry.ts";
import { loadingFrom } from "./loading.ts";
import { LEFT_OUT } from "./refresh-together.ts";
import { sharedRead } from "./shared-read.ts";
import type { Read, ReadOptions, ReplicaReadOptions, Via } from "../transport.ts";
import { ClientError } from "../transport.ts";
import { wakeup } from "../wakeup.ts";
import { isOutdated, rereads } from "../watch/monotonic-reads.ts";
import type { SharedWatchTarget } from "../watch/target.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a key is dropped at its deadline, by the client's clock" }>;

/** An answer. If ACLs have withheld all of it, or its server is behind, `value` is the one before. */
type Vetted<W> = Read<W> & { isWithheld?: boolean; isBehind?: boolean };

/** Starts a feed. */
export function openFeed<W>(
  target: SharedWatchTarget<W>,
  { freshMs = FRESH_MS, youngMs = 60_000, timeoutMs: givenMs, consistency = "stale" }: ReplicaOptions & ReadOptions,
  { clock, watch, kept, hiding, initial, budget, onClose, together }: FeedContext<W>,
): ReplicaFeedCore<W> {
  const { now, wall, sleep, random } = clock;
  const timeoutMs = givenMs ?? LOOKUP_MS;
  const reading = sharedRead(now, timeoutMs);
  const loading = loadingFrom(target.address, clock, givenMs, budget);
  const { wait: change, notify: changed } = wakeup();
  const values = new WeakMap<object, unknown>();
  const expiry = deadlines(wall);
  const answers: FeedAnswers<W> = { latest: expiry.live(initial?.latest), good: initial?.good };
  /** The first decoder. It sees every answer, also those that nobody looks up. */
  let check: (() => unknown) | undefined;
  let holders = 0;
  let isClosed = false;
  let index: Uint64 = initial?.index ?? 0;
  let source: Lookup<unknown>["source"] = initial?.source ?? "none";
  /** Set while ACLs hide rows. */
  let hidden: Error | undefined;
  let isWithheld = false;
  /** When the value was last known to be current, and when an answer last was. They differ while it is withheld. */
  let confirmedAt = initial?.confirmedAt ?? -Infinity;
  let answeredAt = -Infinity;
  /** How old the value was after the last attempt to refresh it. */
  let lagMs = 0;
  let error: unknown = initial?.error ?? null;
  let failures = 0;
  /** How many reads have begun, which of them gave the value, and how many have ended. */
  let begun = 0;
  let taken = 0;
  let ended = 0;
  /** When the last read ended, and when the next may begin. */
  let endedAt = -Infinity;
  let retryAt = -Infinity;
  let backAt = -Infinity;
  let keptAt = -Infinity;
  let usedAt = -Infinity;
  let keeping: Promise<void> | null = null;
  let hasWarned = false;
  /** Set while the watch may have missed changes: until when `ready` waits for it. */
  let catchUpBy: number | undefined;

  const shared = <T>(key: object, make: () => T): T => {
    if (!values.has(key)) values.set(key, make());
    return values.get(key) as T;
  };
  const isWatching = (): boolean => !!watch?.isRunning();
  const age = (): number => now() - answeredAt;
  const isAway = (): boolean => !!error && !isRefusal(error);
  const isPausing = (): boolean => now() < retryAt;
  /** Without a value there is nothing to serve during a long pause. */
  const isDue = (ageMs = freshMs): boolean =>
    !isWatching() &&
    !reading.isRunning() &&
    (answers.latest
      ? age() > ageMs && !isPausing()
      : !isPausing() || now() - endedAt >= (isAway() ? ASK_AGAIN_MS : REFUSED_AGAIN_MS));
  const isOld = (): boolean => !isClosed && !isPausing() && isDue(Math.max(freshMs, youngMs));
  const inTime = <T>(task: (signal: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> =>
    within(sleep, timeoutMs, signal, task);
  /** A first read may stand behind thousands of others. */
  const readTimer: Sleep = (ms, signal) =>
    (givenMs !== undefined || answers.latest ? sleep : queueAwareSleep(sleep, budget))(ms, signal);
  /** The value is from before its client was closed. */
  const isInherited = (): boolean => !!initial && !ended;

  /** Saves the answer to storage. If a write is in progress, the latest answer is written after it. */
  const keep = (): void => {
    // Never overwrite a good answer with one that cannot be decoded.
    if (!kept || !answers.latest || answers.latest !== answers.good || isWithheld) return;
    keptAt = -Infinity;
    keeping ??= (async () => {
      while (keptAt === -Infinity) {
        keptAt = now();
        await inTime(() => kept.write({ at: wall() - now() + confirmedAt, index, wire: answers.good })).catch(() => {});
      }
      keeping = null;
    })();
  };
  const dropOverdue = (): void => {
    if (expiry.leftMs() > 0) return;
    answers.latest = expiry.live(answers.latest);
    check?.();
    changed();
  };
  const take = (whole: W, mayBeKnown?: boolean): void => {
    // Otherwise an overdue value could stay as the last good one.
    dropOverdue();
    // The server's deletion of a key that was dropped here is no news.
    mayBeKnown ||= expiry.hasDropped;
    const answer = expiry.live(whole);
    if (!mayBeKnown || !isSameJson(answers.latest, answer)) {
      answers.latest = answer;
      check?.();
      if (source === "server") keep();
    }
    changed();
  };
  /** @param askedAt for a plain read, whose answer may have been made at any time since then */
  const confirmed = (answer: Vetted<unknown>, askedAt = now()): void => {
    loading.ended();
    ended++;
    endedAt = now();
    if (isAway()) backAt = endedAt;
    failures = 0;
    catchUpBy = undefined;
    error = null;
    retryAt = -Infinity;
    lagMs = age();
    if (answer.isBehind) return;
    // A follower's answer is only as recent as its last contact with the leader.
    lagMs = answer.lastContactMs;
    answeredAt = askedAt - lagMs;
    isWithheld = !!answer.isWithheld;
    hidden =
      hiding && (isWithheld || answer.filteredByAcls)
        ? (hidden ?? new ClientError(403, "", hiding.message))
        : undefined;
    if (isWithheld) return;
    confirmedAt = answeredAt;
    source = "server";
    index = answer.index;
    if (endedAt - keptAt >= KEEP_MS) keep();
  };
  const nextPauseMs = (): number => backoffMs(failures + 1, random);
  const failed = (failure: unknown, pauseMs = nextPauseMs()): void => {
    loading.ended();
    ended++;
    failures++;
    error = failure;
    // A watch that fails gets time for one more attempt.
    catchUpBy &&= Math.min(catchUpBy, now() + CATCH_UP_MS);
    retryAt = (endedAt = now()) + pauseMs;
    changed();
  };

  /** Loads the value from storage, unless a server answers first. */
  const recall = async (): Promise<W | undefined> => {
    const answer = kept && !answers.latest && (await inTime(kept.read).catch(() => {}));
    if (answer && !answers.latest) {
      confirmedAt = answeredAt = now() - Math.max(0, wall() - answer.at);
      source = "storage";
      index = answer.index;
      take(answer.wire as W);
    }
    return answers.latest;
  };

  const vet = async (answer: Read<W>, signal?: AbortSignal): Promise<Vetted<W>> => {
    const { latest } = answers;
    // An index of 0 means that a proxy has dropped the header.
    if (latest && answer.index > 0 && answer.index < index && consistency === "stale") {
      if (isOutdated(answer, index, age())) return { ...answer, value: latest, isBehind: true };
      // Only the leader can tell a restore from a follower that is still catching up.
      if (!isSameJson(latest, answer.value))
        rereads.add((answer = await target.read(inLane("background", { signal, consistency: "default" }))));
    }
    return (await hiding?.hidesAll?.(answer, recall, now(), (path) => target.ask(path, { signal })))
      ? { ...answer, value: answers.latest ?? answer.value, isWithheld: true }
      : answer;
  };
  const read = async (options: ReplicaReadOptions): Promise<Vetted<W>> =>
    vet(await target.read(timeoutMs > SILENCE_MS ? { ...options, silenceMs: timeoutMs } : options), options.signal);

  const ride = (via?: Via, signal?: AbortSignal): Promise<void> =>
    reading.run(async (wasDropped) => {
      if (wasDropped) lagMs = age();
      const turn = ++begun;
      const askedAt = now();
      try {
        const answer = await loading.limit(readTimer, signal, (inner) =>
          read({ signal: inner, via, lane: "background" }),
        );
        if (turn < taken) return;
        taken = turn;
        // Another request's storage write may have been dropped along with that request, so write again.
        if (keeping) keptAt = -Infinity;
        keeping = null;
        confirmed(answer, askedAt);
        take(answer.value, true);
        await keeping;
      } catch (failure) {
        // If the caller aborted, the server did not fail, so no backoff applies.
        if (!signal?.aborted && failure !== LEFT_OUT && turn > taken) failed(failure);
      }
    });
  /** With `waitUntil`, the read outlives the caller's request. Never rejects. */
  const refresh = ({ signal, waitUntil }: LookupOptions): Promise<unknown> => {
    const own = waitUntil ? undefined : signal;
    // A first read goes alone, so that keys which are read only once cause no other work.
    const refreshing = answers.latest ? together(answeredAt - youngMs, own) : ride(undefined, own);
    waitUntil?.(refreshing);
    return waitUntil ? within(sleep, Infinity, signal, () => refreshing).catch(() => {}) : refreshing;
  };

  let isPartlyLoaded = false;
  const watcher: FeedWatcher<W> = {
    vet,
    retryMs: nextPauseMs,
    onError: failed,
    onProgress() {
      loading.progressed();
      isPartlyLoaded = true;
      if (givenMs === undefined) reading.extend();
    },
    onAnswer(answer) {
      // A refresh from before the watch must not overwrite this.
      taken = ++begun;
      isPartlyLoaded = false;
      confirmed(answer);
    },
    onValue: take,
    onGap(lostMs) {
      confirmedAt -= lostMs;
      answeredAt -= lostMs;
      retryAt = -Infinity;
      if (answers.latest) catchUpBy = now() + (isInherited() ? timeoutMs : Math.min(timeoutMs, CATCH_UP_MS));
      else void recall();
    },
    // A lost request is soon sent again, and a slow agent gets more time after a few attempts. After a transfer has
    // broken off, the next one gets all of it, or a link with pauses would start it again and again.
    silenceMs: () =>
      Math.max(timeoutMs, isPartlyLoaded ? SILENCE_MS : Math.min(FIRST_MS * 1.25 ** failures, SILENCE_MS)),
  };
  const restart = (): void => {
    retryAt = -Infinity;
    watch?.restart();
  };
  /** Waits briefly for a watch that may have missed changes. Never rejects. */
  const caughtUp = async (signal?: AbortSignal): Promise<void> => {
    const leftMs = (): number => (isClosed || signal?.aborted ? 0 : (catchUpBy ?? -Infinity) - now());
    while (leftMs() > 0) await within(sleep, leftMs(), signal, change).catch(() => {});
  };
  /** Waits for the watch, and cuts its long pauses short. @throws TimeoutError, or the signal's reason */
  const hurry = (mustWait: () => boolean, signal?: AbortSignal): Promise<void> =>
    loading.limit(readTimer, signal, async (inner) => {
      while (mustWait() && !inner.aborted) {
        // The first pauses are short, and a stream that is refused must get as far as long polling.
        if (failures >= REFUSALS_MAX && isAway() && isPausing() && now() - endedAt >= ASK_AGAIN_MS) restart();
        await within(sleep, ASK_AGAIN_MS, inner, change).catch(() => {});
      }
    });

  const renew: ReplicaFeedCore<W>["renew"] = async (options, ageMs) => {
    const { signal } = options;
    const seen = ended;
    const mustWait = (): boolean => ended === seen && !isClosed && !signal?.aborted;
    if (error ? !isAway() : isWatching() || now() - endedAt <= ageMs) return;
    if (isWatching()) return hurry(mustWait, signal).catch(() => {});
    // All who come during this pause share the read after it.
    const pauseMs = endedAt + ASK_AGAIN_MS - now();
    if (error && isPausing() && pauseMs > 0) await sleep(pauseMs, signal);
    return reading.after(mustWait, () => mustWait() && refresh(options));
  };

  const close = async (): Promise<void> => {
    if (isClosed) return;
    isClosed = true;
    watch?.stop();
    onClose();
    changed();
    // At the edge, the write belongs to the request that began it.
    if (watch || !isEdgeRuntime()) await keeping;
  };

  const open: ReplicaFeedCore<W>["open"] = <T>(
    codec: object,
    decode: Decode<W, T>,
    empty: T,
    defaultWaitUntil: LookupOptions["waitUntil"],
    key?: object,
  ) => {
    const current = shared(codec, () => decoder(answers, decode, empty));
    check ??= current;
    holders++;
    const hold = watch?.hold();
    let isReleased = false;
    const isOpen = (): boolean => !isReleased && !isClosed;
    const peek = (obstacle: unknown = null): Lookup<T> => {
      dropOverdue();
      const [value, failure] = current();
      const trouble = error ?? failure ?? obstacle;
      const ageMs = now() - confirmedAt;
      const stale =
        !!trouble ||
        source !== "server" ||
        isInherited() ||
        now() >= (catchUpBy ?? Infinity) ||
        // The rows that ACLs leave are current.
        (!!hidden && (isWithheld || !(answers.latest as unknown[] | undefined)?.length)) ||
        // An open replica that wants no watch grows old whenever nobody asks, and that is no trouble.
        (watch || !isOpen() ? ageMs : lagMs) > WAIT_MAX_MS;
      return { value, ageMs, stale, error: trouble ?? hidden ?? null, index, source };
    };
    const lookup = ({ signal, waitUntil = defaultWaitUntil }: LookupOptions = {}): Lookup<T> => {
      usedAt = now();
      if (isOpen()) watch?.use(hold);
      if (!isOpen() || !isDue()) return peek();
      if (!waitUntil && isEdgeRuntime()) {
        const obstacle = new Error("lookup() needs waitUntil to refresh here: pass it, or await ready()");
        // Most callers read only the value.
        if (!hasWarned) console.warn(obstacle);
        hasWarned = true;
        return peek(obstacle);
      }
      void refresh({ signal, waitUntil });
      return peek();
    };
    const ready = async ({ signal, waitUntil = defaultWaitUntil, isUrgent }: ReadyOptions = {}): Promise<Lookup<T>> => {
      const options = { signal, waitUntil };
      // A key that was dropped here may have got a new deadline meanwhile.
      const ageMaxMs = (): number => (waitUntil && !isUrgent && !expiry.hasDropped ? youngMs : freshMs);
      let timeout: unknown;
      usedAt = now();
      dropOverdue();
      if (isOpen()) watch?.use();
      if (!isWatching()) {
        if (!answers.latest) await recall();
        // A slow read's answer is old when it arrives, but must serve all who have waited for it.
        const seenAt = answeredAt;
        const mustWait = (): boolean =>
          !signal?.aborted && (!answers.latest || (isOpen() && answeredAt === seenAt && age() > ageMaxMs()));
        // During an outage, one request waits for the server and the others take the old value.
        const mustJoin = (): boolean => mustWait() && !(answers.latest && error);
        if (!answers.latest && isAway()) await renew(options, 0);
        else if (mustWait()) {
          const refreshing = reading.after(mustJoin, () => isDue() && mustWait() && refresh(options));
          // A caller who has an old value does not wait for the end of a long transfer.
          if (!answers.latest) await refreshing;
          else if ((timeout = await loading.unlessLong(refreshing))) return peek(timeout);
        }
      } else if (!answers.latest)
        await hurry(() => !answers.latest && isOpen(), signal).catch((failure: unknown) => (timeout = failure));
      else if (catchUpBy !== undefined) await caughtUp(signal);
      if (answers.latest) return waitUntil && !isWatching() ? lookup(options) : peek();
      signal?.throwIfAborted();
      // An earlier failure is over if an answer is arriving.
      throw (timeout && loading.cutShort()) ?? error ?? timeout ?? new Error("closed");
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
      async *changes({ signal, isPassive }: ChangesOptions = {}) {
        let shown: W | undefined;
        while (isOpen()) {
          if (signal?.aborted) return;
          dropOverdue();
          if (!isPassive) {
            watch?.use();
            const fresh = isWatching() ? caughtUp(signal) : ready({ signal }).catch(() => {});
            // A silent server must not delay the news of a deadline.
            const leftMs = shown ? expiry.leftMs() : Infinity;
            if (!shown || !expiry.hasDropped || answers.latest === shown)
              await (leftMs < Infinity ? within(sleep, leftMs, null, () => fresh).catch(() => {}) : fresh);
          }
          dropOverdue();
          if (answers.latest !== shown) {
            shown = answers.latest;
            yield peek();
          } else if (isOpen()) {
            // This timer keeps the process alive, and the watch in use.
            const waitMs = isPassive ? Infinity : isWatching() ? IDLE_MS / 2 : freshMs;
            await within(sleep, Math.min(waitMs, expiry.leftMs()), signal, change).catch(() => {});
          }
        }
      },
      close: release,
      [asyncDispose]: release,
    };
    return [replica, peek];
  };

  return {
    background: !!watch,
    isWatching,
    watcher,
    state: () => ({ ...answers, index, source, error, confirmedAt }),
    open,
    shared,
    // A feed joins another's batch once its answer is half as old as `freshMs`. Feeds that began at different times
    // then fall into step within one round.
    wants: (sinceMs) => !!answers.latest && usedAt >= sinceMs && isDue(freshMs / 2),
    ride,
    ask: target.ask,
    filteredByAcls: () => !!hidden,
    isPausing,
    isAway,
    backAt: () => backAt,
    renew,
    standBy(signal) {
      usedAt = now();
      return isOld() ? recall().then(() => isOld() && refresh({ signal })) : undefined;
    },
    async reload() {
      if (isClosed) return;
      const seen = ended;
      if (!isWatching()) return ride();
      restart();
      return hurry(() => ended === seen && !isClosed);
    },
    close,
  };
}
