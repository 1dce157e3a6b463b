// Decides how long a client's watches live. One timer ends those that nobody uses, refreshes the replicas that are
// left without one, and notices that the process was frozen. It must not refer to the client, so that a client which
// a hot reload has replaced can be collected.
import type { Clock } from "../clock.ts";
import { FROZEN_MS, TICK_MS, WATCHES_MAX } from "../retries-and-timeouts.ts";

/** A running watch. */
export interface Running {
  isIdle(): boolean;
  /** It must call `remove`. */
  stop(): void;
  /** @param lostMs how much of the freeze the monotonic clock has missed */
  thaw(lostMs: number): void;
}

/** Refreshes a replica if it has no watch and is old. Never rejects. */
export type Upkeep = () => Promise<unknown> | undefined;

/** The lifetimes of one client's watches. */
export interface Lifetimes {
  /** Returns false if the watch may not start. */
  add(watch: Running, isPinned?: boolean): boolean;
  remove(watch: Running): void;
  count(): number;
  /** Calls it now and then, for as long as something else refers to it. */
  keepUp(upkeep: WeakRef<Upkeep>): void;
  forget(upkeep: WeakRef<Upkeep>): void;
  /** Thaws all watches if the timer is late. After a freeze, a request may come before the timer does. */
  noticeFreeze(): void;
  /** Stops all watches, and lets no more start. */
  close(): void;
}

/** The clock's `sleep` must keep no process alive. @param most limits the watches that are not pinned */
export function lifetimes({ now, wall, sleep }: Clock, most: number): Lifetimes {
  const running = new Set<Running>();
  const upkeeps = new Set<WeakRef<Upkeep>>();
  let timer: AbortController | undefined;
  let awakeAt = 0;
  let awakeWall = 0;
  let isRefreshing = false;
  let isClosed = false;

  const noticeFreeze = (): void => {
    const passedMs = now() - awakeAt;
    // The monotonic clock stands still while a machine is suspended.
    const lostMs = Math.max(0, wall() - awakeWall - passedMs);
    awakeAt = now();
    awakeWall = wall();
    if (passedMs + lostMs > FROZEN_MS) for (const watch of running) watch.thaw(lostMs);
  };

  /** One refresh at a time needs one connection. Each takes others along in its batch. */
  const refresh = async (signal: AbortSignal): Promise<void> => {
    isRefreshing = true;
    for (const each of upkeeps) {
      if (!each.deref()) forget(each);
      const refreshing = each.deref()?.();
      // The process may end during this pause.
      if (refreshing) await refreshing.then(() => sleep(TICK_MS / WATCHES_MAX, signal));
    }
    isRefreshing = false;
  };

  const tick = async ({ signal }: AbortController): Promise<void> => {
    awakeAt = now();
    awakeWall = wall();
    for (;;) {
      await sleep(TICK_MS, signal);
      if (signal.aborted) return;
      noticeFreeze();
      // A loop variable would keep its last watch from being collected while this function sleeps.
      running.forEach((watch) => watch.isIdle() && watch.stop());
      if (!isRefreshing) void refresh(signal);
    }
  };

  const adjustTimer = (): void => {
    if (running.size + upkeeps.size === 0) {
      timer?.abort();
      timer = undefined;
    } else if (!timer) void tick((timer = new AbortController()));
  };
  const forget = (upkeep: WeakRef<Upkeep>): void => {
    upkeeps.delete(upkeep);
    adjustTimer();
  };

  return {
    add(watch, isPinned) {
      if (isClosed || (running.size >= most && !isPinned)) return false;
      running.add(watch);
      adjustTimer();
      return true;
    },
    remove(watch) {
      running.delete(watch);
      adjustTimer();
    },
    count: () => running.size,
    keepUp(upkeep) {
      if (!isClosed) upkeeps.add(upkeep);
      // The oldest gives way, and refreshes only when it is read.
      if (upkeeps.size > WATCHES_MAX) upkeeps.delete(upkeeps.values().next().value!);
      adjustTimer();
    },
    forget,
    noticeFreeze,
    close() {
      isClosed = true;
      for (const watch of running) watch.stop();
      upkeeps.forEach(forget);
    },
  };
}
