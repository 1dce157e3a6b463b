// A clock that jumps from timer to timer, so that a day passes in workerd within a minute.
import { Heap } from "../../../src/util/heap.ts";
import { type Clock, real } from "./scope.ts";

/** Sockets and gzip streams are real, and a real timer can overtake a message to them. So it gets further turns. */
const TURNS_FOR_A_MESSAGE = 4;
let turnsOwed = 0;

const owingTurns = <F extends (...given: never[]) => unknown>(method: F): F =>
  new Proxy(method, {
    apply(send, target, given) {
      turnsOwed = TURNS_FOR_A_MESSAGE;
      return Reflect.apply(send, target, given);
    },
  });

WebSocket.prototype.send = owingTurns(WebSocket.prototype.send);
WritableStreamDefaultWriter.prototype.write = owingTurns(WritableStreamDefaultWriter.prototype.write);

/** The time of one stage. Only `step` moves it. */
export class VirtualTime implements Clock {
  #now: number;
  readonly #timers = new Heap<() => void>();

  constructor(startMs: number) {
    this.#now = startMs;
  }

  now(): number {
    return this.#now;
  }

  thaw(): void {}

  after(delayMs: number, fire: () => void): () => void {
    const timer = this.#timers.push(this.#now + Math.floor(delayMs), fire);
    return () => void this.#timers.cancel(timer);
  }

  /** Moves to the next timer, and fires those that were set for then. Returns false if there is none. */
  step(): boolean {
    const next = this.#timers.peek();
    if (next === undefined) return false;
    this.#now = next.at;
    // The count keeps a timer that sets itself again from holding the loop.
    for (let left = this.#timers.size; left > 0 && this.#timers.peek()?.at === next.at; left--)
      this.#timers.pop()?.value();
    return true;
  }

  /** Lets all work finish that needs no time. */
  async settle(): Promise<void> {
    for (turnsOwed = Math.max(turnsOwed, 1); turnsOwed > 0; turnsOwed--)
      await new Promise((resolve) => void real.setTimeout(resolve, 0));
  }
}
