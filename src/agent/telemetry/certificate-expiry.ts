// Reports when the agent's certificates expire: always as a gauge, and in the log during the last thirty days.
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Logger } from "./logs.ts";
import type { GaugeSource } from "../../util/instrument.ts";

const HOUR_MS = 3_600_000;
const WARNING_MS = 30 * 24 * HOUR_MS;

/** Watches the certificates of `Platform.tls`. Does nothing without it. */
export class ExpiryMonitor {
  readonly #platform: Pick<Platform, "tls" | "wall">;
  readonly #timers: Timers;
  readonly #log: Logger;
  #timer: Timer | null = null;

  constructor(platform: Pick<Platform, "tls" | "wall">, timers: Timers, log: Logger) {
    this.#platform = platform;
    this.#timers = timers;
    this.#log = log;
  }

  /** `agent.tls.cert.expiry` is Consul's name. */
  readonly gauges: GaugeSource = (gauge) => {
    const expiries = this.#platform.tls?.expiries() ?? [];
    for (const [kind, what] of [
      ["cert", "certificate"],
      ["ca", "authority"],
    ]) {
      const atMs = Math.min(...expiries.filter((each) => each.kind === kind).map((each) => each.expiresAtMs));
      const seconds = Math.floor((atMs - this.#platform.wall()) / 1000);
      if (Number.isFinite(seconds))
        gauge(`agent.tls.${kind}.expiry`, seconds, `Seconds until the agent's ${what} expires`);
    }
  };

  /**
   * Checks every hour. The first check waits for the next turn of the event loop, so that a reload has taken effect.
   */
  start(): void {
    this.stop();
    if (this.#platform.tls !== undefined) this.#timer = this.#timers.after(0, () => this.#check());
  }

  stop(): void {
    this.#timers.cancel(this.#timer);
  }

  #check(): void {
    for (const { kind, file, expiresAtMs } of this.#platform.tls?.expiries() ?? []) {
      const leftMs = expiresAtMs - this.#platform.wall();
      const what = kind === "ca" ? "the TLS authority" : "the TLS certificate";
      const fields = { file, expires: new Date(expiresAtMs).toISOString() };
      // An issued certificate is short-lived and renews itself.
      if (file === "") {
        if (leftMs <= 0) this.#log.error(`${what} has expired, and the servers have not renewed it`, fields);
      } else if (leftMs <= 0) this.#log.error(`${what} has expired: replace it and reload`, fields);
      else if (leftMs <= WARNING_MS) this.#log.warn(`${what} expires soon: replace it and reload`, fields);
    }
    this.#timer = this.#timers.after(HOUR_MS, () => this.#check());
  }
}
