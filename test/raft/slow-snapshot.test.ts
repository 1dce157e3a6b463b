// A follower on a slow link or a busy machine needs only one snapshot, while the leader goes on compacting its log.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Transcript } from "./transcript.ts";

/** A group whose leader, a, has begun to send its snapshot of index 8 to c. */
function sending(limits = "trailing=2") {
  const transcript = new Transcript();
  const run = (commands: string): string =>
    commands
      .split("; ")
      .map((line) => transcript.run(line))
      .join("\n");
  /** Commits four entries without c, takes a snapshot, and returns the base of the log. */
  const compact = (): number => {
    run("propose a w x y z; settle a b; snapshot a; write a");
    return Number(/base=(\d+)/.exec(run("log a"))![1]);
  };
  const withoutC = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) run("advance 10; settle a b");
  };
  run(`group a b c ${limits} election=100; campaign a; settle; cut c; propose a u v`);
  compact();
  run("run 80; heal; drop; advance 10; deliver c; deliver a; deliver c; deliver a");
  assert.match(run("progress a"), /c: snapshot/);
  return { run, compact, withoutC };
}

test("the log waits for a follower whose replies are held up by its snapshot", () => {
  const { run, compact, withoutC } = sending();
  withoutC(500);
  assert.equal(compact(), 8);
  assert.doesNotMatch(run("settle; run 50"), /send-snapshot/);
  assert.match(run("log c"), /base=8@2 commit=12/);
});

test("the log does not wait for a follower that stays silent", () => {
  const { compact, withoutC } = sending();
  withoutC(2000);
  assert.equal(compact(), 10);
});

test("the log that waits for a follower is limited in bytes too", () => {
  const { compact } = sending("trailing=100 bytes=2 spared=8");
  assert.deepEqual([compact(), compact(), compact(), compact(), compact()], [8, 8, 8, 12, 16]);
});

for (const [state, steps] of [
  ["probe", "ship"],
  ["replicate", "ship; write c; deliver a"],
] as const)
  test(`after the transfer, the log waits for a follower in the state ${state}, unless it falls further behind`, () => {
    const { run, compact } = sending();
    run(steps);
    assert.match(run("progress a"), new RegExp(`c: ${state}`));
    assert.equal(compact(), 8);
    assert.equal(compact(), 14);
  });
