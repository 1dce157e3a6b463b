// Under any sequence of faults, a write happens at most once, and its caller is told the truth.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError } from "../../../src/client/index.ts";
import { FakeCluster, type Fate, FATES } from "./fake-cluster.ts";

async function trial(seed: number, seen: Set<string>) {
  const cluster = new FakeCluster();
  const { clock } = cluster;
  for (let skip = 0; skip < seed * 1_000; skip++) clock.random();
  const pick = <T>(list: T[]) => list[Math.floor(clock.random() * list.length)]!;
  // A few kinds of fault in each trial give long runs of the same ones.
  const fates = Array.from({ length: 4 }, () => pick<Fate>([FATES.well, FATES.old, ...Object.values(FATES)]));
  const fate: Fate = (serve) => {
    cluster.isFull = clock.random() < 0.1;
    if (clock.random() < 0.05) cluster.skewMs = pick([0, 3_600_000, -3_600_000]);
    return pick(fates)(serve, cluster);
  };
  cluster.fates = { a: fate, b: fate, c: fate };
  let tokens = 0;
  const client = cluster.client({
    addresses: ["a", "b", "c"].slice(pick([0, 1, 2])),
    token: pick([undefined, () => `token-${tokens++ >> 1}`]),
  });
  const calls: { key: string; outcome: string; sentBefore: number }[] = [];
  const caller = async (name: string) => {
    for (const key of [1, 2, 3].map((count) => name + count)) {
      const outcome = await client.kv.put(key, "v").then(
        () => "done",
        (error: unknown) => {
          assert.ok(error instanceof ClientError);
          return error.mayHaveHappened ? "unknown" : "not done";
        },
      );
      calls.push({ key, outcome, sentBefore: cluster.requests.length });
    }
  };
  await cluster.run(Promise.all(["x", "y", "z"].map(caller)));
  await cluster.run(clock.sleep(6_001));
  assert.equal(clock.sleeps.size, 0, `seed ${seed}: a timer is left`);
  for (const { key, outcome, sentBefore } of calls) {
    const result = `${outcome} ${cluster.writes.filter((path) => path === `kv/${key}`).length}`;
    assert.ok(ALLOWED.includes(result), `seed ${seed}, ${key}: ${result}`);
    seen.add(result);
    const late = cluster.requests.slice(sentBefore).filter(({ url }) => url.pathname.endsWith(key));
    assert.equal(late.length, 0, `seed ${seed}: ${key} was sent after its end`);
  }
}

const ALLOWED = ["done 1", "not done 0", "unknown 0", "unknown 1"];

test("a success wrote once, a failure never, and an unknown outcome at most once", { timeout: 120_000 }, async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 200; seed++) await trial(seed, seen);
  assert.deepEqual([...seen].sort(), ALLOWED);
});
