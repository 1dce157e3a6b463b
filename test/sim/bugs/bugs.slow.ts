// The simulator finds the planted bugs. No test names a seed, because what a seed does changes with the code.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { cutAfterReply } from "./agent-scripts.ts";
import { heartbeatRace, twoWriteVote } from "./directed.ts";
import { callComesAgain, copyBegins, hearsay, replicatedRestore } from "./federation-scripts.ts";
import type { Hunt } from "./hunt.ts";
import { clockAhead, historyFillsDisk, hotKey } from "./journal-scripts.ts";
import { leaderThaws } from "./read-scripts.ts";
import { type Directed, runScript } from "./script.ts";
import { askedWhileStarting, heldQuery, tokenInSnapshot } from "./start-scripts.ts";
import { BUGS } from "./table.ts";

const run = promisify(execFile);

/** Bugs that are found within seconds, by unrelated checkers. */
const QUICK: readonly [string, RegExp][] = [
  ["follower-answers-default-reads", /current reads|linearizability|acknowledged writes/],
  ["session-end-forgotten", /store invariants/],
  ["backlog-skipped", /backups restore what was committed/],
  ["past-takes-back-once", /the past does not change/],
  ["repeat-spends-a-use", /no use is spent twice/],
  ["import-not-remembered", /what was closed stays closed/],
  ["id-for-each-attempt", /a repeat has the same id/],
  ["update-without-cas", /the counter is exact/],
  ["failed-read-ends-lock", /a lock holds until its TTL is over/],
  ["key-forgotten", /a call writes at most once/],
  ["old-agent-drops-key", /a call writes at most once/],
  ["cache-outlives-deadline", /an overdue key is absent/],
  ["read-replica-promoted", /a read replica never votes or leads/],
  ["renewal-without-token", /a deleted token renews nothing/],
  ["founded-without-agreement", /one cluster/],
  ["fixed-deadline", /every transfer ends|twice its payload/],
  ["vote-not-durable", /before it is durable/],
  ["released-before-durable", /durability/],
  ["read-back-misplaced", /state machine safety|applied prefix/],
  ["format-rises-without-asking", /the format rises only when/],
];

/** A hunt gives up after this much simulated time. */
const HUNT_HOURS = 4;

for (const [name, checker] of QUICK)
  test(`the simulator finds ${name}`, async (t) => {
    const hunt = fileURLToPath(new URL("hunt.ts", import.meta.url));
    const flags = ["--hours", String(HUNT_HOURS), "--scripts", "none", "--checker", checker.source];
    const found = JSON.parse((await run(process.execPath, [hunt, name, ...flags])).stdout) as Hunt;
    assert.match(found.checker ?? "none", checker, `no seed below ${found.seed} shows it`);
    t.diagnostic(`seed ${found.seed}`);
  });

for (const { name, scenario } of BUGS.filter((bug) => bug.scenario !== undefined))
  test(`the simulator scenario ${scenario} detects the planted bug ${name}`, async () => {
    const hunt = fileURLToPath(new URL("hunt.ts", import.meta.url));
    const { stdout } = await run(process.execPath, [hunt, name, "--hours", "0"]);
    assert.equal((JSON.parse(stdout) as Hunt).script, scenario);
  });

/**
 * Tries seeds in a child process with the bug planted, until the script finds it. The unmodified code must then reach
 * the critical state without a violation, in `seeds` runs from that seed on. Returns the checker that found the bug.
 */
async function finderOf(t: TestContext, script: Directed, bug: string, seeds = 1): Promise<string> {
  const child = fileURLToPath(new URL("directed-child.ts", import.meta.url));
  const { stdout } = await run(process.execPath, [child, bug]);
  const { found } = JSON.parse(stdout) as { found: { checker: string; seed: number } | null };
  assert.ok(found !== null, "no seed shows the bug");
  t.diagnostic(`seed ${found.seed}`);
  let complete = 0;
  for (let seed = found.seed; seed < found.seed + seeds; seed += 1) {
    const { isComplete, violation } = await runScript(script, seed);
    assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
    if (isComplete) complete += 1;
  }
  assert.ok(complete > 0, "no seed came to where the bug would show");
  return found.checker;
}
const RACE_SEEDS = 4;

test("hashicorp/raft #695: a follower of a new leader accepts nothing from the old leader", async (t) => {
  assert.match(
    await finderOf(t, heartbeatRace, "heartbeat-race", RACE_SEEDS),
    /state machine safety|log matching|applied prefix/,
  );
});

test("hashicorp/raft #661: a server that crashes while voting does not vote again in that term", async (t) => {
  assert.equal(await finderOf(t, twoWriteVote, "two-write-vote", RACE_SEEDS), "election safety");
});

for (const [script, bug, checker] of [
  [leaderThaws, "stale-leader-answers", "current reads"],
  [hearsay, "given-up-by-hearsay", "only who needs it is hurt"],
  [copyBegins, "copy-keeps-deleted-keys", "progress"],
  [replicatedRestore, "restore-undone-silently", "a restore holds, or says so"],
  [callComesAgain, "write-id-changes", "a write happens once"],
  [clockAhead, "journal-believes-clock", "history is kept"],
  [hotKey, "hot-key-pushes-out", "history is kept"],
  [hotKey, "thinned-past-answered", "the past does not change"],
  [historyFillsDisk, "journal-keeps-its-space", "progress"],
  [askedWhileStarting, "contact-taken-for-catch-up", "no read shows less"],
  [heldQuery, "hold-adds-to-wait", "wait"],
  [tokenInSnapshot, "deleted-token-returns", "revoked rights end"],
  [cutAfterReply, "registration-not-durable", "an agent knows its services"],
  [cutAfterReply, "deregistration-not-durable", "an agent knows its services"],
] as const)
  test(`the simulator script "${script.name}" passes on correct code, and detects the planted bug ${bug}`, async (t) => {
    assert.equal(await finderOf(t, script, bug), checker);
  });
