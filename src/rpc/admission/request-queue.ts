// Holds the requests of one kind that are over their concurrency limit. Here they cost little, and can be dropped.
import type { Timer, Timers } from "../../host/timers.ts";
import { isSilence } from "../reads/answer-cache-entry.ts";
import { abandoned, type Caller, OVERLOAD_MS, type ShedReason } from "./caller.ts";
import { ConcurrencyLimit, type Started } from "./concurrency-limit.ts";
import { WaitQueue } from "./wait-queue.ts";

/** How often a queue that is not empty measures its pace. */
const TICK_MS = 500;
/** Without any answer for this long, the cause is an outage or a slow link. Other rules judge those. */
const STALLED_MS = 5000;
/** Requests start for this long in one turn of the event loop. Gossip, Raft and checks need several turns each. */
const SLICE_MS = 25;

/** The requests for one endpoint in one datacenter. */
export class RequestQueue {
  readonly #timers: Timers;
  readonly #onShed: (reason: ShedReason) => void;
  readonly #holdsWrites: boolean;
  readonly #limit = new ConcurrencyLimit();
  /** Each value starts its request. */
  readonly #waiting = new WaitQueue<() => void>();
  #tick: Timer | null = null;
  #sliceFromMs: number | null = null;
  #sliceSpentAtMs = -Infinity;
  #ticks = 0;
  #answeredAtMs = 0;
  /** The answers since the last tick, and in the last whole tick that had any. */
  #answers = 0;
  #answersPerTick = Infinity;

  constructor(timers: Timers, onShed: (reason: ShedReason) => void, holdsWrites = false) {
    this.#holdsWrites = holdsWrites;
    this.#timers = timers;
    this.#onShed = onShed;
  }

  /** How many requests wait. */
  get size(): number {
    return this.#waiting.size;
  }

  /**
   * True if the queue has lasted for a tick, holds more requests than one tick answers, and cannot go faster: answers
   * are late already, or the turns of the event loop are full.
   */
  get isBackedUp(): boolean {
    if (this.size <= Math.max(this.#answers, this.#answersPerTick)) return false;
    const { now } = this.#timers;
    return this.#limit.isSaturated(now) || now - this.#sliceSpentAtMs < OVERLOAD_MS;
  }

  /** Records a request that was dropped. */
  shed(reason: ShedReason): void {
    this.#limit.shed(this.#timers.now);
    this.#onShed(reason);
  }

  /** Runs `work` now or in its turn. @throws OperationalError `rate-limited` if its caller gives up before. */
  run<T>(caller: Caller, weight: number, work: () => T | Promise<T>): T | Promise<T> {
    const { now } = this.#timers;
    if (this.size === 0 && this.#hasRoom(now)) return this.#start(now, weight, work);
    return new Promise<T>((resolve, reject) => {
      const start = (): void => {
        forget?.();
        try {
          resolve(this.#start(this.#timers.now, weight, work));
        } catch (error) {
          reject(error);
        }
      };
      const ticket = this.#waiting.add(start, now);
      const ticks = this.#ticks;
      // The request starts or is dropped at once, because the client's next write of the key must not overtake it.
      const forget = caller.onHangUp?.(() => {
        if (!ticket.isWaiting) return;
        this.#waiting.remove(ticket);
        const leftMs = this.#timers.now;
        // A script may write without waiting, and a client that has only closed its sending side looks the same. Only
        // a client that stayed for a whole tick has given up. Time alone would not tell, because a turn can be long.
        if (this.#ticks - ticks >= 2) this.#limit.shed(leftMs);
        if (!this.#limit.isShedding(leftMs)) return start();
        this.#waiting.gaveUp(leftMs - now);
        this.#onShed(caller.isDns === true ? "dns" : "abandoned");
        reject(abandoned());
      });
      if (this.#tick === null) this.#nextTick();
    });
  }

  /** Starts all that wait, so that they fail like any other request of an agent that stops. */
  stop(): void {
    this.#timers.cancel(this.#tick);
    while (this.size > 0) this.#waiting.take(Infinity)();
  }

  #start<T>(nowMs: number, weight: number, work: () => T | Promise<T>): T | Promise<T> {
    const result = work();
    if (!(result instanceof Promise)) return result;
    const started = this.#limit.start(nowMs, weight);
    result.then(
      () => this.#end(started, true),
      (error: unknown) => this.#end(started, !isSilence(error)),
    );
    return result;
  }

  #end(started: Started, isAnswered: boolean): void {
    const { now } = this.#timers;
    this.#limit.end(now, started, isAnswered);
    if (isAnswered) {
      this.#answers += 1;
      this.#answeredAtMs = now;
    }
    this.#startWaiting();
  }

  #hasRoom(nowMs: number): boolean {
    if (this.size === 0 && this.#limit.isNearlyIdle) return true;
    if (!this.#limit.hasRoom(nowMs)) return false;
    // A delete, or a write of another size, could pass one that waits. So a long turn alone starts no queue of writes.
    if (this.size === 0 && this.#holdsWrites && !this.#limit.isShedding(nowMs)) return true;
    if (this.#sliceFromMs === null) {
      this.#sliceFromMs = nowMs;
      this.#timers.after(0, () => {
        this.#sliceFromMs = null;
        this.#startWaiting();
      });
    }
    if (nowMs - this.#sliceFromMs < SLICE_MS) return true;
    this.#sliceSpentAtMs = nowMs;
    return false;
  }

  #startWaiting(): void {
    const timers = this.#timers;
    while (this.size > 0 && this.#hasRoom(timers.now)) this.#waiting.take(timers.now)();
  }

  #nextTick(): void {
    const fromMs = this.#timers.now;
    this.#answers = 0;
    this.#tick = this.#timers.after(TICK_MS, () => {
      const { now } = this.#timers;
      this.#ticks += 1;
      if (this.#answers > 0) this.#answersPerTick = (this.#answers * TICK_MS) / (now - fromMs);
      else this.#probe(now);
      this.#startWaiting();
      if (this.size > 0) return this.#nextTick();
      this.#tick = null;
      this.#answersPerTick = Infinity;
    });
  }

  /** Nothing has been answered. The requests in flight may be slow by themselves, which one more will show. */
  #probe(nowMs: number): void {
    const waiting = this.#waiting;
    if (waiting.size > 0) waiting.take(nowMs)();
    while (waiting.oldest !== null && nowMs - Math.max(waiting.oldest.sinceMs, this.#answeredAtMs) >= STALLED_MS)
      waiting.take(Infinity)();
  }
}
