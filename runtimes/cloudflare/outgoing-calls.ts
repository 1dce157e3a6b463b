// The calls that a datacenter object makes. It must stay awake until they have ended.
import type { HttpProbe, TcpProbe } from "../../src/platform.ts";
import { probes } from "./checker/probes.ts";

/** The outgoing calls of one instance of an object. */
export class OutgoingCalls {
  readonly http: HttpProbe;
  readonly tcp: TcpProbe;
  readonly #busyChanged: () => void;
  #calls = 0;
  /** Called when the last call has ended. */
  #quiet: (() => void) | null = null;

  constructor(busyChanged: () => void) {
    this.#busyChanged = busyChanged;
    // Checks always use the network, never a direct call to another object.
    const { http, tcp } = probes((request) => this.underWay(() => fetch(request)));
    this.http = http;
    this.tcp = { connect: (...given) => this.underWay(() => tcp.connect(...given)) };
  }

  /** Whether calls are in flight. */
  get busy(): boolean {
    return this.#calls > 0;
  }

  /** Counts `call` as in flight until it ends. */
  async underWay<T>(call: () => Promise<T>): Promise<T> {
    this.#calls += 1;
    if (this.#calls === 1) this.#busyChanged();
    try {
      return await call();
    } finally {
      this.#calls -= 1;
      if (this.#calls === 0) {
        this.#quiet?.();
        this.#busyChanged();
      }
    }
  }

  /** Waits until no call is in flight, but at most `limitMs`. */
  untilQuiet(limitMs: number): Promise<void> {
    if (!this.busy) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, limitMs);
      this.#quiet = () => {
        clearTimeout(timer);
        this.#quiet = null;
        resolve();
      };
    });
  }
}
