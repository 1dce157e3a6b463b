// One direction of a TCP connection. What is written is read once and in order: a lost packet is sent again, and holds
// up those behind it. On links with a rate, writes are cut into packets, and a congestion window limits them.
import type { EventHandle, EventQueue } from "../event-queue.ts";
import type { Packet } from "./host-links.ts";

/** The way from one host to another. */
export interface Route {
  readonly events: EventQueue;
  /** Without a rate nothing can be congested, so a write is one packet, and there is no window. */
  readonly hasRate: boolean;
  transmit(packet: Packet): void;
  /** How long a tiny packet takes now, there and back. */
  thereMs(): number;
  backMs(): number;
}

/** What a full packet carries. */
export const PAYLOAD_BYTES = 1448;
const HEADER_BYTES = 52;
/** These are Linux's, with CUBIC. */
const FIRST_WINDOW_BYTES = 10 * (PAYLOAD_BYTES + HEADER_BYTES);
const LEAST_WINDOW_BYTES = 2 * (PAYLOAD_BYTES + HEADER_BYTES);
const AFTER_LOSS = 0.7;
const RESEND_MS = 200;
/** In each round trip, the window grows by this share or by a packet. CUBIC's curve would need a cube root. */
const GROWTH = 0.05;
/** A packet is given up after this many timeouts, which take over 12 s. Its stream is closed by then, or soon. */
const TIMEOUTS_MAX = 6;

interface Segment extends Packet {
  /** Null unless it ends a write. */
  readonly read: (() => void) | null;
  next: Segment | null;
  hasArrived: boolean;
  sentMs: number;
  timeouts: number;
}

export class Tcp {
  readonly #route: Route;
  readonly #heardPart: (() => void) | undefined;
  /** One list, from the first segment that is not read, over the first that is not sent, to the last. */
  #unread: Segment | null = null;
  #unsent: Segment | null = null;
  #last: Segment | null = null;
  /** Lost segments, with their timeouts until the sender has noticed, and then until the window has room. */
  readonly #missing = new Map<Segment, EventHandle>();
  readonly #again: Segment[] = [];
  #flyingBytes = 0;
  #windowBytes = FIRST_WINDOW_BYTES;
  #thresholdBytes = Infinity;
  #sentMs = 0;
  #shrunkMs = -1;
  #isDead = false;

  /** @param heardPart called when bytes have arrived that do not end a write */
  constructor(route: Route, heardPart?: () => void) {
    this.#route = route;
    this.#heardPart = heardPart;
  }

  write(path: string, bytes: number, isLarge: boolean, read: () => void): void {
    if (this.#isDead) return;
    const { hasRate, events } = this.#route;
    if (hasRate && this.#flyingBytes === 0 && events.now - this.#sentMs > 2 * this.#roundTripMs + RESEND_MS)
      this.#windowBytes = Math.min(this.#windowBytes, FIRST_WINDOW_BYTES);
    let left = bytes;
    if (hasRate) for (; left > PAYLOAD_BYTES; left -= PAYLOAD_BYTES) this.#add(path, PAYLOAD_BYTES, isLarge, null);
    this.#add(path, left, isLarge, read);
    this.#send();
  }

  get #roundTripMs(): number {
    return this.#route.thereMs() + this.#route.backMs();
  }

  #add(path: string, bytes: number, isLarge: boolean, read: Segment["read"]): void {
    const segment: Segment = {
      path,
      bytes: bytes + HEADER_BYTES,
      isLarge,
      read,
      next: null,
      hasArrived: false,
      sentMs: 0,
      timeouts: 0,
      arrived: () => this.#arrived(segment),
      lost: () => this.#lost(segment),
    };
    if (this.#last !== null) this.#last.next = segment;
    this.#last = segment;
    this.#unread ??= segment;
    this.#unsent ??= segment;
  }

  #send(): void {
    while (!this.#isDead && (!this.#route.hasRate || this.#flyingBytes < this.#windowBytes)) {
      const segment = this.#again.shift() ?? this.#unsent;
      if (segment === null) return;
      if (segment === this.#unsent) this.#unsent = segment.next;
      this.#flyingBytes += segment.bytes;
      this.#sentMs = segment.sentMs = this.#route.events.now;
      this.#route.transmit(segment);
    }
  }

  #arrived(segment: Segment): void {
    const route = this.#route;
    segment.hasArrived = true;
    if (route.hasRate || this.#missing.size > 0) route.events.after(route.backMs(), () => this.#acknowledged(segment));
    for (let first = this.#unread; first?.hasArrived === true; first = this.#unread) {
      this.#unread = first.next;
      (first.read ?? this.#heardPart)?.();
    }
  }

  #acknowledged({ bytes, sentMs }: Segment): void {
    const window = this.#windowBytes;
    const isUsed = 2 * this.#flyingBytes >= window;
    this.#flyingBytes -= bytes;
    // As with RACK (RFC 8985), the arrival of a later packet shows a loss.
    for (const lost of this.#missing.keys()) if (lost.sentMs <= sentMs) this.#noticed(lost);
    if (isUsed && sentMs > this.#shrunkMs)
      this.#windowBytes += bytes * (window < this.#thresholdBytes ? 1 : Math.max(GROWTH, PAYLOAD_BYTES / window));
    this.#send();
  }

  #lost(segment: Segment): void {
    const timeoutMs = (RESEND_MS + this.#roundTripMs) * (1 << segment.timeouts);
    const timeout = this.#route.events.at(segment.sentMs + timeoutMs, () => {
      this.#isDead ||= ++segment.timeouts > TIMEOUTS_MAX;
      this.#noticed(segment);
      this.#send();
    });
    this.#missing.set(segment, timeout);
  }

  #noticed(segment: Segment): void {
    this.#route.events.cancel(this.#missing.get(segment)!);
    this.#missing.delete(segment);
    this.#flyingBytes -= segment.bytes;
    this.#again.push(segment);
    // The losses of one round trip count once.
    if (segment.sentMs > this.#shrunkMs) {
      this.#shrunkMs = this.#route.events.now;
      this.#thresholdBytes = this.#windowBytes = Math.max(LEAST_WINDOW_BYTES, this.#windowBytes * AFTER_LOSS);
    }
  }
}
