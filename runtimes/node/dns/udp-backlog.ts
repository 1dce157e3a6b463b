// Bounds the time that a query waits in a UDP socket, and the time that a flood keeps the agent from its other work.
import { setImmediate } from "node:timers";

/** Bun reads a socket until it is empty. After this long in one turn, dropping the rest empties it. */
const TURN_MS_MAX = 250;
/** A socket that has had packets in every turn for this long may hold only as many as were read meanwhile. */
const BACKLOG_MS = 500;
/** The clock is read once for this many packets. */
const PACKETS_A_LOOK = 32;

/** What a `UdpBacklog` acts on. */
export interface BacklogHost {
  now(): number;
  /** Lets the kernel queue this many packets. Infinity restores the full buffer, which is for bursts. */
  limit(packets: number): void;
  /** The socket has been busy for long, so the kernel may have dropped packets. */
  busy(): void;
}

/** Watches one socket. */
export class UdpBacklog {
  readonly #host: BacklogHost;
  #packets = 0;
  #isWatching = false;
  #isDropping = false;
  #isLimited = false;
  #turnFromMs: number | null = null;
  #packetsBeforeTurn = 0;
  #busyFromMs = 0;
  #packetsBeforeBusy = 0;

  constructor(host: BacklogHost) {
    this.#host = host;
  }

  /** Counts a packet. Returns false if it must be dropped. */
  admit(): boolean {
    if (++this.#packets % PACKETS_A_LOOK === 0) this.#look();
    return !this.#isDropping;
  }

  #look(): void {
    const nowMs = this.#host.now();
    this.#isDropping = nowMs - (this.#turnFromMs ??= nowMs) >= TURN_MS_MAX;
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#busyFrom(nowMs);
    setImmediate(this.#endTurn);
  }

  #busyFrom(nowMs: number): void {
    this.#busyFromMs = nowMs;
    this.#packetsBeforeBusy = this.#packets;
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#host.now();
    const busyMs = nowMs - this.#busyFromMs;
    if (this.#isDropping || busyMs >= BACKLOG_MS) this.#host.busy();
    this.#isWatching = this.#packets > this.#packetsBeforeTurn;
    this.#packetsBeforeTurn = this.#packets;
    this.#turnFromMs = null;
    this.#isDropping = false;
    if (!this.#isWatching) return this.#limit(Infinity);
    if (busyMs >= BACKLOG_MS) {
      this.#limit(((this.#packets - this.#packetsBeforeBusy) * BACKLOG_MS) / busyMs);
      this.#busyFrom(nowMs);
    }
    setImmediate(this.#endTurn);
  };

  #limit(packets: number): void {
    if (this.#isLimited || packets < Infinity) this.#host.limit(packets);
    this.#isLimited = packets < Infinity;
  }
}
