// How long a blocking query waits on Cloudflare.
import { nsPerMs, parseDuration } from "../../src/util/duration.ts";

/**
 * The maximum wait of a blocking query. Jitter adds up to a sixteenth, for a total under 240 s. A connection that is
 * silent for five minutes gets dropped in transit.
 */
export const WAIT_MAX_MS = 225_000;

/** Parses a duration parameter to milliseconds. Returns 0 if it is unset, and null if it is invalid. */
export function durationMs(written: string | null): number | null {
  try {
    return written === null || written === "" ? 0 : parseDuration(written) / nsPerMs;
  } catch {
    return null;
  }
}

/** The wait of a query that asks for `ms`, or for no particular wait if that is 0. */
export const boundedWait = (ms: number): number => (ms > 0 ? Math.min(ms, WAIT_MAX_MS) : WAIT_MAX_MS);
