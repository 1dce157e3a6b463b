// Decides how long a client's watches live. One timer ends those that nobody uses, refreshes the replicas that are
// left without one, and notices that the process was frozen. It must not refer to the client, so that a client which
// a hot reload has replaced can be collected.
import type { Clock } from "../clock.ts";
import { FROZEN_MS, TICK_MS, WATCHES_MAX } from "../retries-and-timeouts.ts";

/** A running watch. */
export interface Running {
  /** @param isCrowded whether other watches need its place or its connection */
  isIdle(isCrowded: boolean): boolean;
  /** It must call `remove`. */
  stop(): void;
  /** Closes its feed too. */
  close(): void;
  /** @param lostMs how much of the freeze the monotonic clock has missed */
  thaw(lostMs: number): void;
}

/** Refreshes a replica if it has no watch and is old. Never rejects. */
export type Refresh = () => Promise<unknown> | undefined;

/** The lifetimes of one client's watches. */
export interface Lifetimes {
  /** Returns false if the watch may not start. */
  add(watch: Running, isPinned?: boolean): boolean;
  remove(watch: Running): void;
  count(): number;
  /** Calls it now and then, for as long as something else refers to it. */
  keepFresh(refresh: WeakRef<Refresh>): void;
  forget(refresh: WeakRef<Refresh>): void;
  /** Thaws all watches if the timer is late. After a freeze, a request may come before the timer does. */
  noticeFreeze(): void;
  /** Closes all watches, and lets no more start. */
  close(): void;
}

/** The clock's `sleep` must keep no process alive. @param most limits the watches that are not pinned */
export function lifetimes({ now, wall, sleep }: Clock, most: number, areConnectionsWanted: () => boolean): Lifetimes {
  const running = new Set<Running>();
  const refreshes = new Set<WeakRef<Refresh>>();
  let timer: AbortController | undefined;
  let awakeAt = 0;
  let awakeWall = 0;
  let isRefreshing = false;
  let isClosed = false;
  let wasFull = false;

  const noticeFreeze = (): void => {
    const passedMs = now() - awakeAt;
    // The monotonic clock stands still while a machine is suspended.
    const lostMs = Math.max(0, wall() - awakeWall - passedMs);
    awakeAt = now();
    awakeWall = wall();
    if (passedMs + lostMs > FROZEN_MS) for (const watch of running) watch.thaw(lostMs);
  };

  /** One refresh at a time needs one connection. Each takes others along in its batch. */
  const refreshAll = async (signal: AbortSignal): Promise<void> => {
    isRefreshing = true;
    for (const each of refreshes) {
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
      const isCrowded = wasFull || areConnectionsWanted();
      wasFull = false;
      // A loop variable would keep its last watch from being collected while this function sleeps.
      running.forEach((watch) => watch.isIdle(isCrowded) && watch.stop());
      if (!isRefreshing) void refreshAll(signal);
    }
  };

  const adjustTimer = (): void => {
    if (running.size + refreshes.size === 0) {
      timer?.abort();
      timer = undefined;
    } else if (!timer) void tick((timer = new AbortController()));
  };
  const forget = (refresh: WeakRef<Refresh>): void => {
    refreshes.delete(refresh);
    adjustTimer();
  };

  return {
    add(watch, isPinned) {
      const isFull = running.size >= most && !isPinned;
      wasFull ||= isFull;
      if (isClosed || isFull) return false;
      running.add(watch);
      adjustTimer();
      return true;
    },
    remove(watch) {
      running.delete(watch);
      adjustTimer();
    },
    count: () => running.size,
    keepFresh(refresh) {
      if (!isClosed) refreshes.add(refresh);
      // The oldest gives way, and refreshes only when it is read.
      if (refreshes.size > WATCHES_MAX) refreshes.delete(refreshes.values().next().value!);
      adjustTimer();
    },
    forget,
    noticeFreeze,
    close() {
      isClosed = true;
      for (const watch of running) watch.close();
      refreshes.forEach(forget);
    },
  };
}
