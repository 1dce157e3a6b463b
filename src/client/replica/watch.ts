// The watch of one feed. It starts when the feed is used, and ends when nobody has used it for a while.
import type { Watched, WatchOptions } from "../watch/blocking-watch.ts";
import type { Clock } from "../clock.ts";
import { isEdgeRuntime } from "../clock.ts";
import { CROWDED_IDLE_MS, IDLE_MAX_MS, IDLE_MS, INTERVAL_MS, WAIT_GRACE_MS, WAIT_MS } from "../retries-and-timeouts.ts";
import type { Lifetimes, Running, Refresh } from "../watch/lifetimes.ts";
import type { Source } from "../watch/shared-source.ts";
import type { Target } from "../watch/target.ts";

/** What the watches of one client share. */
export interface Watching {
  readonly source: Source;
  readonly lifetimes: Lifetimes;
  /** Its `sleep` keeps no process alive. */
  readonly clock: Clock;
}

/** A feed, as its watch sees it. */
export interface Watcher<W> extends Required<Pick<WatchOptions, "onAnswer" | "retryMs">> {
  onError(error: unknown, pauseMs?: number): void;
  /** The first value of a watch may be the one that the feed has. */
  onValue(value: W, isFirst: boolean): void;
  /** The feed may have missed changes. @param lostMs time that the monotonic clock has not counted */
  onGap(lostMs: number): void;
  /** The limit on silence for a read that does not block. */
  silenceMs(): number;
  readonly refreshIfOld: Refresh;
  readonly close: () => void;
}

/** Controls a feed's watch. */
export interface FeedWatch {
  isRunning(): boolean;
  /**
   * Notes a use, and starts the watch if the client has room for it.
   * @param handle is given by a reader who cannot wait for a refresh
   */
  use(handle?: Refresh): void;
  /** From now on, it does not end early for the sake of others. */
  keepPlace(): void;
  /** Once the watch has ended, the feed is refreshed for as long as a replica refers to this. */
  handle(): Refresh;
  hasHandle(): boolean;
  /** Connects again. */
  restart(): void;
  close(): void;
}

/** Returns a watch that has not started. */
export function feedWatch<W>({ source, lifetimes, clock }: Watching, target: Target<W>, feed: Watcher<W>): FeedWatch {
  const { now, random } = clock;
  const { isPinned } = target;
  let over: AbortController | undefined;
  let isClosed = false;
  let usedAt = now();
  let idleMs = IDLE_MS;
  let mayGiveWay = true;
  /** A handler may make a replica, look it up and drop it. So after a lookup, the feed keeps the handle itself. */
  const handles: { weak?: WeakRef<Refresh>; strong?: Refresh } = {};

  const read: Watched<W> = (options) => {
    const wait = `${Math.round(WAIT_MS * (0.9 + 0.2 * random()))}ms`;
    return target.read({ ...options, wait, silenceMs: options.index ? WAIT_GRACE_MS : feed.silenceMs() });
  };
  const watched = { ...target, read };

  const follow = async (): Promise<void> => {
    over?.abort();
    const { signal } = (over = new AbortController());
    const options: Parameters<Source>[1] = {
      ...clock,
      signal,
      intervalMs: INTERVAL_MS,
      retryMs: feed.retryMs,
      onAnswer: (answer) => signal.aborted || feed.onAnswer(answer),
      onError: (error, pauseMs) => signal.aborted || feed.onError(error, pauseMs),
    };
    let isFirst = true;
    try {
      for await (const { value } of source(watched, options)) {
        if (signal.aborted) return;
        feed.onValue(value, isFirst);
        isFirst = false;
      }
    } catch (failure) {
      if (!signal.aborted) feed.onError(failure);
    }
  };

  const running: Running = {
    isIdle: (isCrowded) =>
      !isPinned && now() - usedAt >= (isCrowded && mayGiveWay && !handles.strong ? CROWDED_IDLE_MS : idleMs),
    stop() {
      // If it starts again, it has a reader who comes back.
      mayGiveWay = false;
      over?.abort();
      over = watched.rows = undefined;
      if (handles.weak) lifetimes[isClosed ? "forget" : "keepFresh"](handles.weak);
      lifetimes.remove(running);
    },
    close: feed.close,
    thaw(lostMs) {
      feed.onGap(lostMs);
      // Its connection may be dead by now.
      void follow();
    },
  };

  return {
    isRunning: () => !!over,
    use(handle) {
      const unusedMs = now() - usedAt;
      usedAt += unusedMs;
      handles.strong ??= handle;
      // At the edge, only a pinned watch runs, and no timer may serve several requests.
      if (over || isClosed || !(isEdgeRuntime() || lifetimes.add(running, isPinned))) return;
      // This reader has got an old value. Its next lookup should find the watch running.
      if (handle) idleMs = Math.min(Math.max(idleMs, 2 * unusedMs), IDLE_MAX_MS);
      if (handles.weak) lifetimes.forget(handles.weak);
      running.thaw(0);
    },
    keepPlace: () => void (mayGiveWay = false),
    handle() {
      let handle = handles.weak?.deref();
      if (!handle) {
        handle = () => feed.refreshIfOld();
        // Older Workers have no `WeakRef`.
        if (!isPinned) handles.weak = new WeakRef(handle);
      }
      return handle;
    },
    hasHandle: () => !!handles.weak?.deref(),
    restart: () => void (over && follow()),
    close() {
      isClosed = true;
      running.stop();
    },
  };
}
