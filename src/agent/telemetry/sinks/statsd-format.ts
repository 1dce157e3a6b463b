// Formats one interval as statsd lines. As in Consul, plain statsd gets label values appended to the name, and
// DogStatsD gets them as tags.
// https://github.com/statsd/statsd/blob/master/docs/metric_types.md
// https://docs.datadoghq.com/developers/dogstatsd/datagram_shell/
import type { Figures, Labels, Sample } from "../../../util/metric-instruments.ts";
import type { Interval, Metrics } from "../metrics.ts";

/** The most lines for one timer. This is enough for a 99th percentile. */
const POINTS_MAX = 100;

/** Call this right after the interval has ended, while the samples still hold only its values. */
export function statsdLines(metrics: Metrics, interval: Interval, isDatadog: boolean): string[] {
  const lines: string[] = [];
  const writer = (name: string, labels: Labels): ((value: string) => void) => {
    // Receivers treat a tag with an empty value as malformed.
    const pairs = labels.filter(([, value]) => value !== "").map((label) => label.join(":"));
    const tags = isDatadog ? [...metrics.telemetry.dogstatsdTags, ...pairs] : [];
    const head = safeName(isDatadog ? name : [name, ...labels.map(([, value]) => value)].join("."));
    const tail = tags.length === 0 ? "" : `|#${tags.map(safeTag).join()}`;
    return (value) => void lines.push(`${head}:${value}${tail}`);
  };
  for (const { name, labels, value } of interval.gauges) {
    if (!Number.isFinite(value)) continue;
    const write = writer(isDatadog ? metrics.prefixed(name) : metrics.gaugeName(name), labels);
    // Plain statsd reads a signed value as a change.
    if (value < 0 && !isDatadog) write("0|g");
    write(`${decimal(value)}|g`);
  }
  for (const { series, figures } of interval.series) {
    const write = writer(metrics.prefixed(series.name), series.labels);
    if (series.kind === "counter") write(`${decimal(figures.sum)}|c`);
    else for (const point of timerPoints(series.instrument as Sample, figures, isDatadog)) write(point);
  }
  return lines;
}

/**
 * Represents a sample by evenly spaced quantiles, whose sample rates add up to the exact count.
 * @param isWeighted the server applies sample rates to its mean, so the extremes can be sent without distorting it.
 */
function timerPoints(sample: Sample, { count, min, max }: Figures, isWeighted: boolean): string[] {
  const extremes = count > 1 && (isWeighted || count <= POINTS_MAX) ? [min, max] : [];
  const points = extremes.map((value) => `${decimal(value)}|ms`);
  let rank = extremes.length / 2;
  const endRank = count - rank;
  while (rank < endRank) {
    const weight = Math.ceil((endRank - rank) / (POINTS_MAX - points.length));
    const value = Math.min(max, Math.max(min, sample.quantile((rank + weight / 2) / count)));
    points.push(`${decimal(value)}|ms${weight === 1 ? "" : `|@${rateOf(weight)}`}`);
    rank += weight;
  }
  return points;
}

/**
 * The sample rate of a point that stands for `weight` values. Some servers truncate the rate's inverse, and 1 / (1 /
 * 93) is just below 93, so such a rate is lowered slightly.
 */
const rateOf = (weight: number): number => (1 / (1 / weight) < weight ? (1 - 1e-12) / weight : 1 / weight);

/** Clients choose some label values, so separators must not get through. */
const safeName = (name: string): string => name.replace(/[^\w./-]/g, "_");
const safeTag = (tag: string): string => tag.replace(/[\s\p{Cc}|,#]/gu, "_");
/** Rounding avoids exponents, which some servers cannot read. */
const decimal = (value: number): number => Number(value.toFixed(6));
