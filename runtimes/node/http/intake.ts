// Shares the event loop between new connections, HTTP requests and the agent's own work. Otherwise hundreds of ready
// sockets would keep gossip and heartbeats waiting for seconds.
import { nextTick } from "node:process";
import { setImmediate } from "node:timers";
import type { HttpRequest } from "../../../src/http/request.ts";
import { WaitQueue } from "../../../src/rpc/admission/wait-queue.ts";
import type { AcceptTime } from "../sockets/connection.ts";
import { AcceptRounds } from "./accept-first.ts";
import { isHeartbeat } from "./heartbeats.ts";
import { UnreadConnections } from "./unread-connections.ts";

/** Much longer than the slice of `request-queue.ts`, so that a crowd waits there, apart from other kinds of request. */
const SLICE_MS = 150;
/** The runtime reads ahead in a body before its memory is counted, so only this many connections start at once. */
const GROUP_SIZE = 32;

type Asked = Pick<HttpRequest, "method" | "target" | "isOutOfOrder"> & { readonly arrival?: AcceptTime | undefined };

/** Calls `then` once the sockets have been read again. */
const afterNextPoll = (then: () => void): void => void setImmediate(() => setImmediate(then));

/** One for each process, because its listeners share the event loop. */
export class Intake {
  readonly accepts: AcceptRounds = new AcceptRounds(() => this.#release());
  readonly #unread = new UnreadConnections();
  /** Requests, and the start of the next group of connections. */
  readonly #waiting = new WaitQueue<() => void>();
  /** How many of them have waited for a round of accepting, and need not do so again. */
  #released = 0;
  #sliceFromMs: number | null = null;
  #inGroup = 0;

  /** True while connections wait for their turn to start. */
  get hasUnread(): boolean {
    return this.#unread.size > 0;
  }

  /** Wraps a handler, so that its requests wait while connections are accepted, or once the turn is long. */
  guard<R extends Asked, Answer>(
    handle: (request: R) => Answer | Promise<Answer>,
  ): (request: R) => Answer | Promise<Answer> {
    return (request) => {
      const { method, target, arrival } = request;
      // In a crowd, newer connections may be read before older ones. A request that was passed like this is marked,
      // because its client may have given up. A script that does not wait for replies looks the same, so a write is
      // marked only if a newer one has made it outdated.
      if (method === "GET" ? arrival?.isPassed : this.#unread.noteWrite(target, arrival)) request.isOutOfOrder = true;
      if (this.#isFree() || isHeartbeat(method, target)) return handle(request);
      return new Promise<void>((start) => this.#waiting.add(start, 0)).then(() => handle(request));
    };
  }

  /** Lets a paused connection start in its turn. */
  readonly startInTurn = (start: (arrival: AcceptTime) => void): void => {
    if (this.#inGroup >= GROUP_SIZE) return this.#unread.add(start, performance.now());
    if (this.#inGroup === 0) this.#planGroup();
    this.#inGroup += 1;
    start({ atMs: performance.now(), isPassed: false });
  };

  /** The first requests of a group come in the next turn, and the next group waits behind them. */
  #planGroup(): void {
    afterNextPoll(() => (this.#waiting.size === 0 ? this.#startGroup() : this.#waiting.add(this.#startGroup, 0)));
  }

  readonly #startGroup = (): void => {
    this.#inGroup = this.#unread.startGroup(GROUP_SIZE, performance.now());
    if (this.#inGroup > 0) this.#planGroup();
  };

  #isFree(): boolean {
    return this.#waiting.size === 0 && this.#mayStart();
  }

  #mayStart(): boolean {
    if (this.accepts.isAccepting && this.#released === 0) return false;
    const nowMs = performance.now();
    if (this.#sliceFromMs === null) setImmediate(this.#endSlice);
    return nowMs - (this.#sliceFromMs ??= nowMs) < SLICE_MS;
  }

  readonly #endSlice = (): void => {
    this.#sliceFromMs = null;
    if (this.#waiting.size > 0) void this.#startWaiting();
  };

  #release(): void {
    this.#released = this.#waiting.size;
    if (this.#released > 0) void this.#startWaiting();
  }

  async #startWaiting(): Promise<void> {
    while (this.#waiting.size > 0 && this.#mayStart()) {
      this.#released = Math.max(0, this.#released - 1);
      this.#waiting.take(0)();
      // It runs until it waits for I/O. Its time then counts, and a later write with fewer steps cannot pass it.
      await new Promise((resolve) => queueMicrotask(() => nextTick(resolve)));
    }
  }
}
