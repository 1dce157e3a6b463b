// The client's four rules, on random days. `SEED=7` runs one day, and `SEEDS=1000` many.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConnectionBudget } from "../../../src/client/budget/budget.ts";
import { RequestLane } from "../../../src/client/budget/lane.ts";
import { AnswererLine, type Turn } from "../../../src/client/budget/line.ts";
import { QueuedRequest } from "../../../src/client/budget/queued-request.ts";
import { SilenceLimit } from "../../../src/client/silence.ts";
import { randomDay, RULES } from "./random-day.ts";

const { SEED, SEEDS = "16" } = process.env;
const seeds = SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, at) => at + 1);

test("the client keeps its rules on random days", async () => {
  for (const seed of seeds) {
    const day = await randomDay(seed);
    for (const [rule, breaches] of Object.entries(RULES))
      assert.deepEqual([...breaches(day)].slice(0, 3), [], `seed ${seed}: ${rule}: ${JSON.stringify(day.moods)}`);
  }
});

async function assertBroken(rule: keyof typeof RULES): Promise<void> {
  for (let seed = 1; seed <= 30; seed++) if (!RULES[rule](await randomDay(seed)).next().done) return;
  assert.fail("no day showed the fault");
}

test("the days find a refusal that restarts the timers of those who wait", (t) => {
  t.mock.method(RequestLane.prototype, "turnAway", ({ line }: Turn) => {
    line.answeredAt = Math.max(...line.running.values());
  });
  return assertBroken("every call ends in time");
});

test("the days find stale reads that wait behind writes", (t) => {
  t.mock.method(AnswererLine.prototype, "isStalled", () => false);
  return assertBroken("a call that the agent can answer does not wait long");
});

test("the days find an aborted write that stays in the queue", (t) => {
  t.mock.method(QueuedRequest.prototype, "end", () => {});
  t.mock.method(SilenceLimit.prototype, "signal", () => new AbortController().signal);
  return assertBroken("a write is sent once at most, and never after its error");
});

test("the days find renewals and heartbeats that queue with the program's calls", (t) => {
  const { lane } = ConnectionBudget.prototype;
  t.mock.method(ConnectionBudget.prototype, "lane", function (this: ConnectionBudget, name, _apart, size) {
    return lane.call(this, name === "blocking" ? name : "calls", "", size);
  });
  return assertBroken("locks and registrations survive the other calls");
});
