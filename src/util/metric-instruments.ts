// Counters and samples, the metric instruments that hot paths update. Adding a value neither allocates nor reads the
// clock; the reader marks intervals by calling `end`. The figures match Consul's in-memory sink.
import { Histogram } from "./histogram.ts";

/** The statistics of one interval. All are 0 if nothing was added. */
export interface Figures {
  count: number;
  sum: number;
  sumOfSquares: number;
  min: number;
  max: number;
}

/** Label names and values. Their order matters. */
export type Labels = readonly (readonly [name: string, value: string])[];

/** Provides one instrument for each combination of name and labels. */
export interface Meter {
  /** `name` is Consul's metric name without the prefix, such as `raft.apply`. `help` is one sentence. */
  counter(name: string, help: string, labels?: Labels): Counter;
  /** Milliseconds, unless the help says otherwise. */
  sample(name: string, help: string, labels?: Labels): Sample;
  /** Counters whose label values are chosen by clients, so their number must be limited. */
  family(name: string, help: string, labelNames: readonly string[]): CounterFamily;
  /** Registers a source of gauges. */
  gauges(source: GaugeSource): void;
  /** Calls `measure` just before each interval ends, for samples and counters that are polled. */
  poll(measure: () => void): void;
}

/** Reports the current gauges of one part of the agent. */
export type GaugeSource = (gauge: (name: string, value: number, help: string, labels?: Labels) => void) => void;

/** The counters of one name. */
export interface CounterFamily {
  /**
   * Returns a cheap function that adds 1 for these label values. New values get their own series only while the family
   * has fewer than `seriesMax`. Otherwise they share an overflow series.
   */
  incrementer(values: readonly string[], seriesMax: number): () => void;
}

/** Counts and sums values. */
export class Counter {
  #count = 0;
  #sum = 0;
  #sumOfSquares = 0;
  #min = 0;
  #max = 0;
  #endedCount = 0;
  #endedSum = 0;

  /** Adds a value to the current interval. */
  add(value: number): void {
    if (this.#count === 0) {
      this.#min = value;
      this.#max = value;
    } else if (value < this.#min) this.#min = value;
    else if (value > this.#max) this.#max = value;
    this.#count += 1;
    this.#sum += value;
    this.#sumOfSquares += value * value;
  }

  /** The figures of the current interval. */
  get figures(): Figures {
    return {
      count: this.#count,
      sum: this.#sum,
      sumOfSquares: this.#sumOfSquares,
      min: this.#min,
      max: this.#max,
    };
  }

  /** The number of values added since the start. */
  get totalCount(): number {
    return this.#endedCount + this.#count;
  }

  /** The sum of the values added since the start. */
  get totalSum(): number {
    return this.#endedSum + this.#sum;
  }

  /** Ends the current interval and starts the next. */
  end(): Figures {
    const { figures } = this;
    this.#endedCount += figures.count;
    this.#endedSum += figures.sum;
    this.#count = 0;
    this.#sum = 0;
    this.#sumOfSquares = 0;
    this.#min = 0;
    this.#max = 0;
    return figures;
  }
}

/** A counter that also tracks the distribution of its values. */
export class Sample extends Counter {
  #current = new Histogram();
  #last = new Histogram();

  override add(value: number): void {
    super.add(value);
    this.#current.add(value);
  }

  /** Returns quantile `q` over the current and previous intervals, or NaN if both are empty. */
  quantile(q: number): number {
    return this.#current.quantile(q, this.#last);
  }

  override end(): Figures {
    const ended = this.#current;
    this.#current = this.#last;
    this.#current.clear();
    this.#last = ended;
    return super.end();
  }
}

/** Returns a function for `Meter.poll` that samples how much one total has grown relative to another. */
export function pollShare(sample: Sample, totals: () => { part: number; whole: number }): () => void {
  let last = totals();
  return () => {
    const next = totals();
    if (next.whole > last.whole) sample.add(Math.min(1, (next.part - last.part) / (next.whole - last.whole)));
    last = next;
  };
}
