// Decides which reads may share an answer (shared-reads.ts), or get one from a replica (replica.ts): those that allow a
// stale answer and whose index reveals every change.
import { boundedWait, durationMs } from "../wait-limit.ts";

const READS = /^\/v1\/(?:kv|catalog|health|session|coordinate|config)\//;
/** Parameters that the agent must handle, or that rule out a stale answer. */
const OTHERS: readonly string[] = ["at", "consistent", "cached", "datacenter"];
/** Longer queries go straight to the datacenter. */
const TARGET_CHARS_MAX = 2000;

/** Whether this is a batch of stale reads of this datacenter. Each read still has its own options. */
export const isStaleBatch = ({ pathname, searchParams }: URL, datacenter: string): boolean =>
  pathname === "/v1/batch" && searchParams.has("stale") && (searchParams.get("dc") || datacenter) === datacenter;

/** A stale read, with its blocking and staleness options separated from the target. */
export interface StaleQuestion {
  /** The normalized path and query string, identical for equivalent reads. */
  readonly target: string;
  /** The last index that the client saw; 0 if the read does not block. */
  readonly index: number;
  readonly waitMs: number;
  /** Infinity when any age will do. */
  readonly maxStaleMs: number;
}

/** Parses a stale read of this datacenter. Returns null for other or invalid requests, which the datacenter handles. */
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
  // `?quiet` changes when a query wakes only on this path. Elsewhere it is dropped, so that reads with and without it
  // share an answer.
  if (pathname !== "/v1/catalog/services") query.delete("quiet");
  query.set("stale", "");
  query.sort();
  return {
    target: `${pathname}?${query}`,
    index: Math.min(Number(index), Number.MAX_SAFE_INTEGER),
    waitMs: boundedWait(waitMs),
    maxStaleMs: maxStaleMs > 0 ? maxStaleMs : Number.POSITIVE_INFINITY,
  };
}
