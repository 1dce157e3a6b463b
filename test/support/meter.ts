// For tests of parts that record metrics.
import { Counter, type Meter, Sample } from "../../src/util/metric-instruments.ts";

/** A meter that nobody reads. */
export const unreadMeter: Meter = {
  counter: () => new Counter(),
  sample: () => new Sample(),
  family: () => ({ incrementer: () => () => {} }),
  gauges() {},
  poll() {},
};
