// The default and the longest `wait` of a blocking query.
import type { AgentConfig } from "../config/config-types.ts";
import { OperationalError } from "../types/error.ts";
import { nsPerMs, parseDuration } from "../util/duration.ts";

/** Parses `wait` into milliseconds. It defaults to `default_query_time` and is capped at `max_query_time`. */
export function parseWait(wait: string | null, { defaultQueryTimeMs, maxQueryTimeMs }: AgentConfig): number {
  if (wait === null || wait === "") return defaultQueryTimeMs;
  let ms: number;
  try {
    ms = parseDuration(wait) / nsPerMs;
  } catch {
    throw new OperationalError("invalid-request", "Invalid wait time");
  }
  return ms <= 0 ? defaultQueryTimeMs : Math.min(ms, maxQueryTimeMs);
}
