// Each host's link to the rest of the network. It has a rate and a bounded queue in each direction, which all of the
// host's traffic shares, and a distance. A packet passes the sender's link, both distances, and the receiver's link.
import type { EventQueue } from "../event-queue.ts";

/** One host's link. */
export interface LinkSettings {
  /** In each direction. 0 is no limit. */
  readonly kbits: number;
  /** A packet that would wait for longer is dropped. */
  readonly queueMs: number;
  /** One way, to the middle of the network. */
  readonly distanceMs: number;
}

/** What the network carries at once. */
export interface Packet {
  /** The path of its call, which rules may ask for. */
  readonly path: string;
  /** With all headers. */
  readonly bytes: number;
  /** It belongs to a message that is sent in pieces. */
  readonly isLarge: boolean;
  arrived(): void;
  lost(): void;
}

const BITS = 8;

/** One direction of a host's link. */
export class Direction {
  /** What has passed, with headers and repeats: in all, and of large messages. */
  bytes = 0;
  largeBytes = 0;
  settings: LinkSettings;
  #freeMs = 0;

  constructor(settings: LinkSettings) {
    this.settings = settings;
  }

  /** How long a packet would wait now. */
  waitMs(now: number): number {
    return Math.max(0, this.#freeMs - now);
  }

  /** Returns when the packet has passed, or null if the queue is full. */
  pass(now: number, { bytes, isLarge }: Packet): number | null {
    const { kbits, queueMs } = this.settings;
    if (this.waitMs(now) > queueMs) return null;
    this.bytes += bytes;
    if (isLarge) this.largeBytes += bytes;
    return kbits === 0 ? now : (this.#freeMs = Math.max(this.#freeMs, now) + (bytes * BITS) / kbits);
  }
}

/** A host's link, and what it has carried. */
export interface HostLink extends LinkSettings {
  readonly up: Direction;
  readonly down: Direction;
}

export class HostLinks {
  readonly #events: EventQueue;
  readonly #settings: readonly LinkSettings[];
  readonly #links = new Map<string, HostLink>();

  /** @param settings for the hosts in the order of `add`. Further hosts begin with the first again. */
  constructor(events: EventQueue, settings: readonly LinkSettings[]) {
    this.#events = events;
    this.#settings = settings;
  }

  add(host: string): void {
    const settings = this.#settings[this.#links.size % this.#settings.length]!;
    this.#links.set(host, { ...settings, up: new Direction(settings), down: new Direction(settings) });
  }

  /** Open connections get the new settings too. */
  change(host: string, settings: LinkSettings): void {
    const { up, down } = Object.assign(this.#links.get(host)!, settings);
    up.settings = down.settings = settings;
  }

  /** Undefined for the clients' host, which reaches every agent directly. */
  of(host: string): HostLink | undefined {
    return this.#links.get(host);
  }

  /** How long a tiny packet would take now. */
  delayMs(from: HostLink, to: HostLink): number {
    const { now } = this.#events;
    return from.up.waitMs(now) + from.distanceMs + to.distanceMs + to.down.waitMs(now);
  }

  /** @param extraMs what the way takes beyond the two distances */
  carry(from: HostLink, to: HostLink, packet: Packet, extraMs: number): void {
    const events = this.#events;
    const leftMs = from.up.pass(events.now, packet);
    if (leftMs === null) return packet.lost();
    events.at(leftMs + from.distanceMs + to.distanceMs + extraMs, () => {
      const passedMs = to.down.pass(events.now, packet);
      if (passedMs === null) packet.lost();
      else if (passedMs === events.now) packet.arrived();
      else events.at(passedMs, () => packet.arrived());
    });
  }
}
