// The agent's metrics, aggregated in memory as in Consul: the last complete ten-second interval, plus running totals
// for Prometheus. Callers hold and update their counters and samples. Gauges are read on demand and at the end of each
// interval.
// https://developer.hashicorp.com/consul/docs/monitor/telemetry/agent
import type { TelemetryConfig } from "../../config/config-types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Platform } from "../../platform.ts";
import {
  Counter,
  type CounterFamily,
  type Figures,
  type GaugeSource,
  type Labels,
  type Meter,
  Sample,
} from "../../util/metric-instruments.ts";
import { BoundedFamily, type MetricSeries } from "./label-limit.ts";

/** The length of an aggregation interval. */
const INTERVAL_MS = 10_000;

/** A gauge's current value, or NaN if it has none. */
export interface GaugeReading {
  readonly name: string;
  readonly help: string;
  readonly value: number;
  readonly labels: Labels;
}

/** A series with its aggregates for one interval. */
export interface SeriesFigures {
  readonly series: MetricSeries;
  readonly figures: Figures;
}

/** All metrics of one interval. */
export interface Interval {
  /** Milliseconds since the epoch, rounded down to a multiple of the interval length. */
  readonly startMs: number;
  readonly gauges: readonly GaugeReading[];
  /** Series with no values in the interval are omitted. */
  readonly series: readonly SeriesFigures[];
}

/** Dependencies of `Metrics`. */
export interface MetricsOptions {
  platform: Pick<Platform, "now" | "wall" | "tables">;
  timers: Timers;
  telemetry: TelemetryConfig;
  /** Included in gauge names unless `disable_hostname` is set; "" if unknown. */
  hostname: string;
}

const NO_LABELS: Labels = [];

/** Every metric of an agent. */
export class Metrics implements Meter {
  readonly #options: MetricsOptions;
  readonly #series = new Map<string, MetricSeries>();
  readonly #families: BoundedFamily[] = [];
  readonly #polls: (() => void)[] = [];
  readonly #sources: GaugeSource[] = [];
  readonly #followers = new Set<(interval: Interval) => void>();
  #telemetry: TelemetryConfig;
  #startMs: number;
  #last: Interval | null = null;
  #timer: Timer | null = null;

  constructor(options: MetricsOptions) {
    this.#options = options;
    this.#telemetry = options.telemetry;
    this.#startMs = this.#intervalStart();
  }

  get telemetry(): TelemetryConfig {
    return this.#telemetry;
  }

  get hostname(): string {
    return this.#options.hostname;
  }

  /** Starts the interval timer. */
  start(): void {
    this.#startMs = this.#intervalStart();
    this.#wait();
  }

  stop(): void {
    this.#options.timers.cancel(this.#timer);
    this.#timer = null;
    this.#followers.clear();
  }

  /** Applies a reloaded name filter. */
  reload({ filterDefault, allowedPrefixes, blockedPrefixes }: TelemetryConfig): void {
    this.#telemetry = { ...this.#telemetry, filterDefault, allowedPrefixes, blockedPrefixes };
  }

  counter(name: string, help: string, labels: Labels = NO_LABELS): Counter {
    return this.#instrument("counter", name, help, labels);
  }

  sample(name: string, help: string, labels: Labels = NO_LABELS): Sample {
    return this.#instrument("sample", name, help, labels) as Sample;
  }

  family(name: string, help: string, labelNames: readonly string[]): CounterFamily {
    const family = new BoundedFamily(name, help, labelNames);
    this.#families.push(family);
    return family;
  }

  poll(measure: () => void): void {
    this.#polls.push(measure);
  }

  gauges(source: GaugeSource): void {
    this.#sources.push(source);
  }

  /** All counters and samples that pass the filter. */
  get series(): MetricSeries[] {
    return this.#all.filter(({ name }) => this.#isAllowed(name));
  }

  /** Reads all gauges that pass the filter. */
  readGauges(): GaugeReading[] {
    const readings: GaugeReading[] = [];
    for (const source of this.#sources)
      source((name, value, help, labels = NO_LABELS) => {
        if (this.#isAllowed(name)) readings.push({ name, value, help, labels });
      });
    return readings;
  }

  /** The last complete interval, or the current one if none has completed. */
  get interval(): Interval {
    return this.#last ?? this.#interval((instrument) => instrument.figures);
  }

  /** The series whose totals are exported. A labelled series appears only after its first value. */
  get exported(): MetricSeries[] {
    return this.series.filter(
      (series) => (series.labels.length === 0 || series.instrument.totalCount > 0) && !this.#isExpired(series),
    );
  }

  /** Adds `metrics_prefix` to a name. */
  prefixed(name: string): string {
    const { metricsPrefix } = this.#telemetry;
    return metricsPrefix === "" ? name : `${metricsPrefix}.${name}`;
  }

  /** Like `prefixed`, but also adds the host name unless `disable_hostname` is set. */
  gaugeName(name: string): string {
    return this.prefixed(this.#telemetry.disableHostname || this.hostname === "" ? name : `${this.hostname}.${name}`);
  }

  /** Reports whether `series` has been idle for longer than the Prometheus retention time. */
  #isExpired({ labels, instrument, activeAtMs }: MetricSeries): boolean {
    const { prometheusRetentionMs } = this.#telemetry;
    // Unlabelled series never expire, like Consul's predefined metrics.
    if (prometheusRetentionMs <= 0 || labels.length === 0 || instrument.figures.count > 0) return false;
    return this.#options.platform.now() - activeAtMs > prometheusRetentionMs;
  }

  /** Calls `take` at the end of each interval. Returns a function that unsubscribes. */
  follow(take: (interval: Interval) => void): () => void {
    this.#followers.add(take);
    return () => this.#followers.delete(take);
  }

  get #all(): MetricSeries[] {
    return [...this.#series.values(), ...this.#families.flatMap(({ series }) => series)];
  }

  #instrument(kind: MetricSeries["kind"], name: string, help: string, labels: Labels): Counter {
    const key = JSON.stringify([name, labels]);
    const known = this.#series.get(key);
    if (known !== undefined) return known.instrument;
    const instrument = kind === "sample" ? new Sample() : new Counter();
    this.#series.set(key, { kind, name, help, labels, instrument, activeAtMs: this.#options.platform.now() });
    return instrument;
  }

  #intervalStart(): number {
    return Math.floor(this.#options.platform.wall() / INTERVAL_MS) * INTERVAL_MS;
  }

  #wait(): void {
    const { timers, platform } = this.#options;
    this.#timer = timers.after(INTERVAL_MS - (platform.wall() % INTERVAL_MS), () => {
      this.#wait();
      this.endInterval();
    });
  }

  /** Ends the current interval now, and passes it to the followers. */
  endInterval(): void {
    const nowMs = this.#options.platform.now();
    for (const measure of this.#polls) measure();
    for (const series of this.#all) if (series.instrument.figures.count > 0) series.activeAtMs = nowMs;
    for (const family of this.#families) family.makeRoom(nowMs);
    this.#last = this.#interval((instrument) => instrument.end());
    // A late timer (after a suspend, for example) produces one long interval, labelled with its start time.
    this.#startMs = this.#intervalStart();
    for (const take of this.#followers) take(this.#last);
  }

  #interval(figuresOf: (instrument: Counter) => Figures): Interval {
    const series: SeriesFigures[] = [];
    for (const one of this.#all) {
      const figures = figuresOf(one.instrument);
      if (figures.count > 0 && this.#isAllowed(one.name)) series.push({ series: one, figures });
    }
    const startMs = this.#startMs;
    if (!traitsOf(this.#options.platform).billsRows) return { startMs, gauges: this.readGauges(), series };
    // On a Worker, reading the gauges reads stored rows, which are billed. So they are read only when somebody asks.
    const read = (): GaugeReading[] => this.readGauges();
    return {
      startMs,
      series,
      get gauges() {
        return read();
      },
    };
  }

  /** Applies `prefix_filter`. The longest matching prefix wins. */
  #isAllowed(name: string): boolean {
    const { filterDefault, allowedPrefixes, blockedPrefixes } = this.#telemetry;
    const full = this.prefixed(name);
    const longest = (prefixes: readonly string[]): number =>
      prefixes.reduce((most, prefix) => (full.startsWith(prefix) ? Math.max(most, prefix.length) : most), -1);
    const allowed = longest(allowedPrefixes);
    const blocked = longest(blockedPrefixes);
    return allowed === blocked ? (allowed === -1 ? filterDefault : false) : allowed > blocked;
  }
}
