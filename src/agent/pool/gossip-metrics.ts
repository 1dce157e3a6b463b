// Gossip pool metrics, under the names that memberlist and Serf use.
// https://developer.hashicorp.com/consul/docs/monitor/telemetry/agent
import type { MemberEventKind } from "../../gossip/types.ts";
import type { Counter, Labels, Meter } from "../../util/instrument.ts";

/** The counters that a pool updates. */
export interface PoolInstruments {
  /** Outgoing calls, and bytes sent in calls and replies. */
  readonly connect: Counter;
  readonly sent: Counter;
  /** Incoming calls. */
  readonly accept: Counter;
  /** Member events, including this agent's own. */
  readonly members: Readonly<Record<MemberEventKind, Counter>>;
}

/** Registers the counters for the `lan` or `wan` pool. */
export function poolInstruments(meter: Meter, pool: string): PoolInstruments {
  const labels: Labels = [["network", pool]];
  const member = (what: string, help: string): Counter => meter.counter(`serf.member.${what}`, help, labels);
  return {
    connect: meter.counter("memberlist.tcp.connect", "Counts the calls to other members", labels),
    sent: meter.counter("memberlist.tcp.sent", "Measures the bytes sent to other members", labels),
    accept: meter.counter("memberlist.tcp.accept", "Counts the calls from other members", labels),
    members: {
      join: member("join", "Counts members that joined"),
      leave: member("left", "Counts members that left"),
      failed: member("failed", "Counts members that failed"),
      update: member("update", "Counts members that changed their tags"),
      reap: member("reap", "Counts members that were forgotten"),
    },
  };
}
