// A WebSocket to a datacenter that sleeps. Its platform answers pings without waking it. A broken connection may not
// report an error, so the socket is closed if nothing has arrived since the last ping.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform, Socket } from "../../platform.ts";
import { PING_TEXT, PONG_TEXT } from "./spoke-messages.ts";

/** Options for `PingedSocket`. */
export interface PingedSocketOptions<M> {
  readonly open: NonNullable<Platform["webSocket"]>;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly timers: Timers;
  opened?(): void;
  /** Returns null for a malformed message. */
  decode(text: string): M | null;
  message(message: M): void;
  /** Called once. No callback follows it. */
  closed(code: number, why: string): void;
}

const PING_MS = 10_000;
/** The close code reported for a lost connection (RFC 6455, 7.4.1). */
const LOST = 1006;
const GOING_AWAY = 1001;
const PROTOCOL_ERROR = 1002;

/** Connects on construction, and stays open until `close` or the `closed` callback. */
export class PingedSocket<M> {
  readonly #options: PingedSocketOptions<M>;
  readonly #socket: Socket;
  #timer: Timer | null = null;
  /** What to do when each unanswered ping is answered, oldest first. */
  readonly #pings: (() => void)[] = [];
  #isHeard = false;
  #isClosed = false;

  constructor(options: PingedSocketOptions<M>) {
    this.#options = options;
    const { open, url, headers } = options;
    this.#socket = open(url, headers, {
      opened: () => options.opened?.(),
      message: (text) => this.#heard(text),
      closed: (code, reason) => this.#lost(code, reason === "" ? "the connection was lost" : reason),
    });
    this.#watch();
  }

  send(text: string): void {
    if (!this.#isClosed) this.#socket.send(text);
  }

  /**
   * Sends a ping, and calls `answered` once all that was sent before it has arrived. A long upload must ping as it
   * goes, or nothing is heard meanwhile and the socket is closed as lost.
   */
  ping(answered: () => void = () => {}): void {
    this.#pings.push(answered);
    this.send(PING_TEXT);
  }

  /** Closes the socket without calling `closed`. */
  close(): void {
    this.#end(GOING_AWAY, "");
  }

  #heard(text: string): void {
    if (this.#isClosed) return;
    this.#isHeard = true;
    if (text === PONG_TEXT) return this.#pings.shift()?.();
    const message = this.#options.decode(text);
    if (message !== null) return this.#options.message(message);
    this.#end(PROTOCOL_ERROR, "not understood");
    this.#options.closed(PROTOCOL_ERROR, "the Worker's message is malformed or from an incompatible version");
  }

  #watch(): void {
    this.#isHeard = false;
    this.#timer = this.#options.timers.after(PING_MS, () => {
      if (!this.#isHeard) {
        this.#end(LOST, "");
        return this.#options.closed(LOST, "no answer in time");
      }
      this.ping();
      this.#watch();
    });
  }

  #lost(code: number, why: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.timers.cancel(this.#timer);
    this.#options.closed(code, why);
  }

  #end(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.timers.cancel(this.#timer);
    this.#socket.close(code === LOST ? GOING_AWAY : code, reason);
  }
}
