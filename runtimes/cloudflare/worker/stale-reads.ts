// Which reads a replica may answer (replica.ts): those that ask for no more than a stale answer, of state that tells by its index when it
// has changed.
import { parseDuration } from "../../../src/util/duration.ts";
import { WAIT_MAX_MS } from "../settings.ts";

const READS = /^\/v1\/(?:kv|catalog|health|session|coordinate|config)\//;
/** Meant for the agent, or saying that not any answer will do. */
const OTHERS: readonly string[] = ["consistent", "cached", "datacenter"];
/** What is longer is asked of the datacenter itself. */
const TARGET_CHARS_MAX = 2000;
const NANOSECONDS_PER_MS = 1e6;

/** A stale read, apart from when and how old its answer may be. */
export interface StaleQuestion {
  /** Path and query: the same text for the same question. */
  readonly target: string;
  /** What the asker has seen; 0 when he does not wait for news. */
  readonly index: number;
  readonly waitMs: number;
  /** Infinity when any age will do. */
  readonly maxStaleMs: number;
}

/** What is asked; null when it is no stale read of this datacenter, or has a fault that the datacenter is to tell. */
export function staleQuestionOf({ pathname, search }: URL, datacenter: string): StaleQuestion | null {
  if (!search.includes("stale") || search.length > TARGET_CHARS_MAX || !READS.test(pathname)) return null;
  const query = new URLSearchParams(search);
  const maxStaleMs = durationMs(query.get("max_stale"));
  const waitMs = durationMs(query.get("wait"));
  const index = query.get("index") || "0";
  if (!query.has("stale") && !((maxStaleMs ?? 0) > 0)) return null;
  if (OTHERS.some((name) => query.has(name)) || (query.get("dc") || datacenter) !== datacenter) return null;
  if (maxStaleMs === null || waitMs === null || !/^\d{1,20}$/.test(index)) return null;
  for (const name of ["max_stale", "wait", "index", "dc"]) query.delete(name);
  query.set("stale", "");
  query.sort();
  return {
    target: `${pathname}?${query}`,
    index: Math.min(Number(index), Number.MAX_SAFE_INTEGER),
    waitMs: waitMs > 0 ? Math.min(waitMs, WAIT_MAX_MS) : WAIT_MAX_MS,
    maxStaleMs: maxStaleMs > 0 ? maxStaleMs : Number.POSITIVE_INFINITY,
  };
}

/** A parameter's milliseconds: 0 when it is not set, null when it is no duration. */
export function durationMs(written: string | null): number | null {
  try {
    return written === null || written === "" ? 0 : parseDuration(written) / NANOSECONDS_PER_MS;
  } catch {
    return null;
  }
}
