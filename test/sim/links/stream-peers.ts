// The calls of one life of an agent, as in runtimes/peer-streams.ts. Each address has a stream for each kind of call.
// A call is a request of its own while that is not open, and always if it is gossip or its peer has no streams.
import { isPeerPath } from "../../../runtimes/peer-call-limits.ts";
import type { CallKind, CallTracker, LinkMeter } from "../../../src/platform.ts";
import { SMALL_BYTES_MAX } from "../../../src/rpc/link/paced-queue.ts";
import { hostOf, type Network } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import { Stream, STREAM_PATH } from "./stream.ts";
import { Tcp } from "./tcp.ts";

const OPEN_MS = 3000;

/** The stream for one kind of call to one address. */
interface Slot {
  stream: Stream | null;
  /** While it opens, the calls that wait for that. */
  waiting: Set<() => void> | null;
  hasFailed: boolean;
  requests: number;
}

const hasStreams = ({ kind, isReleased }: SimAgent): boolean => kind !== "witness" && !isReleased;

export class StreamPeers {
  readonly #network: Network;
  readonly #agent: SimAgent;
  readonly #life: number;
  readonly #slots: Record<CallKind, Map<string, Slot>> = { control: new Map(), request: new Map(), bulk: new Map() };

  constructor(network: Network, agent: SimAgent, life: number) {
    this.#network = network;
    this.#agent = agent;
    this.#life = life;
  }

  call(address: string, path: string, body: Uint8Array, timeoutMs: number, tracker: CallTracker): Promise<Uint8Array> {
    const network = this.#network;
    const sent = network.said(this.#agent, address, path, body);
    const request = (): Promise<Uint8Array> => network.single(this.#agent, address, path, sent, timeoutMs, tracker);
    const peer = network.agentAt(hostOf(address));
    if (!isPeerPath(path) || !hasStreams(this.#agent) || peer === undefined || !hasStreams(peer)) return request();
    const { kind } = tracker;
    let slot = this.#slots[kind].get(address);
    if (slot === undefined)
      this.#slots[kind].set(address, (slot = { stream: null, waiting: null, hasFailed: false, requests: 0 }));
    if (slot.stream?.isOpen === true) return slot.stream.call(path, sent, tracker);
    if (slot.waiting === null) this.#open(slot, peer, address, kind, tracker.link);
    if (kind === "control") return request();
    const isSmall = kind !== "bulk" && body.length <= SMALL_BYTES_MAX;
    const waitMs = !slot.hasFailed && (slot.requests > 0 || !isSmall) ? timeoutMs / 2 : 0;
    return this.#callBeside(slot, waitMs, request, (stream) => stream.call(path, sent, tracker));
  }

  async #callBeside(
    slot: Slot,
    waitMs: number,
    request: () => Promise<Uint8Array>,
    onStream: (stream: Stream) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    if (waitMs > 0)
      await new Promise<void>((resolve) => {
        slot.waiting?.add(resolve);
        this.#after(waitMs, resolve);
      });
    if (slot.stream?.isOpen === true) return onStream(slot.stream);
    slot.requests += 1;
    try {
      return await request();
    } catch (error) {
      // The peer is down altogether. When it is back, calls wait for its stream again.
      if ((error as { code?: string }).code === "unreachable") slot.hasFailed = false;
      throw error;
    } finally {
      slot.requests -= 1;
    }
  }

  /** Takes two round trips: the peer's kernel accepts the connection, and its process answers the request. */
  #open(slot: Slot, to: SimAgent, address: string, kind: CallKind, meter: LinkMeter): void {
    const network = this.#network;
    const from = this.#agent;
    const waiting = (slot.waiting = new Set());
    const there = new Tcp(network.route(from.host, to.host, false));
    const back = new Tcp(network.route(to.host, from.host, true));
    let steps = 0;
    /** @param toLife null if it has failed */
    const end = (toLife: number | null): void => {
      if (slot.waiting !== waiting) return;
      slot.waiting = null;
      slot.hasFailed = toLife === null;
      slot.stream = toLife === null ? null : new Stream(network, { from, to, toLife, address, kind, meter });
      for (const proceed of waiting) proceed();
    };
    const roundTrip = (isProcess: boolean, then: (toLife: number) => void): void => {
      const startedMs = from.clock.now();
      const step = ++steps;
      const answer = (toLife: number | null): void =>
        back.write(STREAM_PATH, 0, false, () =>
          from.run(this.#life, () => {
            if (toLife === null || slot.waiting !== waiting) return end(null);
            meter.measured(from.clock.now() - startedMs);
            then(toLife);
          }),
        );
      this.#after(meter.silenceMs(OPEN_MS, 0), () => step === steps && end(null));
      there.write(STREAM_PATH, 0, false, () => {
        if (!to.listens(address) || !hasStreams(to)) answer(null);
        else if (isProcess) to.run(to.life, () => answer(to.life));
        else answer(to.life);
      });
    };
    roundTrip(false, () => roundTrip(true, end));
  }

  #after(ms: number, then: () => void): void {
    this.#network.events.after(ms, () => this.#agent.run(this.#life, then));
  }
}
