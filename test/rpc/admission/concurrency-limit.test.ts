import assert from "node:assert/strict";
import { test } from "node:test";
import { ConcurrencyLimit, type Started } from "../../../src/rpc/admission/concurrency-limit.ts";

for (const [latencyMs, expected] of [
  [1000, 512],
  [4000, 256],
] as const)
  test(`after a full round of answers that take ${latencyMs} ms, ${expected} requests are in flight`, () => {
    const limit = new ConcurrencyLimit();
    const inFlight: Started[] = [];
    const fill = (nowMs: number) => {
      while (limit.hasRoom(nowMs)) inFlight.push(limit.start(nowMs, 1));
    };
    fill(0);
    for (const request of inFlight.splice(0)) {
      limit.end(latencyMs, request, true);
      fill(latencyMs);
    }
    assert.equal(inFlight.length, expected);
  });
