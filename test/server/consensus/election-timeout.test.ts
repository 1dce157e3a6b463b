import assert from "node:assert/strict";
import { test } from "node:test";
import { raftTimings } from "../../../src/server/consensus/election-timeout.ts";
import { built } from "../../config/build.ts";

const CASES: readonly [performance: object, timeoutMs: number, gracePeriodMs: number, leaseMs: number][] = [
  [{}, 500, 4500, 450],
  [{ raft_multiplier: 1 }, 500, 900, 450],
  [{ raft_multiplier: 10 }, 1000, 9000, 900],
  [{ election_timeout: "10s" }, 10_000, 4500, 450],
  [{ raft_multiplier: 10, election_timeout: "500ms" }, 500, 9000, 450],
];

for (const [performance, ...expected] of CASES)
  test(`the election timeout, the patience and the lease for ${JSON.stringify(performance)}`, () => {
    const { raft } = built({ json: { data_dir: "d", server: true, performance } });
    const { electionTimeoutMs, gracePeriodMs, leaseMs } = raftTimings(raft);
    assert.deepEqual([electionTimeoutMs, gracePeriodMs, leaseMs], expected);
  });
