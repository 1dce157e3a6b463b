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
const PACKET_BYTES = PAYLOAD_BYTES + HEADER_BYTES;
/** These are Linux's, with CUBIC. Windows are in packets. */
const FIRST_WINDOW = 10;
const LEAST_WINDOW = 2;
const AFTER_LOSS = 0.7;
const RESEND_MS = 200;
/** In each round trip, the window grows by this share or by a packet. CUBIC's curve would need a cube root. */
const GROWTH = 0.05;
/** The connection falls silent after this many timeouts in a row, which take over 12 s. Its stream is closed by then. */
const TIMEOUTS_MAX = 6;

interface Segment extends Packet {
  bytes: number;
  /** One for each write that ends in it. */
  readonly reads: (() => void)[];
  next: Segment | null;
  hasArrived: boolean;
  sentMs: number;
}

export class Tcp {
  readonly #route: Route;
  readonly #heardPart: (() => void) | undefined;
  /** One list, from the first segment that is not read, over the first that is not sent, to the last. */
  #unread: Segment | null = null;
  #unsent: Segment | null = null;
  #last: Segment | null = null;
  /** Lost segments, until the sender has noticed, and then until the window has room. */
  #missing: Segment[] = [];
  readonly #again: Segment[] = [];
  #timeout: EventHandle | null = null;
  #timeouts = 0;
  #flying = 0;
  #window = FIRST_WINDOW;
  #threshold = Infinity;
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
    if (hasRate && this.#flying === 0 && events.now - this.#sentMs > 2 * this.#roundTripMs + RESEND_MS)
      this.#window = Math.min(this.#window, FIRST_WINDOW);
    let left = bytes;
    do {
      // Writes that wait for the window share their packets.
      const last = this.#unsent === null ? null : this.#last;
      const segment = last?.isLarge === isLarge && last.bytes < PACKET_BYTES ? last : this.#add(path, isLarge);
      const taken = hasRate ? Math.min(left, PACKET_BYTES - segment.bytes) : left;
      segment.bytes += taken;
      left -= taken;
    } while (left > 0);
    this.#last!.reads.push(read);
    this.#send();
  }

  get #roundTripMs(): number {
    return this.#route.thereMs() + this.#route.backMs();
  }

  #add(path: string, isLarge: boolean): Segment {
    const segment: Segment = {
      path,
      bytes: HEADER_BYTES,
      isLarge,
      reads: [],
      next: null,
      hasArrived: false,
      sentMs: 0,
      arrived: () => this.#arrived(segment),
      lost: () => this.#lost(segment),
    };
    if (this.#last !== null) this.#last.next = segment;
    this.#unread ??= segment;
    this.#unsent ??= segment;
    return (this.#last = segment);
  }

  #send(): void {
    while (!this.#isDead && (!this.#route.hasRate || this.#flying < Math.floor(this.#window))) {
      const segment = this.#again.shift() ?? this.#unsent;
      if (segment === null) return;
      if (segment === this.#unsent) this.#unsent = segment.next;
      this.#flying += 1;
      this.#sentMs = segment.sentMs = this.#route.events.now;
      this.#route.transmit(segment);
    }
  }

  #arrived(segment: Segment): void {
    const route = this.#route;
    segment.hasArrived = true;
    this.#timeouts = 0;
    if (route.hasRate || this.#missing.length > 0)
      route.events.after(route.backMs(), () => this.#acknowledged(segment));
    for (let first = this.#unread; first?.hasArrived === true; first = this.#unread) {
      this.#unread = first.next;
      if (first.reads.length === 0) this.#heardPart?.();
      for (const read of first.reads) read();
    }
  }

  #acknowledged({ sentMs }: Segment): void {
    const window = this.#window;
    if (2 * this.#flying >= window && sentMs >= this.#shrunkMs)
      this.#window += window < this.#threshold ? 1 : Math.max(GROWTH, 1 / window);
    this.#flying -= 1;
    // As with RACK (RFC 8985), the arrival of a later packet shows a loss.
    if (this.#missing.length > 0) this.#notice(sentMs);
    this.#send();
  }

  #lost(segment: Segment): void {
    this.#missing.push(segment);
    this.#timeout ??= this.#route.events.after((RESEND_MS + this.#roundTripMs) * (1 << this.#timeouts), () => {
      this.#isDead ||= ++this.#timeouts > TIMEOUTS_MAX;
      this.#notice(Infinity);
      this.#window = 1;
      this.#send();
    });
  }

  /** Queues the lost segments again that were sent until then. */
  #notice(untilMs: number): void {
    const { events } = this.#route;
    const noticed = this.#missing.filter(({ sentMs }) => sentMs <= untilMs);
    this.#missing = this.#missing.filter(({ sentMs }) => sentMs > untilMs);
    this.#flying -= noticed.length;
    this.#again.push(...noticed);
    if (this.#missing.length === 0) {
      events.cancel(this.#timeout);
      this.#timeout = null;
    }
    // The losses of one round trip count once.
    if (!noticed.some(({ sentMs }) => sentMs > this.#shrunkMs)) return;
    this.#shrunkMs = events.now;
    this.#threshold = this.#window = Math.max(LEAST_WINDOW, this.#window * AFTER_LOSS);
  }
}
