// The parameters of a read: `index`, `wait` and the consistency mode.
// https://developer.hashicorp.com/consul/api-docs/features/blocking
import type { Agent } from "../agent/agent.ts";
import type { QueryOptions, WaitKind } from "../rpc/answer.ts";
import { READ_NOW } from "../rpc/request.ts";
import { OperationalError } from "../types/error.ts";
import { nsPerMs, parseDuration } from "../util/duration.ts";
import type { HttpRequest } from "./request.ts";
import type { QueryString } from "./query-string.ts";
import { parseWait } from "./wait-limit.ts";

interface Asked {
  readonly agent: Pick<Agent, "config" | "defaultQuery">;
  readonly request: HttpRequest;
  readonly query: QueryString;
}

/** The read options of a request. @throws OperationalError with Consul's texts. */
export function readOptionsOf({ agent, request, query }: Asked): QueryOptions {
  const { config } = agent;
  const isDiscovery = config.discoveryMaxStaleMs > 0 && /^\/v1\/(?:catalog|health)/.test(request.target);
  if (query.text === "" && !isDiscovery) return agent.defaultQuery;
  const { consistency, ...bound } = consistencyOf(query, isDiscovery ? config.discoveryMaxStaleMs : 0);
  const index = parseIndex(query.get("index"));
  const waitMs = parseWait(query.get("wait"), config);
  return index === 0
    ? { consistency, index, waitMs, ...bound }
    : { consistency, index, waitMs, ...bound, onGone: (gone) => request.onGone(gone) };
}

/**
 * A runtime sends `?held` to go on with a blocking query that the agent has slept through. This header of the reply has
 * the index that would end such a wait.
 */
export const WAIT_INDEX_HEADER = "X-Proconsul-Wait-Index";

/**
 * The sort of blocking query, which decides what wakes it. An ordinary one is `arriving`. Our own client sends
 * `?quiet`, to wait until a record that it read changes. A runtime sends `?held` to go on with a wait that it has slept
 * through.
 */
export function waitKindOf(query: QueryString): WaitKind {
  if (query.text === "") return "arriving";
  return query.has("quiet") ? "quiet" : query.has("held") ? "held" : "arriving";
}

/** The options of a blocking read of the agent's own data, which has no ordered index and no consistency modes. */
export function localWaitOf({ agent, request, query }: Asked): QueryOptions {
  return { ...READ_NOW, waitMs: parseWait(query.get("wait"), agent.config), onGone: (gone) => request.onGone(gone) };
}

/** @param discovery `discovery_max_stale` in milliseconds where it applies, or else 0. */
function consistencyOf(query: QueryString, discovery: number): Pick<QueryOptions, "consistency" | "maxStaleMs"> {
  const stale = query.has("stale");
  const consistent = query.has("consistent");
  if (stale && consistent)
    throw new OperationalError("invalid-request", "Cannot specify ?stale with ?consistent, conflicting semantics.");
  if (consistent && query.has("cached"))
    throw new OperationalError("invalid-request", "Cannot specify ?cached with ?consistent, conflicting semantics.");
  const maxStaleMs = maxStale(query.get("max_stale"));
  if (consistent) return { consistency: "consistent" };
  if (maxStaleMs > 0) return { consistency: "stale", maxStaleMs };
  if (stale) return { consistency: "stale" };
  if (query.has("leader")) return { consistency: "default" };
  return discovery > 0 ? { consistency: "stale", maxStaleMs: discovery } : { consistency: "default" };
}

/** Parses `max_stale` into milliseconds, or 0 if absent. @throws OperationalError with Consul's message. */
function maxStale(value: string | null): number {
  if (value === null || value === "") return 0;
  try {
    return parseDuration(value) / nsPerMs;
  } catch {
    throw new OperationalError("invalid-request", `Invalid max_stale value ${JSON.stringify(value)}`);
  }
}

/** Parses `index`. Values above 2^53 are clamped, since no real index gets that high. */
export function parseIndex(value: string | null): number {
  if (value === null || value === "") return 0;
  if (!/^\d{1,20}$/.test(value)) throw new OperationalError("invalid-request", "Invalid index");
  return Math.min(Number(value), Number.MAX_SAFE_INTEGER);
}
