// Distance costs round trips, but nothing waits for the reply to something else. Release 0.5.0 has one call to a server
// in flight at a time, which shows in the watch and the read on every runtime, and in the writes on Bun
// and Deno.
// Runner: alone
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { HUNG_MS, pace } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { skipWithoutLinks } from "./links.ts";
import { ask, get, put, times, withoutElection } from "./requests.ts";
import { inScene, nameOf, SETUPS } from "./scene.ts";

const ROUND_TRIP_MS = 100;
const WRITERS = 32;
const VALUE_BYTES = 36_000;
/** The first writes only open TCP's windows. */
const WARM_UP_WRITES = 200;
const TIMED_WRITES = 400;
/** Consul reaches 134, and a transfer may take 1.25 times as long. */
const WRITES_A_SECOND_MIN = 107;
const WATCH_ROUND_TRIPS_MAX = 3;
const READ_ROUND_TRIPS_MAX = 2.2;
const SAMPLES = 15;

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

async function roundTripsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / ROUND_TRIP_MS;
}

async function writesASecond(leader: ServerProcess): Promise<number> {
  const value = randomBytes(VALUE_BYTES);
  const doneMs: number[] = [];
  const write = async (writer: number): Promise<void> => {
    while (doneMs.length <= WARM_UP_WRITES + TIMED_WRITES) {
      await put(leader, `bulk/${writer}`, value);
      doneMs.push(performance.now());
    }
  };
  await Promise.all(times(WRITERS, write));
  return (1000 * TIMED_WRITES) / (doneMs[WARM_UP_WRITES + TIMED_WRITES]! - doneMs[WARM_UP_WRITES]!);
}

/** From the start of a write at a client agent until a blocking query at a follower returns it. */
async function watchRoundTrips(client: ServerProcess, follower: ServerProcess): Promise<number> {
  const samples: number[] = [];
  await put(client, "watched", "first");
  for (const value of times(SAMPLES, String)) {
    const index = (await ask(follower, "GET", "kv/watched")).headers.get("x-consul-index");
    const watch = ask(follower, "GET", `kv/watched?raw&index=${index}`).then((reply) => reply.text());
    // This read takes the same way, so the query is waiting by its end.
    await get(follower, "kv/watched");
    const write = put(client, "watched", value);
    const [sample] = await Promise.all([roundTripsOf(async () => assert.equal(await watch, value)), write]);
    samples.push(sample);
  }
  return median(samples);
}

/** The reads overlap, as those of several users do. */
async function readRoundTrips(follower: ServerProcess): Promise<number> {
  const read = async (at: number): Promise<number> => {
    await pace(at * 0.7 * ROUND_TRIP_MS);
    return roundTripsOf(() => get(follower, "kv/ready?consistent"));
  };
  return median(await Promise.all(times(2 * SAMPLES, read)));
}

const skip = skipWithoutLinks();
for (const setup of SETUPS)
  test(`agents 100 ms apart waste no round trips (${nameOf(setup)})`, { skip, timeout: HUNG_MS }, (t) =>
    inScene(setup, async (scene) => {
      const servers = await scene.threeServers();
      const { all, leader, followers } = servers;
      const client = await scene.clientAgent(servers);
      await scene.links.among([...all, client], { roundTripMs: ROUND_TRIP_MS });
      await withoutElection(all, async () => {
        const watch = await watchRoundTrips(client, followers[0]);
        const read = await readRoundTrips(followers[0]);
        const rate = await writesASecond(leader);
        const figures =
          `a watch takes ${watch.toFixed(2)} round trips, a consistent read ${read.toFixed(2)}, ` +
          `and ${rate.toFixed(0)} writes succeed a second`;
        t.diagnostic(figures);
        assert.ok(watch <= WATCH_ROUND_TRIPS_MAX, `the watch is too slow: ${figures}`);
        assert.ok(read <= READ_ROUND_TRIPS_MAX, `the read is too slow: ${figures}`);
        assert.ok(rate >= WRITES_A_SECOND_MIN, `the writes are too slow: ${figures}`);
      });
    }),
  );
