// Pushes each interval to the configured sinks. Nothing is queued or retried, and each attempt ends before the next
// interval does. So a dead sink cannot use up memory or connections.
import type { StatsdSink, TelemetryConfig } from "../../../config/config-types.ts";
import { inTime, unlessAborted } from "../../../host/unless-aborted.ts";
import { OperationalError } from "../../../types/error.ts";
import { text } from "../../../util/bytes.ts";
import type { Labels } from "../../../util/metric-instruments.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { statusWithCause } from "../../../util/unsent-status.ts";
import { BUILD } from "../../../version.ts";
import { exchange } from "../../http-exchange.ts";
import type { Interval } from "../metrics.ts";
import type { TelemetryAgent } from "../telemetry-agent.ts";
import { otlpBody } from "./otlp-format.ts";
import { statsdLines } from "./statsd-format.ts";

const TIMEOUT_MS = 8000;
/** How long a stopping agent waits for its last push. */
const LAST_TIMEOUT_MS = 500;
const REPLY_BYTES_MAX = 1024;
/** The longest pause that a sink's Retry-After can ask for, so that a wrong one does not stop the metrics for long. */
const PAUSE_MS_MAX = 600_000;

type Send = (interval: Interval, signal: AbortSignal) => Promise<void>;

/** The sinks of one agent. */
export class Sinks {
  readonly #agent: TelemetryAgent;
  readonly #stopped = new AbortController();
  /** The pushes under way, and the replies that are still being read. */
  readonly #pending = new Set<Promise<void>>();

  constructor(agent: TelemetryAgent) {
    this.#agent = agent;
  }

  /** @throws OperationalError if DogStatsD's name does not resolve and `retry_failed_connection` is off. */
  async start(): Promise<void> {
    const { config, platform, metrics, log } = this.#agent;
    const { statsdSinks, otlp, retryFailedConnection } = config.telemetry;
    const send = platform.sendStatsd?.bind(platform);
    for (const { name, address } of statsdSinks) {
      const isDatadog = name === "dogstatsd";
      if (isDatadog && !retryFailedConnection) await this.#resolve(address);
      if (send === undefined) log.warn(`this runtime cannot send metrics to ${name}: use telemetry.otlp_endpoint`);
      else this.#add(name, (interval, signal) => send(address, statsdLines(metrics, interval, isDatadog), signal));
    }
    if (otlp !== null)
      this.#add(
        "otlp",
        otlpSender(this.#agent, otlp, this.#stopped.signal, (work) => this.#track(work)),
      );
  }

  /** Pushes the unfinished interval. */
  async stop(): Promise<void> {
    const { metrics, timers } = this.#agent;
    const timer = timers.after(LAST_TIMEOUT_MS, () => this.#stopped.abort());
    metrics.endInterval();
    while (this.#pending.size > 0) await Promise.all(this.#pending);
    timers.cancel(timer);
    this.#stopped.abort();
  }

  async #resolve(address: StatsdSink["address"]): Promise<void> {
    try {
      if ("host" in address) await this.#agent.platform.resolve?.(address.host);
    } catch (error) {
      const advice = "correct the name, or enable telemetry.retry_failed_connection";
      throw new OperationalError("unreachable", `telemetry.dogstatsd_addr: ${(error as Error).message}; ${advice}`);
    }
  }

  #add(sink: string, send: Send): void {
    const { metrics, timers, log } = this.#agent;
    const failures = metrics.counter("telemetry.sink.failed", "Counts failed pushes of metrics", [["sink", sink]]);
    const stopped = this.#stopped.signal;
    let isFailing = false;
    const push = async (interval: Interval): Promise<void> => {
      try {
        await inTime(timers, TIMEOUT_MS, stopped, (signal) => unlessAborted(send(interval, signal), signal));
        if (isFailing) log.info("metrics are being sent again", { sink });
        isFailing = false;
      } catch (error) {
        failures.add(1);
        if (!isFailing && !stopped.aborted) log.warn("cannot send metrics", { sink, error: reasonOf(error) });
        isFailing = true;
      }
    };
    metrics.follow((interval) => this.#track(push(interval)));
  }

  #track(work: Promise<void>): void {
    const tracked: Promise<void> = work.then(() => void this.#pending.delete(tracked));
    this.#pending.add(tracked);
  }
}

function otlpSender(
  agent: TelemetryAgent,
  otlp: NonNullable<TelemetryConfig["otlp"]>,
  stopped: AbortSignal,
  track: (work: Promise<void>) => void,
): Send {
  const { config, platform, metrics } = agent;
  const startMs = platform.wall();
  const resource: Labels = [
    ["service.name", "proconsul"],
    ["service.namespace", config.datacenter],
    ["service.instance.id", config.nodeName],
    ["service.version", BUILD],
    ["host.name", metrics.hostname || config.nodeName],
  ];
  const headers: [string, string][] = [["Content-Type", "application/json"], ...Object.entries(otlp.headers)];
  // A redirect could take the credentials in the headers to another host.
  const request = { url: otlp.url, method: "POST", headers, followRedirects: false };
  const tls = { tlsServerName: "", tlsSkipVerify: false, withoutAgentTls: true };
  const limits = { timeoutMs: TIMEOUT_MS, bodyBytesMax: REPLY_BYTES_MAX, keeps: "start" } as const;
  let resumeMs = 0;
  return async ({ gauges }) => {
    if (platform.now() < resumeMs) throw new Error(`${otlp.url} asked for a pause`);
    const body = otlpBody(metrics, gauges, { resource, startMs, endMs: platform.wall() }, otlp.hasUnits);
    const reply = await exchange({ ...request, ...tls, body }, limits, agent, stopped);
    track(reply.drained);
    if (reply.status >= 429) resumeMs = platform.now() + pauseMs(platform.wall(), reply.retryAfter);
    // The reply's body is not logged, because it may quote a credential.
    const hint = reply.status === 404 && !otlp.url.endsWith("/v1/metrics") ? ": add /v1/metrics to otlp_endpoint" : "";
    if (reply.status >= 300) throw new Error(`${otlp.url} replied with status ${statusWithCause(reply.status)}${hint}`);
    const rejected = /"rejectedDataPoints":\s*"?([1-9]\d*)/.exec(text(reply.body))?.[1];
    if (rejected !== undefined) throw new Error(`${otlp.url} rejected ${rejected} data points: see its log`);
  };
}

/** Retry-After holds seconds or a date (RFC 9110, section 10.2.3). */
function pauseMs(wallMs: number, header = ""): number {
  return Math.min(PAUSE_MS_MAX, (/^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - wallMs) || 0);
}
