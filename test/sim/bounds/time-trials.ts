// Distance costs round trips, but nothing waits for the reply to something else. Agents measure their links truly.
import assert from "node:assert/strict";
import type { SimAgent } from "../sim-agent.ts";
import { type Lab, link, times, type Trial } from "./lab.ts";

const ROUND_TRIP_MS = 100;
const SAMPLES = 15;
const WRITERS = 32;
/** The first writes only open the windows. */
const WARM_UP_WRITES = 200;
const TIMED_WRITES = 400;
/** One round trip for each write would give 320. With one call in flight, it is half of that. */
const WRITES_A_SECOND_MIN = 210;

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

const far = (title: string, finds: Trial["finds"], run: Trial["run"]): Trial => ({
  title: `between agents ${ROUND_TRIP_MS} ms apart, ${title}`,
  cluster: { servers: 3, clients: 1 },
  finds,
  run(lab) {
    lab.connect(lab.world.nodes, link(0, ROUND_TRIP_MS / 2));
    return lab.withoutElection(() => run(lab));
  },
});

const watch = far(
  "a client agent's write reaches a follower's watch in under three round trips",
  ["change-confirmed-again"],
  async (lab) => {
    const [follower] = lab.followers;
    const samples: number[] = [];
    for (let value = 0; value < SAMPLES; value += 1) {
      const [{ ModifyIndex }] = await lab.get<[{ ModifyIndex: number }]>(follower, "kv/small");
      const seen = lab.get(follower, `kv/small?raw&index=${ModifyIndex}`);
      // This read takes the same way, so the query is waiting by its end.
      await lab.get(follower, "kv/small");
      const write = lab.ask(lab.outsider, "PUT", "kv/small", String(value));
      samples.push(await lab.timeOf(async () => assert.equal(await seen, value)));
      await write;
    }
    lab.bound("round trips", median(samples) / ROUND_TRIP_MS, 1, 2.75);
  },
);

const reads = far("overlapping consistent reads take two round trips", ["one-read-index-in-flight"], async (lab) => {
  const read = async (at: number): Promise<number> => {
    await lab.world.sleep(at * 0.7 * ROUND_TRIP_MS);
    return lab.timeOf(() => lab.get(lab.followers[0], "kv/small?consistent"));
  };
  lab.bound("round trips", median(await Promise.all(times(2 * SAMPLES, read))) / ROUND_TRIP_MS, 1, 2.2);
});

const writes = far("large writes do not wait for each other", ["one-raft-call-in-flight"], async (lab) => {
  const value = lab.noise(36_000);
  const doneMs: number[] = [];
  const write = async (writer: number): Promise<void> => {
    while (doneMs.length <= WARM_UP_WRITES + TIMED_WRITES) {
      await lab.ask(lab.leader, "PUT", `kv/bulk/${writer}`, value);
      doneMs.push(lab.world.now);
    }
  };
  await Promise.all(times(WRITERS, write));
  const tookMs = doneMs[WARM_UP_WRITES + TIMED_WRITES]! - doneMs[WARM_UP_WRITES]!;
  lab.bound("writes a second", (1000 * TIMED_WRITES) / tookMs, WRITES_A_SECOND_MIN, Infinity);
});

/** Waits for the gauge of the link to a server or a datacenter, and compares it with the truth. */
async function checkGauge(lab: Lab, agent: SimAgent, name: string, peer: string, real: number): Promise<void> {
  type Metrics = { Gauges: { Name: string; Value: number; Labels: object }[] };
  await lab.until(async () => {
    const { Gauges } = await lab.get<Metrics>(agent, "agent/metrics");
    const gauge = Gauges.find(({ Name, Labels }) => Name.endsWith(name) && Object.values(Labels).includes(peer));
    if (gauge !== undefined) lab.bound(`${name} over the real figure`, gauge.Value / real, 0.5, 1.5);
    return gauge !== undefined;
  });
}

const gaugesOfFollower: Trial = {
  title: "a leader measures the rate and the round trip of a full link",
  cluster: { servers: 3 },
  finds: ["rate-in-bits", "round-trip-doubled"],
  async run(lab) {
    const [thin] = lab.followers;
    lab.connect([thin], link(2000, 50));
    await lab.world.sleep(30_000);
    await lab.fill(2_000_000);
    await lab.untilCaughtUp();
    await checkGauge(lab, lab.leader, "link.send_rate", thin.name, 250_000);
    await checkGauge(lab, lab.leader, "link.round_trip_ms", thin.name, 50);
  },
};

const gaugeOfDatacenter: Trial = {
  title: "a server measures the rate from another datacenter",
  cluster: { datacenters: 2 },
  finds: ["rate-in-bits"],
  async run(lab) {
    await lab.fill(1_000_000);
    lab.connect([lab.outsider], link(1000, 150));
    await lab.ask(lab.outsider, "GET", "kv/fill/?recurse&dc=dc1");
    await checkGauge(lab, lab.outsider, "link.receive_rate", "dc1", 125_000);
  },
};

export const TIME_TRIALS: readonly Trial[] = [watch, reads, writes, gaugesOfFollower, gaugeOfDatacenter];
