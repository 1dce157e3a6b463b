// Reports when certificates expire, as gauges and in the log. `telemetry.certificate` configures it.
import type { Timer } from "../../host/timers.ts";
import type { CertificateExpiry } from "../../platform.ts";
import type { GaugeSource } from "../../util/metric-instruments.ts";
import type { TelemetryAgent } from "./telemetry-agent.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Watches the certificates of `Platform.tls` and, on a server, the built-in CA's root. */
export class ExpiryMonitor {
  readonly #agent: TelemetryAgent;
  #timer: Timer | null = null;

  constructor(agent: TelemetryAgent) {
    this.#agent = agent;
    if (agent.config.telemetry.certificate.enabled) agent.metrics.gauges((gauge) => this.#gauges(gauge));
  }

  /**
   * Checks every hour. The first check waits for the next turn of the event loop, so that a reload has taken effect.
   */
  start(): void {
    const { config, platform, timers } = this.#agent;
    this.stop();
    if (config.telemetry.certificate.enabled && platform.tls !== undefined)
      this.#timer = timers.after(0, () => this.#check());
  }

  stop(): void {
    this.#agent.timers.cancel(this.#timer);
  }

  get #expiries(): readonly CertificateExpiry[] {
    const { config, platform } = this.#agent;
    const all = platform.tls?.expiries() ?? [];
    return config.telemetry.certificate.excludeAutoRenewable ? all.filter(({ file }) => file !== "") : all;
  }

  #gauges(gauge: Parameters<GaugeSource>[0]): void {
    const { config, platform } = this.#agent;
    const secondsUntil = (atMs: number): number => Math.floor((atMs - platform.wall()) / 1000);
    const soonestFirst = [...this.#expiries].sort((a, b) => a.expiresAtMs - b.expiresAtMs);
    const [cert, ca] = ["cert", "ca"].map((wanted) => soonestFirst.find(({ kind }) => kind === wanted));
    if (cert !== undefined) {
      gauge("agent.tls.cert.expiry", secondsUntil(cert.expiresAtMs), "Seconds until the agent's certificate expires");
      gauge("agent.tls.cert.renews", cert.file === "" ? 1 : 0, "Tracks if the servers renew the agent's certificate");
    }
    if (ca !== undefined)
      gauge("agent.tls.ca.expiry", secondsUntil(ca.expiresAtMs), "Seconds until the agent CA's certificate expires");
    const root = config.server ? this.#agent.server.state.ca().value?.Active : undefined;
    if (root === undefined) return;
    const seconds = secondsUntil(root.NotAfterMs);
    gauge("mesh.active-root-ca.expiry", seconds, "Seconds until the service CA's root certificate expires");
    gauge(
      "mesh.active-signing-ca.expiry",
      seconds,
      "Seconds until the signing certificate, which is the root, expires",
    );
  }

  #check(): void {
    const { config, platform, timers, log } = this.#agent;
    const { criticalDays, warningDays, infoDays } = config.telemetry.certificate;
    for (const { kind, file, expiresAtMs } of this.#expiries) {
      const days = (expiresAtMs - platform.wall()) / DAY_MS;
      const what = kind === "ca" ? "the TLS CA certificate" : "the TLS certificate";
      const fields = { file, expires: new Date(expiresAtMs).toISOString() };
      // A certificate without a file was issued by the servers. It is short-lived and renews itself.
      if (file === "") {
        if (days <= 0) log.error(`${what} has expired, and the servers have not renewed it`, fields);
      } else if (days <= 0) log.error(`${what} has expired: replace it and reload`, fields);
      else if (days <= criticalDays) log.error(`${what} expires soon: replace it and reload`, fields);
      else if (days <= warningDays) log.warn(`${what} expires soon: replace it and reload`, fields);
      else if (days <= infoDays) log.info(`${what} expires within ${infoDays} days`, fields);
    }
    this.#timer = timers.after(HOUR_MS, () => this.#check());
  }
}
