// A caller and a listener on a virtual clock, 5 ms apart. Either process can be stalled.
import { BodyBudget } from "../../runtimes/peer-body-budget.ts";
import type { StreamClock } from "../../runtimes/peer-clock.ts";
import { type LinkSink, PeerLink } from "../../runtimes/peer-link.ts";
import type { OpenPeerStream } from "../../runtimes/peer-stream-client.ts";
import { serveStream } from "../../runtimes/peer-stream-server.ts";
import { StreamPeers } from "../../runtimes/peer-streams.ts";
import type { OperationalError } from "../../src/types/error.ts";
import { concat } from "../../src/util/bytes.ts";
import { EventQueue, whenRested } from "../sim/event-queue.ts";
import { tracked } from "./tracked-call.ts";

const WAY_MS = 5;

class Process implements StreamClock {
  readonly #events: EventQueue;
  #resumesMs = -Infinity;
  receivedBytes = 0;

  constructor(events: EventQueue) {
    this.#events = events;
  }

  stall(ms: number) {
    this.#resumesMs = this.now() + ms;
  }

  now() {
    return this.#events.now;
  }

  soon(fire: () => void) {
    this.after(0, fire);
  }

  after(ms: number, fire: () => void) {
    let event = this.#events.after(Math.ceil(ms), () => (event = this.#events.at(this.#resumesMs, fire)));
    return () => this.#events.cancel(event);
  }

  every(ms: number, fire: () => void) {
    const tick = () => {
      cancel = this.after(ms, tick);
      fire();
    };
    let cancel = this.after(ms, tick);
    return () => cancel();
  }

  /** Leads to this process. After a stall it runs its timers before it reads, as an event loop does. */
  sinkTo(link: () => PeerLink): LinkSink {
    const deliver = (read: () => void) => this.#events.after(WAY_MS, () => this.#events.at(this.#resumesMs + 1, read));
    return {
      write: (parts, bytes) => {
        this.receivedBytes += bytes;
        deliver(() => link().chunk(concat([...parts])));
        return true;
      },
      close: () => void deliver(() => link().close("the connection was closed")),
    };
  }
}

/** `arrived` has the sizes of the calls that have reached the listener. `requestMs` delays a separate request. */
export function streamPair({
  openMs = 20,
  workMs = 0,
  replyBytes = 0,
  requestMs = (_bytes: number): number => WAY_MS,
} = {}) {
  const events = new EventQueue();
  const caller = new Process(events);
  const listener = new Process(events);
  const arrived: number[] = [];
  const handle = async (_path: string, body: Uint8Array) => {
    arrived.push(body.length);
    await events.sleep(workMs);
    return new Uint8Array(replyBytes);
  };
  const open: OpenPeerStream = async (_address, options) => {
    await events.sleep(openMs);
    const mode = { from: "10.0.0.2", budget: new BodyBudget(Infinity) };
    const there = listener.sinkTo(() => served);
    const back = caller.sinkTo(() => link);
    const link: PeerLink = new PeerLink(there, options, false, caller);
    const served: PeerLink = serveStream(handle, mode, back, listener);
    return { link, hold() {} };
  };
  const request = (_address: string, path: string, body: Uint8Array) =>
    events.sleep(requestMs(body.length)).then(() => handle(path, body));
  const peers = new StreamPeers({ call: request }, open, caller);
  const call = (bytes: number, subject?: string) => {
    const { seen, call: send } = tracked(peers, "10.0.0.1:8300", "request", subject);
    const state = { seen, outcome: null as string | null };
    send(new Uint8Array(bytes)).then(
      () => (state.outcome = "answered"),
      ({ code }: OperationalError) => (state.outcome = code),
    );
    return state;
  };
  const pass = async (ms: number) => {
    const untilMs = events.now + ms;
    do await new Promise<void>(whenRested);
    while (events.step(untilMs));
    events.now = untilMs;
  };
  const opened = async () => {
    call(0);
    await pass(openMs + workMs + 100);
    arrived.length = 0;
  };
  return { peers, caller, listener, arrived, call, pass, opened };
}
