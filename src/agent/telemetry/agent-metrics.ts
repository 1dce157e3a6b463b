// Metrics that every agent has.
import type { Timers } from "../../host/timers.ts";
import { turnsOf } from "../../host/long-work-turns.ts";
import type { Counter, Meter, Sample } from "../../util/metric-instruments.ts";
import { RecentDurations } from "../../util/recent-durations.ts";
import type { Logger } from "./logger.ts";

/** The most series for the label `server`. `LISTENERS_MAX` is the same for `listener`. */
const SERVERS_MAX = 64;
const LISTENERS_MAX = 16;
const SLOW_LOG_INTERVAL_MS = 10_000;
/** A timer that is this late shows a stall. */
export const STALL_MS = 50;
/** How long stalls are remembered. */
export const STALLS_PERIOD_MS = 30_000;

/** What an agent records about its event loop and its requests. */
export interface AgentInstruments {
  /** Event loop delay, measured by how late the agent's timer fires. */
  readonly loopDelay: Sample;
  readonly stalls: RecentDurations;
  readonly requests: Counter;
  /** A call to the server at this address has failed. */
  callFailed(server: string): void;
  /** A limit has refused a connection to this listener. */
  connectionRefused(listener: string): void;
  /** An idle connection was closed to admit a new one to this listener. */
  connectionEvicted(listener: string): void;
  readonly limitExceeded: (kind: "read" | "write", isEnforced: boolean) => void;
}

/** Registers the instruments with `meter`. */
export function agentInstruments(meter: Meter, isServer: boolean): AgentInstruments {
  const failed = meter.family("client.rpc.failed", "Counts a client agent's calls that ended in an error", ["server"]);
  const refused = meter.family("connections.refused", "Counts refusals by a limit on connections or open files", [
    "listener",
  ]);
  const evicted = meter.family("connections.evicted", "Counts new connections that took the place of an idle one", [
    "listener",
  ]);
  return {
    loopDelay: meter.sample("runtime.event_loop_delay", "Event loop delay, measured by how late timers fire"),
    stalls: new RecentDurations(STALLS_PERIOD_MS),
    requests: meter.counter("client.rpc", "Counts requests to the servers that started at this agent"),
    callFailed: (server) => failed.incrementer([server], SERVERS_MAX)(),
    connectionRefused: (listener) => refused.incrementer([listener], LISTENERS_MAX)(),
    connectionEvicted: (listener) => evicted.incrementer([listener], LISTENERS_MAX)(),
    limitExceeded: limitCounter(meter, isServer),
  };
}

/** Counts every request that holds the thread for too long, and logs some of them. */
export function reportSlowTurns(timers: Timers, meter: Meter, log: Logger): void {
  const slow = meter.counter(
    "runtime.slow_turns",
    "Counts the times that one request blocked the event loop for over 100 ms",
  );
  let loggedAtMs = Number.NEGATIVE_INFINITY;
  turnsOf(timers).onSlow = (route, tookMs) => {
    slow.add(1);
    if (timers.now - loggedAtMs < SLOW_LOG_INTERVAL_MS) return;
    loggedAtMs = timers.now;
    log.info("a request held up all others", { route, ms: Math.round(tookMs) });
  };
}

function limitCounter(meter: Meter, isServer: boolean): AgentInstruments["limitExceeded"] {
  const atClient = meter.counter("client.rpc.exceeded", "Counts requests over a client agent's rate limit");
  const atServer = (kind: string, mode: string): Counter =>
    meter.counter("rpc.rate_limit.exceeded", "Counts requests over a server's rate limit", [
      ["limit_type", `global/${kind}`],
      ["mode", mode],
    ]);
  const enforcing = { read: atServer("read", "enforcing"), write: atServer("write", "enforcing") };
  const permissive = { read: atServer("read", "permissive"), write: atServer("write", "permissive") };
  return (kind, isEnforced) => (isServer ? (isEnforced ? enforcing : permissive)[kind] : atClient).add(1);
}
