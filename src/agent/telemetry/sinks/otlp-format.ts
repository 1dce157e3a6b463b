// Formats metrics as an OTLP export request in JSON. Totals are cumulative, so a lost request loses no counts.
// https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding
import type { Labels, Sample } from "../../../util/metric-instruments.ts";
import { VERSION } from "../../../version.ts";
import { QUANTILES } from "../metrics-format.ts";
import type { GaugeReading, Metrics } from "../metrics.ts";

const CUMULATIVE = 2;
const FIELDS = { gauge: {}, sum: { aggregationTemporality: CUMULATIVE, isMonotonic: true }, summary: {} };

/** A metric's unit, in UCUM, by its name and description. The first match counts, and plain counts have none. */
const UNITS = Object.entries({
  "%": /percent/i,
  ns: /_ns /,
  s: / Seconds /,
  By: /bytes/i,
  ms: /_ms |[Mm]illiseconds|(?: Time|trip time|loop delay)\b/,
});

/** The sender of an export, and the time that its totals cover, in epoch milliseconds. */
export interface OtlpScope {
  readonly resource: Labels;
  readonly startMs: number;
  readonly endMs: number;
}

/** Returns the body of the request. */
export function otlpBody(
  metrics: Metrics,
  gauges: readonly GaugeReading[],
  scope: OtlpScope,
  hasUnits = false,
): string {
  const times = { startTimeUnixNano: nanoseconds(scope.startMs), timeUnixNano: nanoseconds(scope.endMs) };
  const all: object[] = [];
  const pointsByName = new Map<string, object[]>();
  const add = (type: keyof typeof FIELDS, { name, help, labels }: Omit<GaugeReading, "value">, point: object): void => {
    let dataPoints = pointsByName.get(name);
    if (dataPoints === undefined) {
      pointsByName.set(name, (dataPoints = []));
      const unit = hasUnits ? UNITS.find(([, pattern]) => pattern.test(`${name} ${help}`))?.[0] : undefined;
      all.push({ name: metrics.prefixed(name), description: help, unit, [type]: { ...FIELDS[type], dataPoints } });
    }
    dataPoints.push({ attributes: attributes(labels), ...times, ...point });
  };
  for (const gauge of gauges) if (Number.isFinite(gauge.value)) add("gauge", gauge, { asDouble: gauge.value });
  for (const series of metrics.exported) {
    if (series.kind === "counter") add("sum", series, { asDouble: series.instrument.totalSum });
    else add("summary", series, summaryOf(series.instrument as Sample));
  }
  const scopeMetrics = [{ scope: { name: "proconsul", version: VERSION }, metrics: all }];
  return JSON.stringify({ resourceMetrics: [{ resource: { attributes: attributes(scope.resource) }, scopeMetrics }] });
}

function summaryOf(sample: Sample): object {
  const quantiles = QUANTILES.map((quantile) => ({ quantile, value: sample.quantile(quantile) }));
  const quantileValues = quantiles.filter(({ value }) => !Number.isNaN(value));
  return { count: String(sample.totalCount), sum: sample.totalSum, quantileValues };
}

const attributes = (labels: Labels): object[] => labels.map(([key, stringValue]) => ({ key, value: { stringValue } }));
const nanoseconds = (ms: number): string => `${Math.floor(ms)}000000`;
