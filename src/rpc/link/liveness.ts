// Decides when a call has failed (DESIGN.md, "Links"). A large call on a thin link may rightly take long, so its size
// alone never ends it. It has three deadlines: its peer has been silent for too long (idle), its bytes move too slowly
// (minimum rate), or the operator's limit has passed (total).
import type { Timer, Timers } from "../../host/timers.ts";
import type { CallCarrier, CallKind, CallTracker } from "../../platform.ts";
import { FIRST_SILENCE_MS, type Link, LOWEST_BYTES_PER_MS } from "./link.ts";

/** What a caller knows about its call. The link knows the rest. */
export interface CallTerms {
  readonly kind: CallKind;
  /** As `CallTracker.subject`. */
  readonly subject?: string | undefined;
  /** How long the peer may work on it, once it has arrived. Absent if the peer answers at once. */
  readonly workMs?: number;
  /** The peer may itself wait for a slow link or disk. While it shows that it lives, it gets more than `workMs`. */
  readonly isOpenEnded?: boolean;
  /** The peer's work is a transfer of any size, which ends if it stalls. So only the peer's silence ends the call. */
  readonly isUnlimited?: boolean;
  /** The caller repeats it without harm, so it need not wait long on a connection that may have died. */
  readonly isRepeatable?: boolean;
  /** The caller gives up after this time, whatever the link says. Only an operator's setting should decide that. */
  readonly limitMs?: number;
  /** Gives the call up, so that what is left of it does not take up the link. It then fails as after a timeout. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the call has left, if the next one of its kind cannot overtake it. Not every transport can tell. */
  readonly sent?: () => void;
  /** The handler copies what it keeps of the request, whose memory can therefore be reused after the answer. */
  readonly isCopied?: boolean;
}

/** The further time of an open-ended call. It lets a page cross another link at the lowest rate. */
const OPEN_ENDED_MS = 300_000;
/**
 * How long traffic on other connections counts as a sign of life for a silent web request. It is limited, because the
 * request's own connection may have died unnoticed.
 */
const VOUCHED_MS = 60_000;
const REPEATABLE_VOUCHED_MS = 10_000;
/** A peer from which nothing at all arrives gets the time for this much, or for the largest single call. */
const UNHEARD_BYTES = 1024 * 1024;
/** Smaller calls delay nothing on any usable link. */
export const LARGE_BYTES: number = 16 * 1024;
/** After a stall of this agent, the time in which it reads what has arrived meanwhile. */
const LISTEN_MS_MAX = 1000;
/** A longer round trip is more likely a stall than a distance. */
const DOUBTFUL_TRIP_MS = 1000;

/** One call, from its start until `end`. */
export class TrackedCall implements CallTracker {
  readonly kind: CallKind;
  readonly subject: string | undefined;
  readonly link: Link;
  readonly #terms: CallTerms;
  readonly #timers: Timers;
  readonly #startedMs: number;
  readonly #largeBytes: number;
  /** Its own size, and that of the large calls that it may wait behind. */
  readonly #queuedBytes: number;
  #carrier: CallCarrier | null = null;
  #carriedMs = 0;
  #timer: Timer | null = null;
  #hasListened = false;

  constructor(link: Link, timers: Timers, terms: CallTerms, bytes: number) {
    this.kind = terms.kind;
    this.subject = terms.subject;
    this.link = link;
    this.#terms = terms;
    this.#timers = timers;
    this.#startedMs = timers.now;
    this.#largeBytes = bytes > LARGE_BYTES ? bytes : 0;
    link.largestBytes = Math.max(link.largestBytes, this.#largeBytes);
    this.#queuedBytes = link.largeBytes += this.#largeBytes;
    terms.signal?.addEventListener("abort", this);
  }

  /** The limit for a transport that reports no progress. */
  get timeoutMs(): number {
    const { workMs, limitMs = Infinity } = this.#terms;
    return Math.min(limitMs, this.link.silenceMs(workMs));
  }

  carriedBy(carrier: CallCarrier): void {
    this.#carrier = carrier;
    this.#carriedMs = this.#timers.now;
    this.#timers.cancel(this.#timer);
    this.#checkAfter(this.#leftMs());
  }

  sent(): void {
    this.#terms.sent?.();
  }

  /** Records that the peer has replied. */
  answered(replyBytes: number = 0): void {
    const { link } = this;
    link.heard();
    const tookMs = link.heardMs - this.#startedMs;
    link.rates.sent.refute(this.#largeBytes, tookMs);
    link.rates.received.refute(replyBytes, tookMs);
    // Any other call may include the peer's work, so it shows only that the round trip is not longer.
    const isPrompt = this.kind === "control" || this.#terms.workMs === undefined;
    if (isPrompt || tookMs < (link.roundTripMs ?? FIRST_SILENCE_MS)) link.measured(tookMs);
  }

  /** The listener for `signal`. */
  handleEvent(): void {
    this.#carrier?.timeOut();
  }

  end(): void {
    this.#terms.signal?.removeEventListener("abort", this);
    this.#timers.cancel(this.#timer);
    this.link.largeBytes -= this.#largeBytes;
    this.link.largestBytes = Math.min(this.link.largestBytes, this.link.largeBytes);
  }

  #leftMs(): number {
    const { workMs, signal } = this.#terms;
    if (signal?.aborted === true) return 0;
    const { link } = this;
    const { now } = this.#timers;
    const unseenBytes = this.#carrier!.isConfirmed ? 0 : Math.max(this.#queuedBytes, link.largeBytes);
    const silenceMs = link.silenceMs(workMs, unseenBytes);
    return Math.min(this.#idleDeadline(now, silenceMs), this.#rateDeadline(silenceMs), this.#totalDeadline()) - now;
  }

  /** When the peer will have been silent for too long. */
  #idleDeadline(now: number, silenceMs: number): number {
    const { quietMs, isConfirmed } = this.#carrier!;
    const { workMs, isUnlimited, isRepeatable, isOpenEnded = isUnlimited } = this.#terms;
    const { link } = this;
    const ownHeardMs = Math.max(now - quietMs, this.#carriedMs);
    if (isConfirmed) return ownHeardMs + silenceMs;
    // A web request has no heartbeats, so the streams beside it show that its peer lives.
    const anyHeardMs = Math.max(ownHeardMs, link.heardMs);
    const usualMs = isRepeatable ? REPEATABLE_VOUCHED_MS : VOUCHED_MS;
    const vouchedMs = isOpenEnded !== true || link.isGateway ? 0 : isUnlimited ? Infinity : usualMs;
    // However many calls wait, a peer that lives answers a ping or the first of them.
    const limitMs = link.silenceMs(workMs, Math.max(UNHEARD_BYTES, link.largestBytes));
    return Math.min(Math.min(anyHeardMs, ownHeardMs + vouchedMs) + silenceMs, anyHeardMs + limitMs);
  }

  /** When the call will have fallen below the minimum rate, even if its peer lives. */
  #rateDeadline(silenceMs: number): number {
    const { isUnlimited, isOpenEnded } = this.#terms;
    const grantedMs = isUnlimited ? Infinity : isOpenEnded ? OPEN_ENDED_MS : 0;
    const earnedMs = (this.#queuedBytes + this.#carrier!.replyBytes) / LOWEST_BYTES_PER_MS;
    return this.#carriedMs + silenceMs + grantedMs + earnedMs;
  }

  #totalDeadline(): number {
    return this.#startedMs + (this.#terms.limitMs ?? Infinity);
  }

  #check(): void {
    const timers = this.#timers;
    let leftMs = this.#leftMs();
    if (leftMs >= 1) this.#hasListened = false;
    else if (this.#hasListened) return this.#carrier!.timeOut();
    else {
      // A timer fires before the sockets are read, so the silence may be this agent's own.
      this.#hasListened = true;
      leftMs = Math.min(LISTEN_MS_MAX, Math.max(1, timers.now - this.#timer!.at));
    }
    this.#checkAfter(leftMs);
  }

  /**
   * An agent that was frozen measures the freeze as a round trip, and gives its next calls up to 15 s more. The link
   * soon knows better, so such a call looks at its deadline again, instead of sleeping until then.
   */
  #checkAfter(leftMs: number): void {
    const isDoubtful = (this.link.roundTripMs ?? 0) > DOUBTFUL_TRIP_MS;
    this.#timer = this.#timers.after(isDoubtful ? Math.min(leftMs, DOUBTFUL_TRIP_MS) : leftMs, () => this.#check());
  }
}
