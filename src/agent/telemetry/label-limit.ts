// Counters with labels that clients choose, such as service names. Their number and size are bounded.
import { text, utf8 } from "../../util/bytes.ts";
import { Counter, type CounterFamily, type Labels, Sample } from "../../util/metric-instruments.ts";

/** The label value of everything that has no series of its own. */
const OVERFLOW = "_other";
const KEY_LENGTH_MAX = 256;
/** After an overflow, series that have been idle for this long make room. Blocking queries return sooner. */
const IDLE_MS = 15 * 60_000;

/** The series of one counter name. */
export class BoundedFamily implements CounterFamily {
  readonly #series = new Map<string, MetricSeries>();
  readonly #overflow: MetricSeries;

  constructor(name: string, help: string, labelNames: readonly string[]) {
    const labels = labelNames.map((label) => [label, OVERFLOW] as const);
    this.#overflow = { kind: "counter", name, help, labels, instrument: new Counter(), activeAtMs: 0 };
  }

  get series(): MetricSeries[] {
    return [...this.#series.values(), this.#overflow];
  }

  incrementer(values: readonly string[], seriesMax: number): () => void {
    const key = JSON.stringify(values);
    if (key.length > KEY_LENGTH_MAX || values.includes(OVERFLOW)) return () => this.#overflow.instrument.add(1);
    // Look the series up each time, because a cached reply can outlive it.
    return () => (this.#series.get(key) ?? this.#create(key, values, seriesMax)).instrument.add(1);
  }

  /** Drops idle series if the current interval has overflowed. */
  makeRoom(nowMs: number): void {
    if (this.#overflow.instrument.figures.count === 0) return;
    for (const [key, { activeAtMs }] of this.#series) if (nowMs - activeAtMs > IDLE_MS) this.#series.delete(key);
  }

  #create(key: string, values: readonly string[], seriesMax: number): MetricSeries {
    if (this.#series.size >= seriesMax) return this.#overflow;
    // Copy each value, because a slice of a string keeps the whole request in memory.
    const labels = this.#overflow.labels.map(([label], at) => [label, text(utf8(values[at] ?? ""))] as const);
    const series = { ...this.#overflow, labels, instrument: new Counter() };
    this.#series.set(key, series);
    return series;
  }
}

/** An instrument and its metadata. `name` excludes the prefix. */
export interface MetricSeries {
  readonly kind: "counter" | "sample";
  readonly name: string;
  readonly help: string;
  readonly labels: Labels;
  readonly instrument: Counter | Sample;
  /** The end of the last non-empty interval, in monotonic milliseconds. */
  activeAtMs: number;
}
