// Deduplicates recent user events by Lamport time (Serf). The oldest are evicted first.
import { equal } from "../util/bytes.ts";
import type { GossipEvent } from "./types.ts";

/**
 * Each member has its own clock, so events can share a Lamport time. Only a faulty or hostile member causes more events
 * per time than this.
 */
const EVENTS_PER_TIME_MAX = 16;

interface Slot {
  time: number;
  events: GossipEvent[];
}

/** A ring buffer of user events, with one slot per Lamport time. */
export class EventBuffer {
  readonly #slots: (Slot | undefined)[];
  /** Events before this time are ignored. */
  minTime = 0;

  /** @param length how many Lamport times are remembered. */
  constructor(length: number) {
    this.#slots = Array.from({ length });
  }

  /** Adds an event. Returns false if it is a duplicate or too old to check. `clockTime` is the event clock's time. */
  add(event: GossipEvent, clockTime: number): boolean {
    const length = this.#slots.length;
    if (event.time < this.minTime || event.time + length < clockTime) return false;
    const at = event.time % length;
    const slot = this.#slots[at];
    if (slot === undefined || slot.time < event.time) {
      this.#slots[at] = { time: event.time, events: [event] };
      return true;
    }
    if (slot.time > event.time || slot.events.length >= EVENTS_PER_TIME_MAX) return false;
    if (slot.events.some((known) => known.name === event.name && equal(known.payload, event.payload))) return false;
    slot.events.push(event);
    return true;
  }

  /** All buffered events, oldest first. */
  get recent(): GossipEvent[] {
    const slots = this.#slots.filter((slot) => slot !== undefined).sort((a, b) => a.time - b.time);
    return slots.flatMap(({ events }) => events);
  }
}
