// Chooses the lane for each request of a client.
import { isStream } from "../call-fetch.ts";
import { type Clock, timerSleep } from "../clock.ts";
import { identityOf, processWide, type Sharer } from "../process-wide.ts";
import { takesLong } from "../silence.ts";
import { ClientError, type Queue } from "../transport.ts";
import { budgetOf, type ConnectionBudget, type InLane } from "./budget.ts";
import { QueuedRequest } from "./queued-request.ts";

/** A program's own renewals and heartbeats pass its other calls, but a flood of them must not delay the client's. */
const RENEWS = /^(session\/renew|agent\/check\/(pass|warn|fail|update))\//;

/** Returns the queue of a client with these options. It throws ClientError if `concurrency` is invalid. */
export function queueOf(client: Sharer & { clock?: Partial<Clock>; datacenter?: string; concurrency?: number }): Queue {
  const fetchKind = fetchKindOf(client);
  const size = client.concurrency ?? undefined;
  let budget: ConnectionBudget | undefined;
  return (base, { method, path, options = {}, body }, silenceMs, sleep = timerSleep) => {
    const { lane = RENEWS.test(path) ? "upkeep" : "calls" } = options as InLane;
    if (size !== undefined && !(size >= 1)) throw new ClientError(0, "", "concurrency must be at least 1");
    if (size === Infinity || lane === "reserved") return;
    const isRepeatable = !isStream(body);
    // A silent datacenter or a slow upload must not hold up other calls.
    const isSlow = !isRepeatable || takesLong(method, path);
    const apart = `${fetchKind} ${isSlow} ${options.datacenter ?? client.datacenter ?? ""}`;
    budget ??= budgetOf(base, client);
    return new QueuedRequest({ budget, lane, apart, size, silenceMs, sleep, isRepeatable });
  };
}

/**
 * A program's `fetch` may wait for another client's call, so it needs lanes of its own. They are found by its source,
 * because a handler or a hot reload makes a new function each time.
 */
function fetchKindOf(client: Sharer): number {
  const { fetch } = client;
  return fetch
    ? identityOf(processWide(client, typeof fetch === "function" ? Function.toString.call(fetch) : "", Object))
    : 0;
}
