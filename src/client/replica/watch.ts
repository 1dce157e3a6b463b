// The watch of one feed. It runs for as long as the feed can be read. Sockets and timers keep the watch from being
// collected, so it refers to the feed only weakly, and so must everything that it is given.
import type { Watched } from "../watch/blocking-watch.ts";
import { inLane } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import { isEdgeRuntime } from "../clock.ts";
import { IDLE_MS, INTERVAL_MS, WAIT_GRACE_MS, WAIT_MS } from "../retries-and-timeouts.ts";
import type { Lifetimes, Running } from "../watch/lifetimes.ts";
import type { TargetWatchSource } from "../watch/shared-source.ts";
import type { SharedWatchTarget } from "../watch/target.ts";
import { namesFirst } from "../watch/wait-on-names.ts";
import type { ReplicaFeedCore, FeedWatch, FeedWatcher } from "./feed.ts";

/** How requests and watches refer to their feed. */
export class FeedRef {
  #target: Pick<WeakRef<ReplicaFeedCore<unknown>>, "deref"> | undefined;
  readonly reload = async (): Promise<unknown> => this.deref()?.reload();
  readonly onProgress = (): void => this.deref()?.watcher.onProgress();

  set(feed: ReplicaFeedCore<unknown>, isWeak: boolean): void {
    this.#target = isWeak ? new WeakRef(feed) : { deref: () => feed };
  }

  deref(): ReplicaFeedCore<unknown> | undefined {
    return this.#target?.deref();
  }
}

/** What the watches of one client share. */
export interface Watching {
  readonly source: TargetWatchSource;
  readonly lifetimes: Lifetimes;
  /** Its `sleep` keeps no process alive. */
  readonly clock: Clock;
  /** The feeds whose watches run, each with the function that stops it. */
  readonly watched: Map<FeedRef, () => void>;
  /** Beyond this many, a watch starts only if it is pinned, by the option `background: true`. */
  readonly most: number;
  /** Whether the watches' connections keep the process from ending. */
  readonly holdsProcess: () => boolean;
  /** Whether the process has far more watches than its connections can carry. */
  readonly isCrowded: () => boolean;
}

/** Returns a watch that has not started. */
export function feedWatch(watching: Watching, target: SharedWatchTarget, ref: FeedRef): FeedWatch {
  const { source, lifetimes, clock, watched } = watching;
  const { now, random } = clock;
  const { isPinned } = target;
  const feed = (): FeedWatcher<unknown> | undefined => ref.deref()?.watcher;
  let over: AbortController | undefined;
  let usedAt = now();
  /**
   * While a replica refers to the hold, this watch does not give way to others. A handler may look a replica up and
   * drop it. Its next lookup cannot wait for a watch, so after a lookup the hold is kept strongly.
   */
  const holds: { weak?: WeakRef<object>; strong?: object } = {};

  const vet: FeedWatcher<unknown>["vet"] = async (answer, signal) => feed()?.vet(answer, signal) ?? answer;
  const polls = namesFirst(target);
  const read: Watched<unknown> = (options) => {
    const wait = `${Math.round(WAIT_MS * (0.9 + 0.2 * random()))}ms`;
    const silenceMs = options.index ? WAIT_GRACE_MS : feed()?.silenceMs();
    return polls.read(inLane("polls", { ...options, wait, silenceMs })).then((answer) => vet(answer, options.signal));
  };
  const vetStreamed: typeof vet = (answer, signal) => {
    polls.forget();
    return vet(answer, signal);
  };
  const vetted = { ...target, read, vet: vetStreamed };

  const follow = async (): Promise<void> => {
    over?.abort();
    const { signal } = (over = new AbortController());
    const listener = (): FeedWatcher<unknown> | undefined => (signal.aborted ? undefined : feed());
    const options: Parameters<TargetWatchSource>[1] = {
      ...clock,
      signal,
      intervalMs: INTERVAL_MS,
      retryMs: () => feed()?.retryMs() ?? IDLE_MS,
      onAnswer: (answer) => listener()?.onAnswer(answer),
      onError: (error, pauseMs) => listener()?.onError(error, pauseMs),
    };
    let isFirst = true;
    // Not inline, because a suspended function keeps its last operands from being collected.
    const show = (value: unknown): void => listener()?.onValue(value, isFirst);
    try {
      for await (const { value } of source(vetted, options)) {
        if (signal.aborted) return;
        show(value);
        isFirst = false;
      }
    } catch (failure) {
      listener()?.onError(failure);
    }
  };

  const stop = (): void => {
    over?.abort();
    over = vetted.rows = undefined;
    polls.forget();
    watched.delete(ref);
    lifetimes.remove(running);
  };
  const running: Running = {
    isNeeded: () => !!feed() && (!watching.isCrowded() || !running.isIdle() || !!holds.weak?.deref()),
    stop,
    holdsProcess: watching.holdsProcess,
    isIdle: () => !isPinned && now() - usedAt >= IDLE_MS,
    disconnect: () => over?.abort(),
    resume(lostMs) {
      feed()?.onGap(lostMs);
      void follow();
    },
  };

  return {
    isRunning: () => !!over,
    use(hold) {
      usedAt = now();
      if (hold) holds.strong = hold;
      else lifetimes.noticeFreeze();
      if (over || (watched.size >= watching.most && !isPinned)) return;
      watched.set(ref, stop);
      // At the edge, only a pinned watch runs, and no timer may serve several requests.
      if (!isEdgeRuntime()) lifetimes.add(running);
      running.resume(0);
    },
    hold() {
      const known = holds.weak?.deref();
      const hold = known ?? {};
      // Older Workers have no `WeakRef`.
      if (!known && !isPinned) holds.weak = new WeakRef(hold);
      return hold;
    },
    restart: () => void (over && follow()),
    stop,
  };
}
