// Timing metrics that every agent has.
import type { Meter, Sample } from "../../util/instrument.ts";

/** The samples that an agent records. */
export interface AgentInstruments {
  /** Event loop delay, measured by how late the agent's timer fires. */
  readonly loopDelay: Sample;
  /** Time the leader spends reconciling members with the catalog. */
  readonly reconcile: Sample;
}

/** Registers the samples with `meter`. */
export function agentInstruments(meter: Meter): AgentInstruments {
  return {
    loopDelay: meter.sample("runtime.event_loop_delay", "Event loop delay, measured by how late timers fire"),
    reconcile: meter.sample("leader.reconcile", "Time spent updating the catalog from the members"),
  };
}
