// Transcripts of the replicator machine, with a source that answers, fails, hangs or has more data.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicatedKind, ReplicationPlan, ReplicationProblem } from "../../src/replicator/replicated-kind.ts";
import { Replicator, type ReplicatorInput, type ReplicatorTimings } from "../../src/replicator/replicator.ts";
import { Random } from "../../src/util/random.ts";

const TIMINGS: ReplicatorTimings = { retryMinMs: 100, retryMaxMs: 1000, paceMs: 50 };

/** Replicates the source's numbers, two at a time. */
class Numbers implements ReplicatedKind<number, readonly number[], readonly number[]> {
  readonly here: number[] = [];
  index = 0;
  begin(): void {
    this.index = 0;
  }
  question(): number {
    return this.index;
  }
  plan(answer: readonly number[]): ReplicationPlan<readonly number[]> | ReplicationProblem {
    if (answer.includes(-1)) return { problem: "the source is odd" };
    const missing = answer.filter((number) => !this.here.includes(number));
    this.index = answer.length;
    const batch = missing.length === 0 ? null : missing.slice(0, 2);
    return { batch, next: batch === null ? "wait" : "plan", index: answer.length };
  }
}

class Play {
  readonly kind = new Numbers();
  readonly machine: Replicator<number, readonly number[], readonly number[]>;
  now = 0;
  call = 0;
  readonly lines: string[] = [];

  constructor(timings: ReplicatorTimings = TIMINGS) {
    this.machine = new Replicator(this.kind, timings, new Random(7));
  }

  step(input: ReplicatorInput<readonly number[]>): this {
    for (const effect of this.machine.step(this.now, input)) {
      if (effect.type === "tell") {
        this.lines.push(`${effect.level}: ${effect.message}${effect.reason === "" ? "" : ` (${effect.reason})`}`);
        continue;
      }
      this.call = effect.call;
      this.lines.push(effect.type === "ask" ? `ask from ${effect.question}` : `write ${effect.batch.join(" ")}`);
    }
    return this;
  }
  answer(...numbers: number[]): this {
    return this.step({ type: "answer", call: this.call, answer: numbers });
  }
  written(batch: readonly number[]): this {
    this.kind.here.push(...batch);
    return this.step({ type: "written", call: this.call });
  }
  fail(reason: string): this {
    return this.step({ type: "failed", call: this.call, reason });
  }
  /** Advances to the machine's next deadline. */
  wait(): this {
    const { deadline } = this.machine;
    assert.ok(deadline !== null, "it wants a step at some time");
    this.now = Math.max(this.now, deadline);
    return this.step({ type: "timeout" });
  }
  take(): string[] {
    return this.lines.splice(0);
  }
}

test("the replicator writes fetched changes in bounded batches, then waits for more", () => {
  const play = new Play().step({ type: "start" }).answer(1, 2, 3);
  assert.deepEqual(play.take(), ["ask from 0", "write 1 2"]);
  assert.equal(play.machine.status.isCaughtUp, false);
  play.written([1, 2]);
  assert.deepEqual(play.take(), ["write 3"]);
  play.now = 60;
  play.written([3]);
  assert.deepEqual(play.take(), ["ask from 3"]);
  const { isCaughtUp, index, batches, lastSuccessAt } = play.machine.status;
  assert.deepEqual(
    { isCaughtUp, index, batches, lastSuccessAt },
    { isCaughtUp: true, index: 3, batches: 2, lastSuccessAt: 60 },
  );
});

test("the replicator rate-limits its queries when empty answers return at once", () => {
  const play = new Play().step({ type: "start" }).answer();
  assert.deepEqual(play.take(), ["ask from 0"]);
  assert.equal(play.machine.deadline, 50);
  play.wait();
  assert.deepEqual(play.take(), ["ask from 0"]);
});

test("the replicator reports a failure once, and retries with capped, jittered backoff", () => {
  const play = new Play().step({ type: "start" });
  const delays: number[] = [];
  for (let i = 0; i < 7; i += 1) {
    play.fail("no way");
    delays.push((play.machine.deadline as number) - play.now);
    play.wait();
  }
  const lines = play.take();
  assert.deepEqual(
    lines.filter((line) => !line.startsWith("ask")),
    ["warn: replication failed (no way)"],
  );
  for (const [i, delay] of delays.entries()) {
    const base = Math.min(1000, 100 * 2 ** i);
    assert.ok(delay >= base * 0.75 && delay <= base * 1.25, `delay ${i} is ${delay}, about ${base}`);
  }
  assert.ok(new Set(delays.slice(-3)).size === 3, "equal delays are jittered apart");
  assert.equal(play.machine.status.failures, 7);
  play.answer();
  assert.deepEqual(play.take(), ["info: replication resumed"]);
  assert.equal(play.machine.status.failures, 0);
  assert.equal(play.machine.status.lastError, "no way");
});

test("the replicator retries forever, and keeps reporting a persistent failure", () => {
  const play = new Play().step({ type: "start" });
  for (let i = 0; i < 40; i += 1) play.fail("down").wait();
  assert.equal(play.take().filter((line) => line.startsWith("warn")).length, 3);
  assert.equal(play.machine.status.state, "asking");
});

test("the replicator leaves it to the link to end a query, and drops an answer that follows the failure", () => {
  const play = new Play().step({ type: "start" });
  const late = play.call;
  assert.equal(play.machine.deadline, null);
  play.fail("no answer in time");
  assert.deepEqual(play.take(), ["ask from 0", "warn: replication failed (no answer in time)"]);
  play.step({ type: "answer", call: late, answer: [1] });
  assert.deepEqual(play.take(), []);
  assert.equal(play.machine.status.late, 1);
  play.wait();
  assert.deepEqual(play.take(), ["ask from 0"]);
});

test("the replicator resumes from its stored position after a failed write", () => {
  const play = new Play().step({ type: "start" }).answer(1, 2, 3);
  // The write succeeded, but its acknowledgement was lost.
  play.kind.here.push(1, 2);
  play.fail("outcome unknown").wait().answer(1, 2, 3);
  assert.deepEqual(play.take(), [
    "ask from 0",
    "write 1 2",
    "warn: replication failed (outcome unknown)",
    "ask from 0",
    "write 3",
  ]);
});

test("the replicator reports an unusable answer as a failure, with the reason", () => {
  const play = new Play().step({ type: "start" }).answer(-1);
  assert.deepEqual(play.take(), ["ask from 0", "warn: replication failed (the source is odd)"]);
});

test("the replicator can skip its backoff, stop and restart on request", () => {
  const play = new Play().step({ type: "start" }).step({ type: "hurry" }).fail("down");
  play.take();
  play.step({ type: "hurry" });
  assert.deepEqual(play.take(), ["ask from 0"]);
  play.step({ type: "stop" });
  assert.equal(play.machine.deadline, null);
  assert.equal(play.machine.status.state, "off");
  play.answer(1).step({ type: "hurry" });
  assert.deepEqual(play.take(), []);
  play.step({ type: "start" });
  assert.deepEqual(play.take(), ["ask from 0"]);
});

test("a caught-up replicator in resting mode queries again only on request or after a failure", () => {
  const play = new Play({ ...TIMINGS, rests: true });
  play.step({ type: "start" }).answer(1, 2).written([1, 2]).answer(1, 2);
  assert.equal(play.machine.deadline, null);
  assert.equal(play.machine.status.isCaughtUp, true);
  play.now = 1000;
  play.step({ type: "timeout" });
  assert.deepEqual(play.lines, ["ask from 0", "write 1 2"]);
  play.step({ type: "hurry" }).fail("gone");
  assert.equal(play.machine.status.isCaughtUp, false);
  play.wait().answer(1, 2);
  assert.equal(play.machine.deadline, null);
  assert.deepEqual(play.machine.status.caughtUpAt, play.now);

  const next = new Play({ ...TIMINGS, rests: true });
  next.step({ type: "start", caughtUpAt: -5000 });
  assert.deepEqual(next.lines, []);
  assert.deepEqual([next.machine.status.isCaughtUp, next.machine.status.caughtUpAt], [true, -5000]);
  next.step({ type: "hurry" });
  assert.deepEqual(next.lines, ["ask from 0"]);
});
