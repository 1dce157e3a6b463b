// Calls between agents over streams. Each address has one stream for each kind of call, so no kind waits behind
// another. Streams open in the background. A call uses a separate HTTP request if no stream is open, if its body is too
// large for one, or if it is gossip, which goes to many agents. Writes of one key keep their order either way.
import type { CallKind, OutgoingConnection, Peers, PlannedCall } from "../src/platform.ts";
import { SMALL_BYTES_MAX } from "../src/rpc/link/paced-queue.ts";
import { SingleCall } from "../src/rpc/link/single-call.ts";
import type { WriteTicket } from "../src/rpc/link/write-order.ts";
import { OperationalError } from "../src/types/error.ts";
import { isPeerPath } from "./peer-call-limits.ts";
import { realClock, type StreamClock } from "./peer-clock.ts";
import { type OpenPeerStream, PeerStream, type StreamCall } from "./peer-stream-client.ts";

/** Closed streams are forgotten beyond this count. No cluster has this many servers. */
const ADDRESSES_MAX = 1024;

/** Sends calls over streams where possible, and as separate requests otherwise. */
export class StreamPeers implements Peers {
  readonly #requests: Peers;
  readonly #open: OpenPeerStream;
  readonly #clock: StreamClock;
  readonly #streams: Record<CallKind, Map<string, PeerStream>> = {
    control: new Map(),
    request: new Map(),
    bulk: new Map(),
  };

  constructor(requests: Peers, open: OpenPeerStream, clock: StreamClock = realClock) {
    this.#clock = clock;
    this.#requests = requests;
    this.#open = open;
  }

  /** How many streams are open. */
  get open(): number {
    return Object.values(this.#streams).flatMap((all) => [...all.values()].filter(({ isOpen }) => isOpen)).length;
  }

  readonly call: Peers["call"] = (address, path, body, timeoutMs, _sending, _datacenter, tracker) => {
    const call = { path, body, timeoutMs, tracker };
    if (!isPeerPath(path)) return this.#request(address, call);
    const stream = this.#streamTo(address, tracker?.kind ?? "request");
    const subject = tracker?.subject;
    if (stream.takes(body) && !stream.order.holds(subject)) return stream.call(call);
    if (subject !== undefined) return this.#callInOrder(stream, address, call, subject);
    if (tracker?.kind !== "control") return this.#callBeside(stream, address, call);
    stream.open(tracker.link);
    return this.#request(address, call);
  };

  connectionFor({ address, path, body, tracker }: PlannedCall): OutgoingConnection | null {
    const stream = this.#streams[tracker?.kind ?? "request"].get(address);
    if (stream === undefined || stream.order.holds(tracker?.subject)) return null;
    return isPeerPath(path) && stream.takes(body) ? stream.connection : null;
  }

  #streamTo(address: string, kind: CallKind): PeerStream {
    const streams = this.#streams[kind];
    let stream = streams.get(address);
    if (stream !== undefined) return stream;
    if (streams.size >= ADDRESSES_MAX) for (const [key, { isOpen }] of streams) if (!isOpen) streams.delete(key);
    streams.set(address, (stream = new PeerStream(address, kind, this.#open, this.#clock)));
    return stream;
  }

  #request(address: string, { path, body, timeoutMs, tracker }: StreamCall): Promise<Uint8Array> {
    return this.#requests.call(address, path, body, timeoutMs, undefined, undefined, tracker);
  }

  /** Makes a write that the stream cannot take now, after the earlier writes that it could overtake. */
  async #callInOrder(stream: PeerStream, address: string, call: StreamCall, subject: string): Promise<Uint8Array> {
    const ticket = stream.order.enter(subject);
    try {
      if (ticket.ready !== null) await this.#hold(address, call, ticket.ready);
      if (stream.isOpen && !stream.takes(call.body)) await this.#hold(address, call, stream.untilEnded(subject));
      return await this.#callBeside(stream, address, call, ticket);
    } finally {
      ticket.release();
    }
  }

  /** Holds a call back until `until` resolves. Meanwhile its tracker times it like a separate request. */
  #hold(address: string, { tracker }: StreamCall, until: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const timeOut = (): void => reject(new OperationalError("timeout", `${address}: no answer in time`));
      tracker?.carriedBy(new SingleCall(() => this.#clock.now(), timeOut, undefined));
      void until.then(resolve);
    });
  }

  /**
   * Makes a call that the stream may not take. Each request takes a connection, which a blocking query holds for
   * minutes, and a server has thousands of callers. So only one call goes ahead of a stream that is likely to open. It
   * must be a small one, because nothing paces a request.
   */
  async #callBeside(stream: PeerStream, address: string, call: StreamCall, ticket?: WriteTicket): Promise<Uint8Array> {
    stream.open(call.tracker?.link);
    const endMs = this.#clock.now() + call.timeoutMs;
    const isSmall = call.tracker?.kind !== "bulk" && call.body.length <= SMALL_BYTES_MAX;
    const isWaiting = stream.isExpected && (stream.requests > 0 || !isSmall);
    if (isWaiting) await stream.untilOpened(call.timeoutMs / 2);
    const rest = isWaiting ? { ...call, timeoutMs: Math.max(1, Math.ceil(endMs - this.#clock.now())) } : call;
    if (stream.takes(call.body)) {
      ticket?.release();
      return stream.call(rest);
    }
    // After this time a small request has arrived, or its connection is dead. Its reply may take much longer.
    const cancel =
      ticket && isSmall ? this.#clock.after(call.tracker!.link.silenceMs(undefined, 0), ticket.release) : null;
    stream.requests += 1;
    try {
      return await this.#request(address, rest);
    } catch (error) {
      if (error instanceof OperationalError && error.code === "unreachable") stream.excuse();
      throw error;
    } finally {
      cancel?.();
      stream.requests -= 1;
    }
  }
}
