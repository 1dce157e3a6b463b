// Calls between servers over streams. Each address has one stream for Raft and one for the rest, so forwarded requests
// cannot delay a heartbeat. Streams are an optimization and open in the background. A call uses a separate HTTP request
// if no stream is open, if its body is large, or if it is gossip, which goes to many agents. A silent stream is closed,
// and its pending calls have an unknown outcome, as on a broken connection.
import type { Peers } from "../src/platform.ts";
import { OperationalError } from "../src/types/error.ts";
import { backoffMs } from "../src/util/backoff.ts";
import { concat } from "../src/util/bytes.ts";
import { PEER_BODY_BYTES_MAX } from "./peer-call-limits.ts";
import { ANSWER, BEAT, CALL_BYTES_MAX, FAILED, type Frame, PART } from "./peer-frames.ts";
import type { PeerLink } from "./peer-link.ts";

/** A stream's callbacks: one for each frame, and one when it ends. */
export interface StreamEvents {
  take(frame: Frame): void;
  ended(why: string): void;
}

/** An open stream. */
export interface OpenStream {
  readonly link: PeerLink;
  /** Sets whether the stream keeps the process alive. It should while a call is in flight. */
  hold(isHeld: boolean): void;
}

/** Opens a stream to an address. Rejects if the peer is unreachable or does not support streams. */
export type OpenPeerStream = (address: string, events: StreamEvents) => Promise<OpenStream>;

const RAFT_PREFIX = "/raft/";
const RPC_PREFIX = "/rpc/";
const SNAPSHOT_SUFFIX = "/snapshot";
/** Every client agent has a stream, so its heartbeats are much of what it costs an idle server. */
const BEAT_MS = 3000;
/** A stream is considered dead if nothing arrives for this long, which means three heartbeats without a response. */
const SILENCE_MS = 10_000;
/** Shorter for Raft, which loses nothing by reconnecting. */
const RAFT_BEAT_MS = 1000;
const RAFT_SILENCE_MS = 3500;
/** A stream without calls is closed after this long. */
const IDLE_MS = 60_000;
/** Initial and maximum backoff after a stream fails to open. */
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 10_000;
/** Closed streams are forgotten beyond this count. No cluster has this many servers. */
const ADDRESSES_MAX = 1024;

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

/** Sends calls over streams where possible, and as separate requests otherwise. */
export class StreamPeers implements Peers {
  readonly #requests: Peers;
  readonly #open: OpenPeerStream;
  readonly #streams = new Map<string, Stream>();

  constructor(requests: Peers, open: OpenPeerStream) {
    this.#requests = requests;
    this.#open = open;
  }

  /** How many streams are open. */
  get open(): number {
    return [...this.#streams.values()].filter((stream) => stream.isOpen).length;
  }

  call(address: string, path: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const isRaft = path.startsWith(RAFT_PREFIX);
    // Snapshot chunks must not delay heartbeats.
    if (path.endsWith(SNAPSHOT_SUFFIX)) return this.#requests.call(address, path, body, timeoutMs);
    if (body.length > CALL_BYTES_MAX || (!isRaft && !path.startsWith(RPC_PREFIX)))
      return this.#requests.call(address, path, body, timeoutMs);
    const key = isRaft ? `${address} raft` : address;
    let stream = this.#streams.get(key);
    if (stream === undefined) {
      if (this.#streams.size >= ADDRESSES_MAX) this.#forgetClosed();
      this.#streams.set(key, (stream = new Stream(address, isRaft, this.#open)));
    }
    if (stream.isOpen) return stream.call(path, body, timeoutMs);
    stream.open();
    if (isRaft) return this.#requests.call(address, path, body, timeoutMs);
    return this.#callBeside(stream, address, path, body, timeoutMs);
  }

  /**
   * Makes a call while the stream is not open. Each request takes a connection, which a blocking query holds for
   * minutes, and a server has thousands of callers. So only one call goes ahead of a stream that is likely to open.
   */
  async #callBeside(stream: Stream, address: string, path: string, body: Uint8Array, ms: number): Promise<Uint8Array> {
    const endMs = performance.now() + ms;
    const isWaiting = stream.requests > 0 && stream.isExpected;
    if (isWaiting) await stream.untilOpened(ms / 2);
    const leftMs = isWaiting ? Math.max(1, Math.ceil(endMs - performance.now())) : ms;
    if (stream.isOpen) return stream.call(path, body, leftMs);
    stream.requests += 1;
    try {
      return await this.#requests.call(address, path, body, leftMs);
    } catch (error) {
      if (error instanceof OperationalError && error.code === "unreachable") stream.excuse();
      throw error;
    } finally {
      stream.requests -= 1;
    }
  }

  #forgetClosed(): void {
    for (const [key, stream] of this.#streams) if (!stream.isOpen) this.#streams.delete(key);
  }
}

interface Pending {
  resolve(answer: Uint8Array): void;
  reject(error: OperationalError): void;
  timer: ReturnType<typeof setTimeout>;
  sentMs: number;
  /** The call has been sent once the link's write count exceeds this. */
  writes: number;
  parts: Uint8Array[] | null;
  bytes: number;
}

class Stream {
  readonly #address: string;
  readonly #isRaft: boolean;
  readonly #openStream: OpenPeerStream;
  readonly #pending = new Map<number, Pending>();
  #stream: OpenStream | null = null;
  #isOpening = false;
  #failures = 0;
  #retryAtMs = 0;
  #beats: ReturnType<typeof setInterval> | undefined;
  #usedMs = 0;
  #id = 0;
  readonly #waiting = new Set<() => void>();
  /** The calls in flight as separate requests. */
  requests = 0;

  constructor(address: string, isRaft: boolean, open: OpenPeerStream) {
    this.#address = address;
    this.#isRaft = isRaft;
    this.#openStream = open;
  }

  get isOpen(): boolean {
    return this.#stream !== null;
  }

  /** It is opening, and the peer is not known to refuse streams. */
  get isExpected(): boolean {
    return this.#isOpening && this.#failures === 0;
  }

  /** Resolves when the opening has succeeded or failed, or after `ms`. */
  untilOpened(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(done);
        resolve();
      };
      const timer = setTimeout(done, ms);
      this.#waiting.add(done);
    });
  }

  /** Forgets the failures to open, since the peer is down altogether. When it is back, it gets a stream at once. */
  excuse(): void {
    this.#failures = 0;
    this.#retryAtMs = 0;
  }

  /** Starts opening the stream, unless it is already opening or backing off. */
  open(): void {
    if (this.#isOpening || performance.now() < this.#retryAtMs) return;
    this.#isOpening = true;
    const take = (frame: Frame): void => this.#take(frame);
    const ended = (why: string): void => this.#ended(why);
    this.#openStream(this.#address, { take, ended }).then(
      (stream) => {
        this.#openingEnded();
        if (stream.link.isClosed) {
          this.#failed();
          return;
        }
        this.#stream = stream;
        this.#failures = 0;
        this.#usedMs = performance.now();
        stream.hold(false);
        this.#beats = setInterval(() => this.#beat(), this.#isRaft ? RAFT_BEAT_MS : BEAT_MS);
        this.#beats.unref();
      },
      () => {
        this.#openingEnded();
        this.#failed();
      },
    );
  }

  #openingEnded(): void {
    this.#isOpening = false;
    for (const done of this.#waiting) done();
  }

  call(path: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const stream = this.#stream as OpenStream;
    return new Promise((resolve, reject) => {
      const id = (this.#id = (this.#id + 1) >>> 0);
      const timer = setTimeout(() => this.#timedOut(id), timeoutMs);
      if (this.#pending.size === 0) stream.hold(true);
      const sentMs = performance.now();
      this.#usedMs = sentMs;
      this.#pending.set(id, { resolve, reject, timer, sentMs, writes: stream.link.writes, parts: null, bytes: 0 });
      stream.link.call(id, bytesOf(path), body);
    });
  }

  #take({ kind, id, payload }: Frame): void {
    if (kind === BEAT) return;
    if (kind !== ANSWER && kind !== PART && kind !== FAILED) throw new Error(`a frame of kind ${kind}`);
    const pending = this.#pending.get(id);
    // The call has timed out.
    if (pending === undefined) return;
    if (kind === PART) {
      pending.parts ??= [];
      // Copy the payload, so that it does not pin the larger buffer it arrived in.
      pending.parts.push(payload.slice());
      pending.bytes += payload.length;
      if (pending.bytes > PEER_BODY_BYTES_MAX) throw new Error("the reply is too large");
      return;
    }
    this.#end(id, pending);
    if (kind === ANSWER) pending.resolve(pending.parts === null ? payload : concat([...pending.parts, payload]));
    else pending.reject(this.#error("outcome-unknown", "the call was not answered"));
  }

  #end(id: number, pending: Pending): void {
    clearTimeout(pending.timer);
    this.#pending.delete(id);
    if (this.#pending.size === 0) this.#stream?.hold(false);
  }

  #timedOut(id: number): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#end(id, pending);
    pending.reject(this.#error("timeout", "no answer in time"));
    // If nothing has arrived since the call, packets are being lost and a new connection may do better. Only Raft
    // tolerates losing the other pending calls.
    const link = this.#stream?.link;
    if (this.#isRaft && link !== undefined && link.heardMs < pending.sentMs)
      link.close("a call timed out and the stream was silent");
  }

  #beat(): void {
    const link = (this.#stream as OpenStream).link;
    const nowMs = performance.now();
    if (nowMs - link.heardMs > (this.#isRaft ? RAFT_SILENCE_MS : SILENCE_MS))
      link.close("the peer was silent for too long");
    else if (this.#pending.size === 0 && nowMs - this.#usedMs > IDLE_MS) link.close("idle timeout");
    else link.beat();
  }

  #ended(why: string): void {
    const link = this.#stream?.link;
    this.#stream = null;
    clearInterval(this.#beats);
    if (link === undefined) return;
    const all = [...this.#pending.values()];
    this.#pending.clear();
    for (const { timer, reject, writes } of all) {
      clearTimeout(timer);
      reject(this.#error(link.writes > writes ? "outcome-unknown" : "unreachable", why));
    }
  }

  #failed(): void {
    this.#retryAtMs = performance.now() + backoffMs(this.#failures++, RETRY_MIN_MS, RETRY_MAX_MS);
  }

  #error(code: "timeout" | "outcome-unknown" | "unreachable", why: string): OperationalError {
    return new OperationalError(code, `${this.#address}: ${why}`);
  }
}
