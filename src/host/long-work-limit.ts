// Bounds the long work of one kind that an agent does at once, such as reading or encoding large lists. Each piece of
// work needs a slot, called a place. With too many running, new work waits in its place. With too many places held, it
// is refused.
//
// Requests that share their work share one place, so any number of them counts as one. Those that must wait start in
// rotation between ACL tokens.
import { OperationalError } from "../types/error.ts";

/** A limit for all tokens together, and one for each. */
type Limit = readonly [all: number, each: number];

/** The limits of one kind of work. */
export interface PlaceLimits {
  /** Work beyond this waits. */
  readonly running: Limit;
  /** Work beyond this, running or waiting, is refused. */
  readonly held: Limit;
  /** The message of a refusal. */
  readonly refusal: string;
}

/** One request that needs a place. */
export interface Taker {
  readonly token: string;
  /** How many places its work counts as in `held`. The default is 1. */
  readonly size?: number;
  start?(): void;
  /**
   * Called on those that hold a place, before new work is refused. Returns true if it has ended its work to make room.
   */
  givesUp?(): boolean;
}

interface Place {
  readonly token: string;
  readonly size: number;
  readonly takers: Set<Taker>;
  isRunning: boolean;
}

/** The places for one kind of work. */
export class WorkPlaces {
  readonly #limits: PlaceLimits;
  /** The key is the `work` that was passed to `take`. The first place that waits starts next. */
  readonly #places = new Map<unknown, Place>();

  constructor(limits: PlaceLimits) {
    this.#limits = limits;
  }

  /**
   * Starts the taker now or later. Returns a function that gives the place back, and may be called twice.
   * @param work is equal for takers that share their work.
   * @throws OperationalError `rate-limited`
   */
  take(work: unknown, taker: Taker): () => void {
    const { token, size = 1 } = taker;
    let place = this.#places.get(work);
    if (place === undefined) {
      if (this.isFull(token)) {
        for (const [other, { takers }] of this.#places)
          for (const each of takers) if (each.givesUp?.() === true) this.#leave(other, each);
        if (this.isFull(token)) throw new OperationalError("rate-limited", this.#limits.refusal);
      }
      place = { token, size, takers: new Set(), isRunning: this.#mayRun(token) };
      this.#places.set(work, place);
    }
    place.takers.add(taker);
    if (place.isRunning) taker.start?.();
    return () => this.#leave(work, taker);
  }

  /** Whether new work of this token would be refused. */
  isFull(token: string): boolean {
    return this.#reaches(this.#limits.held, token, ({ size }) => size);
  }

  #mayRun(token: string): boolean {
    return !this.#reaches(this.#limits.running, token, ({ isRunning }) => Number(isRunning));
  }

  #reaches([all, each]: Limit, token: string, count: (place: Place) => number): boolean {
    if (all === Infinity) return false;
    for (const place of this.#places.values()) {
      all -= count(place);
      if (place.token === token) each -= count(place);
      if (all <= 0 || each <= 0) return true;
    }
    return false;
  }

  #leave(work: unknown, taker: Taker): void {
    const places = this.#places;
    const left = places.get(work);
    if (left?.takers.delete(taker) !== true || left.takers.size > 0) return;
    places.delete(work);
    if (!left.isRunning) return;
    // The token that had its turn goes to the back.
    for (const [other, place] of Array.from(places))
      if (place.token === left.token && places.delete(other)) places.set(other, place);
    const refused = new Set<string>();
    for (const place of places.values()) {
      if (place.isRunning || refused.has(place.token)) continue;
      if (this.#mayRun(place.token)) {
        place.isRunning = true;
        for (const each of Array.from(place.takers)) each.start?.();
        return;
      }
      refused.add(place.token);
    }
  }
}
