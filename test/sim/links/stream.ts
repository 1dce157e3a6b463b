// A stream between two agents, as in runtimes/peer-stream-client.ts, peer-stream-server.ts and peer-link.ts. Those need
// a real clock, so their frames are functions here. The product's own code paces the pieces and ends the calls.
import type { CallCarrier, CallKind, CallTracker, LinkMeter } from "../../../src/platform.ts";
import { PacedQueue, SMALL_BYTES_MAX } from "../../../src/rpc/link/paced-queue.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { Network, OpenCall } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import { type Route, Tcp } from "./tcp.ts";

/** These four are those of the runtimes. */
const PULSES: Record<CallKind, { readonly beatMs: number; readonly silenceMs: number }> = {
  control: { beatMs: 1000, silenceMs: 3500 },
  request: { beatMs: 3000, silenceMs: 10_000 },
  bulk: { beatMs: 1000, silenceMs: 10_000 },
};
const IDLE_MS = 60_000;
const PROGRESS_MS = 250;
const HEAD_BYTES = 9;
/** What rules see as the path of a frame that belongs to no call. */
export const STREAM_PATH = "/rpc/1/stream";

/** A call or a reply. */
interface Message {
  readonly id: number;
  readonly path: string;
  readonly bytes: number;
  /** These run at the sender and at the receiver. */
  left?(): void;
  arriving?(bytes: number): void;
  arrived(): void;
}

/** One end of a stream, in one life of its agent. */
class End {
  readonly agent: SimAgent;
  other!: End;
  isClosed = false;
  /** When bytes last arrived, by the agent's clock. */
  heardMs: number;
  readonly #life: number;
  readonly #route: Route;
  readonly #tcp: Tcp;
  readonly #isOrdered: boolean;
  readonly #queue: PacedQueue<Message>;
  readonly #heard: (isPartial: boolean) => void;
  #isArmed = false;

  constructor(agent: SimAgent, life: number, route: Route, isOrdered: boolean, heard: (isPartial: boolean) => void) {
    this.agent = agent;
    this.heardMs = agent.clock.now();
    this.#life = life;
    this.#route = route;
    this.#tcp = new Tcp(route, () => this.other.#read(null));
    this.#isOrdered = isOrdered;
    this.#queue = new PacedQueue(isOrdered);
    this.#heard = heard;
  }

  /** Sends a frame without a payload. `then` runs at the other end. */
  say(then: () => void): void {
    this.#write(STREAM_PATH, 0, false, then);
  }

  send(message: Message): void {
    if (this.isClosed) return;
    if (this.#isOrdered || message.bytes > SMALL_BYTES_MAX) {
      this.#queue.add(message, message.bytes);
      return this.#arm();
    }
    this.#write(message.path, message.bytes, false, message.arrived);
    message.left?.();
  }

  drop(id: number): void {
    this.#queue.remove((message) => message.id === id);
  }

  /** What has been written may still arrive. `then` runs at the other end after that. */
  close(then: () => void): void {
    this.say(then);
    this.isClosed = true;
    this.#queue.remove(() => true);
  }

  after(ms: number, then: () => void): void {
    this.#route.events.after(ms, () => this.agent.run(this.#life, then));
  }

  #write(path: string, bytes: number, isLarge: boolean, then: () => void): void {
    if (!this.isClosed) this.#tcp.write(path, HEAD_BYTES + bytes, isLarge, () => this.other.#read(then));
  }

  /** @param frame null if the bytes end within one */
  #read(frame: (() => void) | null): void {
    this.agent.run(this.#life, () => {
      if (this.isClosed) return;
      this.heardMs = this.agent.clock.now();
      this.#heard(frame === null);
      frame?.();
    });
  }

  #arm(): void {
    if (this.#isArmed || this.#queue.isEmpty) return;
    this.#isArmed = true;
    this.after(0, () => this.#flush());
  }

  #flush(): void {
    const queue = this.#queue;
    const now = this.agent.clock.now();
    this.#isArmed = false;
    for (let piece = queue.next(now); piece !== null; piece = queue.next(now)) {
      const { message, from, to, mark } = piece;
      const isLast = to === message.bytes;
      this.#write(message.path, to - from + (mark === null ? 0 : HEAD_BYTES), message.bytes > SMALL_BYTES_MAX, () => {
        if (mark !== null) this.other.say(() => this.#echoed(mark));
        if (isLast) message.arrived();
        else message.arriving?.(to - from);
      });
      if (isLast) message.left?.();
    }
    const waitMs = queue.waitMs(now);
    if (waitMs !== null) this.after(Math.ceil(waitMs), () => this.#arm());
  }

  #echoed(mark: number): void {
    this.#queue.echoed(this.agent.clock.now(), mark);
    this.#arm();
  }
}

/** A call that awaits its reply. */
interface Pending extends CallCarrier {
  replyBytes: number;
  hasLeft: boolean;
  reject(error: OperationalError): void;
}

/** The two agents of a stream, and the lives in which it was opened. */
export interface StreamEnds {
  readonly from: SimAgent;
  readonly to: SimAgent;
  readonly toLife: number;
  readonly address: string;
  readonly kind: CallKind;
  readonly meter: LinkMeter;
}

/** An open stream. */
export class Stream {
  readonly #network: Network;
  readonly #ends: StreamEnds;
  readonly #caller: End;
  readonly #listener: End;
  readonly #pending = new Map<number, Pending>();
  /** The kernel of a process that dies closes its connections. */
  readonly #connection: OpenCall = { broken: () => this.#listener.close(() => this.#close("connection reset")) };
  #id = 0;
  #beat = 0;
  #usedMs: number;
  #toldMs = 0;

  constructor(network: Network, ends: StreamEnds) {
    const { from, to, toLife, kind, meter } = ends;
    this.#network = network;
    this.#ends = ends;
    this.#usedMs = from.clock.now();
    const there = network.route(from.host, to.host, false);
    const back = network.route(to.host, from.host, true);
    this.#caller = new End(from, from.life, there, kind === "bulk", () => {
      meter.heard();
      network.heard(from, to.host);
    });
    this.#listener = new End(to, toLife, back, false, (isPartial) => {
      this.#reportProgress(isPartial);
      network.heard(to, from.host);
    });
    this.#caller.other = this.#listener;
    this.#listener.other = this.#caller;
    if (to.life === toLife) to.connections.add(this.#connection);
    else this.#connection.broken();
    this.#caller.after(PULSES[kind].beatMs, () => this.#pulse());
  }

  get isOpen(): boolean {
    return !this.#caller.isClosed;
  }

  /** @param body is not copied */
  call(path: string, body: Uint8Array, tracker: CallTracker): Promise<Uint8Array> {
    const caller = this.#caller;
    const { from, to, address } = this.#ends;
    const id = ++this.#id;
    this.#usedMs = from.clock.now();
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        get quietMs() {
          return from.clock.now() - caller.heardMs;
        },
        isConfirmed: true,
        replyBytes: 0,
        hasLeft: false,
        timeOut: () => this.#timedOut(id),
        reject,
      };
      const reply = (bytes: number, then: () => void): void =>
        this.#listener.send({
          id,
          path,
          bytes,
          arriving: (more) => (pending.replyBytes += more),
          arrived: () => this.#pending.delete(id) && then(),
        });
      const arrived = (): void =>
        this.#network.serve(from, address, path, body, {
          answer: (bytes) => reply(bytes.length, () => resolve(this.#network.replyOf(to.host, from.host, path, bytes))),
          refuse: (code, why) => reply(0, () => reject(this.#error(code, why))),
        });
      const left = (): void => {
        pending.hasLeft = true;
        tracker.sent();
      };
      this.#pending.set(id, pending);
      tracker.carriedBy(pending);
      caller.send({ id, path, bytes: body.length, left, arrived });
    });
  }

  #reportProgress(isPartial: boolean): void {
    const listener = this.#listener;
    if (!isPartial || listener.heardMs - this.#toldMs < PROGRESS_MS) return;
    this.#toldMs = listener.heardMs;
    listener.say(() => {});
  }

  #timedOut(id: number): void {
    const { kind, meter } = this.#ends;
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#pending.delete(id);
    this.#caller.drop(id);
    this.#caller.say(() => this.#listener.drop(id));
    pending.reject(this.#error("timeout", "no answer in time"));
    if (kind !== "request" && pending.quietMs >= meter.silenceMs(undefined, 0))
      this.#close("a call timed out and the stream was silent");
  }

  #pulse(): void {
    const caller = this.#caller;
    if (caller.isClosed) return;
    const { from, kind, meter } = this.#ends;
    const { beatMs, silenceMs } = PULSES[kind];
    const nowMs = from.clock.now();
    if (nowMs - caller.heardMs > meter.silenceMs(silenceMs, 0)) return this.#close("the peer was silent for too long");
    if (this.#pending.size === 0 && nowMs - this.#usedMs > IDLE_MS) return this.#close("idle timeout");
    const beat = ++this.#beat;
    caller.say(() => this.#listener.say(() => beat === this.#beat && meter.measured(from.clock.now() - nowMs)));
    caller.after(beatMs, () => this.#pulse());
  }

  #close(why: string): void {
    this.#ends.to.connections.delete(this.#connection);
    this.#caller.close(() => this.#listener.close(() => {}));
    for (const { hasLeft, reject } of this.#pending.values())
      reject(this.#error(hasLeft ? "outcome-unknown" : "unreachable", why));
    this.#pending.clear();
  }

  #error(code: "timeout" | "outcome-unknown" | "unreachable", why: string): OperationalError {
    return new OperationalError(code, `${this.#ends.address}: ${why}`);
  }
}
