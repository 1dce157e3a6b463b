// Durations in files need a unit ("30s"), as in Consul. A bare number is nanoseconds in the API, but in a file users
// usually mean seconds.
import { DecodeError, type Decoder, duration } from "../util/decode-json.ts";
import { formatDuration, nsPerMs } from "../util/duration.ts";

/** About three years in seconds. A number this large was probably meant as nanoseconds. */
const NANOSECONDS_MIN = 1e8;

/** Describes a duration that lacks a unit, and suggests what to write instead. */
export function withoutUnit(value: number | bigint): string {
  const isNanoseconds = value >= NANOSECONDS_MIN && Number(value) % nsPerMs === 0;
  const text = isNanoseconds ? formatDuration(Number(value)) : `${value}s`;
  return `${value}, which has no unit: write "${text}"`;
}

/** Like `duration`, but refuses bare numbers. Used for definitions in files. */
export const fileDuration: Decoder<number> = (value, path) => {
  if (typeof value !== "number" && typeof value !== "bigint") return duration(value, path);
  const key = path.replaceAll(/([a-z])([A-Z])/g, "$1_$2").toLowerCase();
  throw new DecodeError(`${key} expected a duration such as "10s", got ${withoutUnit(value)}`, { path, value });
};
