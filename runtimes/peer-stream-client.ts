// The caller's end of a stream: one connection that carries many calls to another agent. It reports each call's
// progress to the call's `CallTracker`, which decides when the call has failed. A silent stream is closed, and its
// pending calls have an unknown outcome, as on a broken connection.
import type { CallCarrier, CallKind, CallTracker, LinkMeter, OutgoingConnection } from "../src/platform.ts";
import { overlaps, WriteOrder } from "../src/rpc/link/write-order.ts";
import { OperationalError } from "../src/types/error.ts";
import { backoffMs } from "../src/util/backoff.ts";
import { concat, lengthOf } from "../src/util/bytes.ts";
import { InFlight } from "../src/util/in-flight.ts";
import { PEER_BODY_BYTES_MAX } from "./peer-call-limits.ts";
import type { Cancel, StreamClock } from "./peer-clock.ts";
import { ANSWER, BEAT, FAILED, type Frame, kept, PACED_CALL_BYTES_MAX, PART } from "./peer-frames.ts";
import type { LinkEvents, PeerLink } from "./peer-link.ts";

/** What a stream is opened with. */
export interface StreamOptions extends LinkEvents {
  readonly isOrdered: boolean;
  /** The limit on connecting, and again on the reply to the request. */
  readonly timeoutMs: number;
  /** Called with the time that a step of the opening has taken, which is one round trip. */
  measured(roundTripMs: number): void;
}

/** An open stream. */
export interface OpenStream {
  readonly link: PeerLink;
  /** As `TlsConnection.binding`, if the stream has one. */
  readonly binding?: Uint8Array | null;
  /** Sets whether the stream keeps the process alive. It should while a call is in flight. */
  hold(isHeld: boolean): void;
}

/** Opens a stream to an address. Rejects if the peer is unreachable or does not support streams. */
export type OpenPeerStream = (address: string, options: StreamOptions) => Promise<OpenStream>;

/** The arguments of `Peers.call` that a stream needs. */
export interface StreamCall {
  readonly path: string;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
  readonly tracker: CallTracker | undefined;
}

/**
 * The interval between heartbeats, and the silence that closes a stream on a link without delay. Every client agent has
 * a stream for requests, so its heartbeats are much of what it costs an idle server.
 */
const PULSES: Record<CallKind, { readonly beatMs: number; readonly silenceMs: number }> = {
  control: { beatMs: 1000, silenceMs: 3500 },
  request: { beatMs: 3000, silenceMs: 10_000 },
  bulk: { beatMs: 1000, silenceMs: 10_000 },
};
const OPEN_MS = 3000;
/** A stream without calls is closed after this long. */
const IDLE_MS = 60_000;
/** Initial and maximum backoff after a stream fails to open. */
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 10_000;

const encoder = new TextEncoder();
const pathBytes = new Map<string, Uint8Array>();

/** Returns the length-prefixed bytes of a path. Cached, since there are few paths. */
function bytesOf(path: string): Uint8Array {
  let bytes = pathBytes.get(path);
  if (bytes === undefined) {
    const text = encoder.encode(path);
    bytes = new Uint8Array(1 + text.length);
    bytes[0] = text.length;
    bytes.set(text, 1);
    if (pathBytes.size < 256) pathBytes.set(path, bytes);
  }
  return bytes;
}

/** A call that awaits its reply. */
class Pending implements CallCarrier {
  readonly tracker: CallTracker | undefined;
  readonly isConfirmed = true;
  readonly timeOut: () => void;
  readonly #link: PeerLink;
  resolve!: (answer: Uint8Array) => void;
  reject!: (error: OperationalError) => void;
  readonly reply = new Promise<Uint8Array>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  /** Only a call without a tracker has one. */
  cancelTimer: Cancel | undefined;
  /** The call has left once the link's write count exceeds this. */
  writes = Infinity;
  parts: Uint8Array[] | null = null;
  replyBytes = 0;
  /** When the last of `parts` arrived. */
  partMs = 0;

  constructor(link: PeerLink, tracker: CallTracker | undefined, timeOut: () => void) {
    this.#link = link;
    this.tracker = tracker;
    this.timeOut = timeOut;
  }

  get quietMs(): number {
    return this.#link.quietMs;
  }
}

/** The stream for one kind of call to one address. It is opened again when it is needed. */
export class PeerStream {
  readonly #address: string;
  readonly #kind: CallKind;
  readonly #openStream: OpenPeerStream;
  readonly #clock: StreamClock;
  readonly #pending = new InFlight<number, Pending>();
  #stream: OpenStream | null = null;
  #meter: LinkMeter | undefined;
  #isOpening = false;
  #failures = 0;
  #retryAtMs = 0;
  /** The number of the newest heartbeat, and when it was sent. */
  #beat = 0;
  #beatMs = 0;
  #usedMs = 0;
  #id = 0;
  readonly #waiting = new Set<() => void>();
  /** The calls in flight as separate requests. */
  requests = 0;
  /**
   * Keeps the order of the writes that wait, or go as separate requests. The stream itself orders those that it
   * carries.
   */
  readonly order: WriteOrder = new WriteOrder();
  /** Null unless the stream is open and has a channel binding. */
  connection: OutgoingConnection | null = null;

  constructor(address: string, kind: CallKind, open: OpenPeerStream, clock: StreamClock) {
    this.#clock = clock;
    this.#address = address;
    this.#kind = kind;
    this.#openStream = open;
  }

  get isOpen(): boolean {
    return this.#stream !== null;
  }

  /** It is opening, and the peer is not known to refuse streams. */
  get isExpected(): boolean {
    return this.#isOpening && this.#failures === 0;
  }

  /** Whether the stream is open, and can carry this call. */
  takes(body: Uint8Array): boolean {
    return this.isOpen && body.length <= PACED_CALL_BYTES_MAX;
  }

  /** Resolves when the opening has succeeded or failed, or after `ms`. */
  untilOpened(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        cancel();
        this.#waiting.delete(done);
        resolve();
      };
      const cancel = this.#clock.after(ms, done);
      this.#waiting.add(done);
    });
  }

  /** Resolves when the writes that are now on the stream, and overlap this subject, have ended. */
  untilEnded(subject: string): Promise<unknown> {
    const writes = this.#pending
      .values()
      .filter(({ tracker }) => tracker?.subject !== undefined && overlaps(subject, tracker.subject));
    return Promise.allSettled(writes.map(({ reply }) => reply));
  }

  /** Forgets the failures to open, since the peer is down altogether. When it is back, it gets a stream at once. */
  excuse(): void {
    this.#failures = 0;
    this.#retryAtMs = 0;
  }

  /** Starts opening the stream, unless it is open, opening or backing off. */
  open(meter: LinkMeter | undefined): void {
    this.#meter = meter ?? this.#meter;
    if (this.isOpen || this.#isOpening || this.#clock.now() < this.#retryAtMs) return;
    this.#isOpening = true;
    this.#openStream(this.#address, {
      isOrdered: this.#kind === "bulk",
      timeoutMs: this.#meter?.silenceMs(OPEN_MS, 0) ?? OPEN_MS,
      measured: (roundTripMs) => this.#meter?.measured(roundTripMs),
      heard: () => this.#meter?.heard(),
      sent: (id) => this.#sent(id),
      carried: (bytes, tookMs) => this.#meter?.carried("sent", bytes, tookMs),
      take: (frame) => this.#take(frame),
      ended: (why) => this.#ended(why),
    }).then(
      (stream) => this.#opened(stream),
      () => this.#opened(null),
    );
  }

  #opened(stream: OpenStream | null): void {
    this.#isOpening = false;
    for (const done of this.#waiting) done();
    if (stream === null || stream.link.isClosed) {
      this.#retryAtMs = this.#clock.now() + backoffMs(this.#failures++, RETRY_MIN_MS, RETRY_MAX_MS);
      return;
    }
    this.#stream = stream;
    this.connection = this.#connectionOf(stream);
    this.#failures = 0;
    this.#usedMs = this.#clock.now();
    stream.hold(false);
    const { link } = stream;
    const { beatMs, silenceMs } = PULSES[this.#kind];
    const limitMs = (): number => this.#meter?.silenceMs(silenceMs, 0) ?? silenceMs;
    link.watch(beatMs, limitMs, () => this.#pulse(link));
  }

  #connectionOf({ binding = null, link }: OpenStream): OutgoingConnection | null {
    if (binding === null) return null;
    return {
      binding,
      call: (path, body, timeoutMs, tracker) =>
        link.isClosed
          ? Promise.reject(this.#error("unreachable", "the connection was closed"))
          : this.call({ path, body, timeoutMs, tracker }),
    };
  }

  call({ path, body, timeoutMs, tracker }: StreamCall): Promise<Uint8Array> {
    const { link, hold } = this.#stream as OpenStream;
    const id = (this.#id = (this.#id + 1) >>> 0);
    this.#usedMs = this.#clock.now();
    const pending = new Pending(link, tracker, () => this.#timedOut(id, link));
    if (this.#pending.size === 0) hold(true);
    this.#pending.set(id, pending);
    this.#meter = tracker?.link ?? this.#meter;
    if (tracker === undefined) pending.cancelTimer = this.#clock.after(timeoutMs, pending.timeOut);
    else tracker.carriedBy(pending);
    if (!link.call(id, bytesOf(path), body, tracker?.subject)) this.#sent(id);
    return pending.reply;
  }

  #sent(id: number): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    pending.writes = this.#stream!.link.writes;
    pending.tracker?.sent();
  }

  #take({ kind, id, payload, rest }: Frame): void {
    if (kind === BEAT) {
      // A report of progress has no number.
      if (id !== 0 && id === this.#beat) this.#meter?.measured(this.#clock.now() - this.#beatMs);
      return;
    }
    if (kind !== ANSWER && kind !== PART && kind !== FAILED) throw new Error(`a frame of kind ${kind}`);
    const pending = this.#pending.get(id);
    // The call has timed out.
    if (pending === undefined) return;
    const bytes = payload.length + lengthOf(rest);
    if (pending.parts !== null) this.#meter?.carried("received", bytes, this.#clock.now() - pending.partMs);
    if (kind === PART) {
      pending.partMs = this.#clock.now();
      (pending.parts ??= []).push(kept(payload), ...rest.map(kept));
      pending.replyBytes += bytes;
      if (pending.replyBytes > PEER_BODY_BYTES_MAX) throw new Error("the reply is too large");
      return;
    }
    this.#end(id, pending);
    const isWhole = pending.parts === null && rest.length === 0;
    if (kind === ANSWER) pending.resolve(isWhole ? payload : concat([...(pending.parts ?? []), payload, ...rest]));
    else pending.reject(this.#error("outcome-unknown", "the call was not answered"));
  }

  #end(id: number, pending: Pending): void {
    pending.cancelTimer?.();
    this.#pending.delete(id);
    if (this.#pending.size === 0) this.#stream?.hold(false);
  }

  #timedOut(id: number, link: PeerLink): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#end(id, pending);
    link.cancel(id);
    pending.reject(this.#error("timeout", "no answer in time"));
    // If nothing arrives, packets are being lost and a new connection may do better. But closing fails every pending
    // call. Control and bulk calls are repeated, and requests are not, so their stream stays open.
    if (this.#kind !== "request" && pending.quietMs >= (this.#meter?.silenceMs(undefined, 0) ?? 0))
      link.close("a call timed out and the stream was silent");
  }

  #pulse(link: PeerLink): void {
    const nowMs = this.#clock.now();
    if (this.#pending.size === 0 && nowMs - this.#usedMs > IDLE_MS) return link.close("idle timeout");
    this.#beatMs = nowMs;
    link.say(BEAT, (this.#beat = (this.#beat + 1) >>> 0));
  }

  #ended(why: string): void {
    const link = this.#stream?.link;
    this.#stream = null;
    this.connection = null;
    if (link === undefined) return;
    const all = this.#pending.values();
    this.#pending.clear();
    for (const { cancelTimer, reject, writes } of all) {
      cancelTimer?.();
      reject(this.#error(link.writes > writes ? "outcome-unknown" : "unreachable", why));
    }
  }

  #error(code: "timeout" | "outcome-unknown" | "unreachable", why: string): OperationalError {
    return new OperationalError(code, `${this.#address}: ${why}`);
  }
}
