// Tracks how long each datacenter and link has been healthy. Requests on a path that has been healthy for a while must
// be answered, regardless of faults elsewhere.
import type { EventQueue } from "./event-queue.ts";

/** A datacenter's name, or for a link two names separated by a space. */
type Place = string;

export class Weather {
  readonly #events: EventQueue;
  /** The number of active faults, by place. */
  readonly #going = new Map<Place, number>();
  /** When something was last wrong. */
  readonly #lastMs = new Map<Place, number>();

  constructor(events: EventQueue) {
    this.#events = events;
  }

  /** Records the start of a fault in a datacenter or link. */
  begin(place: Place): void {
    this.#going.set(place, (this.#going.get(place) ?? 0) + 1);
    this.wrong(place);
  }

  end(place: Place): void {
    this.#going.set(place, (this.#going.get(place) ?? 0) - 1);
    this.wrong(place);
  }

  /** Marks a place as unhealthy at this moment. */
  wrong(place: Place): void {
    this.#lastMs.set(place, this.#events.now);
  }

  /** The time since which these datacenters and their links have been healthy, or Infinity if they are not. */
  wellSince(datacenters: readonly string[]): number {
    let sinceMs = 0;
    for (const one of datacenters) {
      sinceMs = Math.max(sinceMs, this.#since(one));
      for (const other of datacenters) if (one < other) sinceMs = Math.max(sinceMs, this.#since(linkOf(one, other)));
    }
    return sinceMs;
  }

  #since(place: Place): number {
    return (this.#going.get(place) ?? 0) > 0 ? Infinity : (this.#lastMs.get(place) ?? 0);
  }
}

/** The link between two datacenters, as a place. */
export const linkOf = (one: string, other: string): Place => (one < other ? `${one} ${other}` : `${other} ${one}`);
