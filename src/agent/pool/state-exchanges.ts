// Tracks the calls in which two members of a pool exchange their whole state, as in a join. A large state may take long
// over a slow link, so such a call times out only when the peer is silent, and not after a fixed time.
import type { Timers } from "../../host/timers.ts";
import type { CallCarrier, CallTracker } from "../../platform.ts";
import { Link } from "../../rpc/link/link.ts";
import { TrackedCall } from "../../rpc/link/liveness.ts";

/** A reply counts as no longer arriving after a pause this long. It allows for a lost packet on a distant link. */
const PAUSE_MS = 3000;
/** A request of over `LARGE_BYTES` that is unanswered after `SLOW_MS` is probably filling a link with a low rate. */
const LARGE_BYTES = 32 * 1024;
const SLOW_MS = 1000;

interface Exchange {
  readonly bytes: number;
  /** Null until it has a connection. */
  carrier: CallCarrier | null;
}

/** Tracks the exchanges of one pool. */
export class StateExchanges {
  readonly #timers: Timers;
  /** All exchanges count as one link, whatever their peer, because a slow link is usually this agent's own. */
  readonly #link: Link;
  readonly #open = new Set<Exchange>();

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#link = new Link(() => timers.now);
  }

  /** True while a state is crossing a slow link. Another exchange would share that link, and bring the same. */
  get isBusy(): boolean {
    for (const { bytes, carrier } of this.#open) {
      if (carrier === null) continue;
      const { replyBytes, quietMs } = carrier;
      if (replyBytes > 0 ? quietMs < PAUSE_MS : bytes > LARGE_BYTES && quietMs > SLOW_MS) return true;
    }
    return false;
  }

  /** Makes a call whose request has `bytes` bytes. Once the peer has the request, it may be silent for `silenceMs`. */
  async track(
    bytes: number,
    silenceMs: number,
    call: (tracker: CallTracker) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const tracked = new TrackedCall(this.#link, this.#timers, { kind: "bulk", workMs: silenceMs }, bytes);
    const exchange: Exchange = { bytes, carrier: null };
    const carriedBy = (carrier: CallCarrier): void => tracked.carriedBy((exchange.carrier = carrier));
    this.#open.add(exchange);
    try {
      return await call({ kind: tracked.kind, link: tracked.link, carriedBy, sent: () => {} });
    } finally {
      this.#open.delete(exchange);
      tracked.end();
    }
  }
}
