// How often an agent asks a cloud for the servers' addresses.
import assert from "node:assert/strict";
import { test } from "node:test";
import { CloudAddresses } from "../../../src/agent/pool/cloud-addresses.ts";

const ENTRY = "provider=hcloud api_token=t";

/** The intervals in which an agent that tries to join in each of them asks the cloud. */
async function lookups(intervals: number, list: (now: number) => string[]): Promise<number[]> {
  let now = 0;
  const asked: number[] = [];
  const platform = { now: () => now, discover: async () => (asked.push(now), list(now)) };
  const cloud = new CloudAddresses({ addresses: [ENTRY], intervalMs: 1 }, platform, { info() {}, warn() {} });
  for (; now < intervals; now++) await cloud.refresh([ENTRY]);
  return asked;
}

test("cloud auto-join backs off while the address list stays the same, and resets after a change", async () => {
  assert.deepEqual(await lookups(53, (now) => [now < 40 ? "a" : "b"]), [0, 1, 2, 3, 4, 6, 10, 18, 34, 50, 51, 52]);
});

test("cloud auto-join backs off while the cloud API refuses its requests", async () => {
  assert.deepEqual(await lookups(20, () => assert.fail("429")), [0, 1, 2, 3, 5, 9, 17]);
});

test("cloud auto-join does not back off while no server has been started", async () => {
  assert.equal((await lookups(20, () => [])).length, 20);
});
