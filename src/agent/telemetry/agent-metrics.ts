// Metrics that every agent has.
import type { Counter, Meter, Sample } from "../../util/instrument.ts";

const SERVERS_MAX = 64;

/** What an agent records about its event loop and its requests. */
export interface AgentInstruments {
  /** Event loop delay, measured by how late the agent's timer fires. */
  readonly loopDelay: Sample;
  readonly requests: Counter;
  /** A call to the server at this address has failed. */
  callFailed(server: string): void;
}

/** Registers the instruments with `meter`. */
export function agentInstruments(meter: Meter): AgentInstruments {
  const failed = meter.family("client.rpc.failed", "Counts a client agent's calls that ended in an error", ["server"]);
  return {
    loopDelay: meter.sample("runtime.event_loop_delay", "Event loop delay, measured by how late timers fire"),
    requests: meter.counter("client.rpc", "Counts requests to the servers that started at this agent"),
    callFailed: (server) => failed.incrementer([server], SERVERS_MAX)(),
  };
}
