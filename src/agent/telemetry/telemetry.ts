// Starts and stops an agent's metric intervals, monitors and sinks. Optional parts are loaded only if configured.
import type { AgentConfig } from "../../config/config-types.ts";
import type { EngineFacts } from "../../platform.ts";
import { nsPerMs } from "../../util/duration.ts";
import { pollShare } from "../../util/metric-instruments.ts";
import { ExpiryMonitor } from "./certificate-expiry.ts";
import type { Sinks } from "./sinks/sinks.ts";
import type { TelemetryAgent } from "./telemetry-agent.ts";

/** The background work behind an agent's metrics. */
export class Telemetry {
  readonly #agent: TelemetryAgent;
  readonly #expiry: ExpiryMonitor;
  #sinks: Sinks | null = null;
  #isRunning = false;
  #unwatchRuntime: (() => void) | undefined;

  constructor(agent: TelemetryAgent) {
    this.#agent = agent;
    this.#expiry = new ExpiryMonitor(agent);
  }

  /** Loads the optional parts. @throws OperationalError as `Sinks.start` does. */
  async load(): Promise<void> {
    const { statsdSinks, otlp, enableHostMetrics } = this.#agent.config.telemetry;
    if (enableHostMetrics) (await import("./host-metrics.ts")).watchHost(this.#agent);
    if (statsdSinks.length === 0 && otlp === null) return;
    this.#sinks = new (await import("./sinks/sinks.ts")).Sinks(this.#agent);
    await this.#sinks.start();
  }

  start(): void {
    const { metrics, platform } = this.#agent;
    this.#isRunning = true;
    metrics.start();
    this.#expiry.start();
    if (platform.host?.engine !== undefined) this.#unwatchRuntime = watchRuntime(this.#agent, platform.host.engine);
  }

  reload(config: AgentConfig): void {
    this.#agent.metrics.reload(config.telemetry);
    this.#expiry.start();
  }

  /** Stops at once. The result resolves when the last push has ended. */
  stop(): Promise<void> | undefined {
    // A server that never started has no gauges to read.
    const pushed = this.#isRunning ? this.#sinks?.stop() : undefined;
    this.#isRunning = false;
    this.#agent.metrics.stop();
    this.#expiry.stop();
    this.#unwatchRuntime?.();
    return pushed;
  }
}

/** Records garbage collection under the names of Go's runtime. Returns a function that stops this. */
function watchRuntime({ metrics, config }: TelemetryAgent, engine: EngineFacts): () => void {
  const pauses = metrics.sample("runtime.gc_pause_ns", "Nanoseconds per garbage collection pause (Node only)");
  metrics.gauges((gauge) => {
    gauge("runtime.total_gc_pause_ns", pauses.totalSum, "Total nanoseconds of garbage collection pauses (Node only)");
    gauge("runtime.total_gc_runs", pauses.totalCount, "The number of garbage collection pauses (Node only)");
  });
  if (config.server) {
    const help = "Share of time that the event loop is busy, from 0 to 1 (Node only)";
    metrics.poll(
      pollShare(metrics.sample("raft.thread.main.saturation", help), () => {
        const { active, idle } = engine.eventLoop();
        return { part: active, whole: active + idle };
      }),
    );
  }
  return engine.onCollection((ms) => pauses.add(Math.round(ms * nsPerMs)));
}
