// Gossip pool metrics, under the names that memberlist and Serf use.
// https://developer.hashicorp.com/consul/docs/monitor/telemetry/agent
import type { Gossip } from "../../gossip/gossip.ts";
import type { MemberEventKind, Request } from "../../gossip/types.ts";
import type { Counter, Labels, Meter, Sample } from "../../util/metric-instruments.ts";
import type { UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";

/** A member flaps if it returns within this time after it failed. */
const FLAP_MS = 60_000;

type PoolStatus = Pick<Gossip, "accepted" | "healthScore" | "queueDepths" | "states">;

/** The instruments that a pool updates. */
export interface PoolInstruments {
  /** Outgoing calls, and bytes sent in calls and replies. */
  readonly connect: Counter;
  readonly sent: Counter;
  /** Incoming calls. */
  readonly accept: Counter;
  readonly events: Counter;
  /** Round-trip times of answered calls. */
  readonly calls: Partial<Record<Request["type"], Sample>>;
  /** Counts a member event, which may be this agent's own. */
  member(event: MemberEventKind, name: string): void;
}

/** Registers the metrics of the `lan` or `wan` pool. */
export function poolInstruments(meter: Meter, pool: string, status: PoolStatus, now: () => number): PoolInstruments {
  const labels: Labels = [["network", pool]];
  watchStatus(meter, labels, status);
  const exchanges = meter.sample("memberlist.pushPullNode", "Time it takes to exchange state with one member", labels);
  return {
    connect: meter.counter("memberlist.tcp.connect", "Counts the calls to other members", labels),
    sent: meter.counter("memberlist.tcp.sent", "Measures the bytes sent to other members", labels),
    accept: meter.counter("memberlist.tcp.accept", "Counts the calls from other members", labels),
    events: meter.counter("serf.events", "Counts the events that this member received", labels),
    calls: {
      rumours: meter.sample("memberlist.gossip", "Time it takes to send updates to one member", labels),
      ping: meter.sample("memberlist.probeNode", "Round-trip time of an answered probe", labels),
      "push-pull": exchanges,
      digest: exchanges,
    },
    member: memberCounter(meter, labels, now),
  };
}

function memberCounter(meter: Meter, labels: Labels, now: () => number): PoolInstruments["member"] {
  const member = (what: string, help: string): Counter => meter.counter(`serf.member.${what}`, help, labels);
  const counters = {
    join: member("join", "Counts members that joined"),
    leave: member("left", "Counts members that left"),
    failed: member("failed", "Counts members that failed"),
    update: member("update", "Counts members that changed their tags"),
    reap: member("reap", "Counts members that were forgotten"),
  };
  const flaps = member("flap", "Counts failed members that returned within a minute");
  const failedAtMs = new Map<string, number>();
  return (event, name) => {
    counters[event].add(1);
    if (event === "join" && now() - (failedAtMs.get(name) ?? -Infinity) < FLAP_MS) flaps.add(1);
    if (event === "failed") failedAtMs.set(name, now());
    else failedAtMs.delete(name);
  };
}

function watchStatus(meter: Meter, labels: Labels, status: PoolStatus): void {
  meter.gauges((gauge) => {
    gauge("memberlist.health.score", status.healthScore, "How slow this member thinks it is; 0 is healthy", labels);
    for (const [state, count] of Object.entries(status.states))
      gauge("memberlist.node.instances", count, "The number of members by state", [...labels, ["node_state", state]]);
  });
  for (const [queue, name, what] of [
    ["members", "memberlist.queue.broadcasts", "member updates"],
    ["intents", "serf.queue.Intent", "join and leave intents"],
    ["events", "serf.queue.Event", "events"],
  ] as const) {
    const depth = meter.sample(name, `The number of ${what} waiting to be sent`, labels);
    meter.poll(() => depth.add(status.queueDepths[queue]));
  }
  for (const type of ["alive", "suspect", "dead"] as const) {
    const counter = meter.counter(`memberlist.msg.${type}`, `Counts how often a member was marked ${type}`, labels);
    meter.poll(() => {
      while (counter.totalCount < status.accepted[type]) counter.add(1);
    });
  }
}

/** A section of `info`: `serf_lan` or `serf_wan`. */
export function gossipStatistics(gossip: Gossip, isEncrypted: boolean): UserMap {
  const { counts, queueDepths, healthScore, memberTime, eventTime, coordinateResets } = gossip;
  const rows = {
    coordinate_resets: coordinateResets,
    encrypted: isEncrypted,
    event_queue: queueDepths.events,
    event_time: eventTime,
    failed: counts.failed,
    health_score: healthScore,
    intent_queue: queueDepths.intents,
    left: counts.left,
    member_time: memberTime,
    members: counts.alive + counts.leaving + counts.left + counts.failed,
    // Serf queries are not implemented (src/gossip/DESIGN.md).
    query_queue: 0,
    query_time: 1,
  };
  return toUserMap(Object.entries(rows).map(([key, value]) => [key, String(value)] as const));
}
