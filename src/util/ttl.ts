// The TTL of a key, as the HTTP API, the command line and the web UI take it.
import { durationMs } from "./duration.ts";

const TTL_MS_MIN = 1000;
/** Ten years, with their leap days. */
const TTL_MS_MAX = 3653 * 86_400_000;

/** Completes a message about a bad TTL. */
export const TTL_HINT = "give a duration from 1s to ten years, such as 30s, 15m or 168h, or a number of seconds";

/** True for whole milliseconds that a key may live. */
export const isTtlMs = (ms: unknown): ms is number =>
  Number.isInteger(ms) && (ms as number) >= TTL_MS_MIN && (ms as number) <= TTL_MS_MAX;

/** Parses a duration or a number of seconds into milliseconds. Returns null if that is no valid TTL. */
export function parseTtl(text: string): number | null {
  try {
    const ms = Math.floor(durationMs(/^[\d.]+$/.test(text) ? `${text}s` : text));
    return isTtlMs(ms) ? ms : null;
  } catch {
    return null;
  }
}
