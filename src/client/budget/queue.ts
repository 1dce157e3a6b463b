// A process shares a limited number of connections to its agent (budget.ts). They are split into lanes, one for each
// kind of work, each with its own queue. This file chooses the lane for each request, and works out who must answer it,
// so that requests which hang without a leader do not hold up the others.
import { isStream } from "../call-fetch.ts";
import type { Clock } from "../clock.ts";
import { identityOf, processWide, type Sharer } from "../process-wide.ts";
import { takesLong } from "../silence.ts";
import { ClientError, type ClientRequest, type Queue } from "../transport.ts";
import { budgetOf, type ConnectionBudget, type InLane } from "./budget.ts";
import type { Answerer } from "./line.ts";
import { QueuedRequest } from "./queued-request.ts";

/**
 * Renewals and heartbeats that the program sends itself. They go in the "background" lane, so they pass its other
 * calls, and a flood of them cannot delay the renewals that the client sends for locks and registrations.
 */
const RENEWS = /^(session\/renew|agent\/check\/(pass|warn|fail|update))\//;
const FOR_AGENT = /^(agent\/|event\/list$)/;
const FOR_ANY_SERVER = /^(status\/|(catalog|coordinate)\/datacenters$)/;
const WRITING_VERB = /"Verb"\s*:\s*"(?!get|check-)/i;
/** The routes whose requests may go on to the primary datacenter. */
const FOR_PRIMARY = /^(acl|config|connect\/intentions)\b/;

/** Returns the queue of a client with these options. It throws ClientError if `concurrency` is invalid. */
export function queueOf(client: Sharer & { clock?: Partial<Clock>; datacenter?: string; concurrency?: number }): Queue {
  const fetchKind = fetchKindOf(client);
  const size = client.concurrency ?? undefined;
  const { random } = { ...client.clock };
  let budget: ConnectionBudget | undefined;
  return (base, request, silenceMs, sleep) => {
    const { method, path, options = {}, body, outcomes } = request;
    const { lane = RENEWS.test(path) ? "background" : "calls", onlyAt = "" } = options as InLane & { onlyAt?: string };
    if (size !== undefined && !(size >= 1)) throw new ClientError(0, "", "concurrency must be at least 1");
    if (size === Infinity || lane === "reserved") return;
    const isRepeatable = !isStream(body);
    // A silent datacenter or agent, or a slow upload, must not hold up other calls.
    const isSlow = !isRepeatable || takesLong(method, path);
    const apart = `${fetchKind} ${isSlow} ${options.datacenter ?? client.datacenter ?? ""}${onlyAt}`;
    budget ??= budgetOf(base, client);
    // A program that makes one call at a time may rely on the order of its writes, so they all stay in one line.
    const keepsOrder = size === 1 && lane === "calls" && method !== "GET";
    const answerer = keepsOrder ? "leader" : answererOf(request);
    const isForPrimary = FOR_PRIMARY.test(path);
    return new QueuedRequest({
      budget,
      lane,
      apart,
      size,
      answerer,
      keepsOrder,
      isForPrimary,
      silenceMs,
      sleep,
      random,
      isRepeatable,
      outcomes,
    });
  };
}

/** Who must answer this request. */
export function answererOf({
  method,
  path,
  body,
  options: { consistency, maxStale, cached } = {},
}: ClientRequest): Answerer {
  if (FOR_AGENT.test(path)) return "agent";
  if (FOR_ANY_SERVER.test(path)) return "server";
  const onlyReads = method === "GET" || (path === "txn" && typeof body === "string" && !WRITING_VERB.test(body));
  if (!onlyReads) return "leader";
  // A server whose copy is older than `maxStale` asks the leader, as a cache does when it misses.
  if (cached || maxStale) return "cache";
  return consistency === "stale" ? "server" : "leader";
}

/**
 * Returns a number for the client's own `fetch`, or 0 if it has none. Such a function may itself wait for another
 * client's call, which must not queue behind it, so each number gets lanes of its own. Functions are told apart by
 * their source text, because a handler or a hot reload makes a new function each time.
 */
function fetchKindOf(client: Sharer): number {
  const { fetch } = client;
  return fetch
    ? identityOf(processWide(client, typeof fetch === "function" ? Function.toString.call(fetch) : "", Object))
    : 0;
}
