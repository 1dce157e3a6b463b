// Calls between agents over streams. Each address has one stream for each kind of call, so no kind waits behind
// another. Streams open in the background. A call uses a separate HTTP request if no stream is open, if its body is too
// large for one, or if it is gossip, which goes to many agents.
import type { CallKind, CallTracker, OutgoingConnection, Peers, PlannedCall } from "../src/platform.ts";
import { SMALL_BYTES_MAX } from "../src/rpc/link/paced-queue.ts";
import { OperationalError } from "../src/types/error.ts";
import { isPeerPath } from "./peer-call-limits.ts";
import { realClock, type StreamClock } from "./peer-clock.ts";
import { PACED_CALL_BYTES_MAX } from "./peer-frames.ts";
import { type OpenPeerStream, Stream, type StreamCall } from "./peer-stream-client.ts";

/** Closed streams are forgotten beyond this count. No cluster has this many servers. */
const ADDRESSES_MAX = 1024;

/** Sends calls over streams where possible, and as separate requests otherwise. */
export class StreamPeers implements Peers {
  readonly #requests: Peers;
  readonly #open: OpenPeerStream;
  readonly #clock: StreamClock;
  readonly #streams: Record<CallKind, Map<string, Stream>> = {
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

  call(
    address: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
    _sending?: () => void,
    _datacenter?: string,
    tracker?: CallTracker,
  ): Promise<Uint8Array> {
    const call = { path, body, timeoutMs, tracker };
    if (body.length > PACED_CALL_BYTES_MAX || !isPeerPath(path)) return this.#request(address, call);
    const kind = tracker?.kind ?? "request";
    const stream = this.#streamTo(address, kind);
    if (stream.isOpen) return stream.takes(body) ? stream.call(call) : this.#request(address, call);
    stream.open(tracker?.link);
    return kind === "control" ? this.#request(address, call) : this.#callBeside(stream, address, call);
  }

  connectionFor({ address, path, body, tracker }: PlannedCall): OutgoingConnection | null {
    const stream = this.#streams[tracker?.kind ?? "request"].get(address);
    return stream !== undefined && isPeerPath(path) && stream.takes(body) ? stream.connection : null;
  }

  #streamTo(address: string, kind: CallKind): Stream {
    const streams = this.#streams[kind];
    let stream = streams.get(address);
    if (stream !== undefined) return stream;
    if (streams.size >= ADDRESSES_MAX) for (const [key, { isOpen }] of streams) if (!isOpen) streams.delete(key);
    streams.set(address, (stream = new Stream(address, kind, this.#open, this.#clock)));
    return stream;
  }

  #request(address: string, { path, body, timeoutMs, tracker }: StreamCall): Promise<Uint8Array> {
    return this.#requests.call(address, path, body, timeoutMs, undefined, undefined, tracker);
  }

  /**
   * Makes a call while the stream is not open. Each request takes a connection, which a blocking query holds for
   * minutes, and a server has thousands of callers. So only one call goes ahead of a stream that is likely to open. It
   * must be a small one, because nothing paces a request.
   */
  async #callBeside(stream: Stream, address: string, call: StreamCall): Promise<Uint8Array> {
    const endMs = this.#clock.now() + call.timeoutMs;
    const isSmall = call.tracker?.kind !== "bulk" && call.body.length <= SMALL_BYTES_MAX;
    const isWaiting = stream.isExpected && (stream.requests > 0 || !isSmall);
    if (isWaiting) await stream.untilOpened(call.timeoutMs / 2);
    const rest = isWaiting ? { ...call, timeoutMs: Math.max(1, Math.ceil(endMs - this.#clock.now())) } : call;
    if (stream.isOpen && stream.takes(call.body)) return stream.call(rest);
    stream.requests += 1;
    try {
      return await this.#request(address, rest);
    } catch (error) {
      if (error instanceof OperationalError && error.code === "unreachable") stream.excuse();
      throw error;
    } finally {
      stream.requests -= 1;
    }
  }
}
