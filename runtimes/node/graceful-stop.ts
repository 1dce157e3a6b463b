// Answers the requests that an agent has begun, before its connections close. See "Stopping" in DESIGN.md.
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { Agent } from "../../src/agent/agent.ts";
import type { WaitingQueries } from "../waiting-queries.ts";
import type { HttpListener } from "./http.ts";

const DRAIN_MS_MAX = 5000;
/** A blocking query that takes longer to get its current answer has no server or no leader. */
const QUERY_MS_MAX = 2000;
/** Polling costs requests nothing while the agent runs. */
const POLL_MS = 5;

/** An agent that is about to stop. */
export interface Stopping {
  readonly agent: Agent;
  readonly listeners: readonly HttpListener[];
  readonly queries: WaitingQueries;
  /** True while the host program waits for a request of its own. */
  isBusy(): boolean;
  /** True once there must be no more waiting. */
  isHurried(): boolean;
}

/** Closes the HTTP ports. Resolves when their requests are answered, or the time is up. */
export async function drainRequests({ agent, listeners, queries, isBusy, isHurried }: Stopping): Promise<void> {
  const startMs = performance.now();
  await Promise.all(listeners.map((listener) => listener.drain?.()));
  // Blocking queries that wait in this server's own store are answered directly. The others are asked again without a
  // wait.
  if (listeners.length > 0) await agent.answerWaiting();
  if (!isHurried()) queries.answer();
  const askedMs = performance.now();
  while (!isHurried() && (isBusy() || listeners.some((listener) => listener.isDrained?.() === false))) {
    const nowMs = performance.now();
    if (nowMs - startMs >= DRAIN_MS_MAX)
      return agent.log.warn(`closing connections whose requests have not ended within ${DRAIN_MS_MAX / 1000} s`);
    if (nowMs - askedMs >= QUERY_MS_MAX) queries.refuse();
    await sleep(POLL_MS);
    // After a stall, read what has arrived before a connection counts as idle.
    await nextTurn();
  }
}
