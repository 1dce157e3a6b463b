// One timer for all watches of a process. It ends those that nobody can read any more, notices that the process was
// frozen, and lets a process exit whose connections would hold it.
import type { Clock } from "../clock.ts";
import { EXIT_GAP_MS, FROZEN_MS, IDLE_MS, TICK_MS } from "../retries-and-timeouts.ts";
import { exitOffers, lastReleaseJoiner } from "./exit-offers.ts";

/** A running watch. */
export interface Running {
  isNeeded(): boolean;
  /** It must call `remove`. */
  stop(): void;
  /** Whether its connection keeps the process alive. */
  holdsProcess(): boolean;
  isIdle(): boolean;
  disconnect(): void;
  /** Connects again. @param lostMs how much of a freeze the monotonic clock has missed */
  resume(lostMs: number): void;
}

/** The running watches. */
export interface Lifetimes {
  add(watch: Running): void;
  remove(watch: Running): void;
  /** Resumes all watches if the timer is late. After a freeze, a request may come before the timer does. */
  noticeFreeze(): void;
}

/** The clock's `sleep` must keep no process alive. @param owner the program's own clock, or else `globalThis` */
export function lifetimes({ now, wall, sleep }: Clock, owner: object): Lifetimes {
  const running = new Set<Running>();
  let timer: AbortController | undefined;
  let awakeAt = 0;
  let awakeWall = 0;
  let offeredAt = -Infinity;

  const noticeFreeze = (): void => {
    const passedMs = now() - awakeAt;
    // The monotonic clock stands still while a machine is suspended.
    const lostMs = Math.max(0, wall() - awakeWall - passedMs);
    awakeAt = now();
    awakeWall = wall();
    if (passedMs + lostMs > FROZEN_MS) for (const watch of running) watch.resume(lostMs);
  };

  const stopUnneeded = (): void => {
    for (const watch of [...running].filter((each) => !each.isNeeded())) watch.stop();
  };

  const holders = (): Running[] => [...running].filter((watch) => watch.holdsProcess());
  const areIdle = (): boolean => holders().every((watch) => watch.isIdle());

  /** A process that has nothing else to do exits in this gap. */
  const offerExit = (): void => {
    if (!areIdle()) return;
    const paused = holders();
    offeredAt = now();
    for (const watch of paused) watch.disconnect();
    void sleep(EXIT_GAP_MS).then(() => {
      for (const watch of paused) if (running.has(watch)) watch.resume(0);
    });
  };
  const joinLastRelease = lastReleaseJoiner(owner, offerExit, areIdle);

  const offerExitWithOthers = (): void => {
    if (!holders().length) return void exitOffers().delete(offerExit);
    exitOffers().add(offerExit);
    joinLastRelease();
    if (now() - offeredAt >= IDLE_MS && areIdle()) for (const offer of exitOffers()) offer();
  };

  const tick = async ({ signal }: AbortController): Promise<void> => {
    awakeAt = now();
    awakeWall = wall();
    for (;;) {
      await sleep(TICK_MS, signal);
      if (signal.aborted) return;
      stopUnneeded();
      noticeFreeze();
      offerExitWithOthers();
    }
  };

  return {
    add(watch) {
      running.add(watch);
      if (!timer) void tick((timer = new AbortController()));
    },
    remove(watch) {
      running.delete(watch);
      if (running.size) return;
      exitOffers().delete(offerExit);
      timer?.abort();
      timer = undefined;
    },
    noticeFreeze,
  };
}
