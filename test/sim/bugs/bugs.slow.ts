// The simulator finds the planted bugs, and each of them still applies to the source.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { stripTypeScriptTypes } from "node:module";
import { cutAfterReply } from "./agent-scripts.ts";
import { heartbeatRace, twoWriteVote } from "./directed.ts";
import { callComesAgain, copyBegins, hearsay, replicatedRestore } from "./federation-scripts.ts";
import type { Hunt } from "./hunt.ts";
import { clockAhead, historyFillsDisk, hotKey } from "./journal-scripts.ts";
import { mutated } from "./plant.ts";
import { leaderThaws } from "./read-scripts.ts";
import { type Directed, runScript } from "./script.ts";
import { askedWhileStarting, heldQuery, tokenInSnapshot } from "./start-scripts.ts";
import { BUGS } from "./table.ts";

const run = promisify(execFile);
test("the simulator has at least thirty planted bugs, with unique names", () => {
  assert.ok(BUGS.length >= 30, `${BUGS.length}`);
  assert.equal(new Set(BUGS.map(({ name }) => name)).size, BUGS.length);
});

test("each planted bug matches the source exactly once, and the result parses", () => {
  for (const bug of BUGS) {
    // Throws with the bug's name if its search text no longer matches the source.
    const texts = mutated(bug);
    assert.ok(texts.size > 0, bug.name);
    for (const [file, text] of texts) assert.doesNotThrow(() => stripTypeScriptTypes(text), `${bug.name}: ${file}`);
  }
});

/** Bugs that are found within seconds, by unrelated checkers. */
const QUICK: readonly [string, string, RegExp][] = [
  ["follower-answers-default-reads", "3", /current reads|linearizability|acknowledged writes/],
  ["session-end-forgotten", "1", /store invariants/],
  ["backlog-skipped", "5", /backups restore what was committed/],
  ["past-takes-back-once", "1", /the past does not change/],
  ["repeat-spends-a-use", "1", /no use is spent twice/],
  ["import-not-remembered", "1", /what was closed stays closed/],
  ["id-for-each-attempt", "1", /a repeat has the same id/],
  ["update-without-cas", "1", /the counter is exact/],
  ["failed-read-ends-lock", "2", /a lock holds until its TTL is over/],
  ["read-replica-promoted", "2", /a read replica never votes or leads/],
  ["renewal-without-token", "1", /a deleted token renews nothing/],
  ["vote-not-durable", "1", /before it is durable/],
  ["level-rises-without-asking", "35", /no server stops by itself|no bug reported/],
];

for (const [name, seed, checker] of QUICK)
  test(`the simulator finds ${name}`, async () => {
    const { stdout } = await run(process.execPath, [
      fileURLToPath(new URL("hunt.ts", import.meta.url)),
      name,
      "--from",
      seed,
      "--hours",
      "0.2",
      "--scripts",
      "none",
    ]);
    const found = JSON.parse(stdout) as Hunt;
    assert.match(found.checker ?? "none", checker, found.message);
  });

for (const { name, scenario } of BUGS.filter((bug) => bug.scenario !== undefined))
  test(`the simulator scenario ${scenario} detects the planted bug ${name}`, async () => {
    const hunt = fileURLToPath(new URL("hunt.ts", import.meta.url));
    const { stdout } = await run(process.execPath, [hunt, name, "--hours", "0"]);
    assert.equal((JSON.parse(stdout) as Hunt).script, scenario);
  });

/** Runs the script in a child process with the bug planted, and returns its finding. */
async function planted(bug: string, fromSeed: number): Promise<string> {
  const child = fileURLToPath(new URL("directed-child.ts", import.meta.url));
  const { stdout } = await run(process.execPath, [child, bug, String(fromSeed)]);
  return (JSON.parse(stdout) as { found: { checker: string } | null }).found?.checker ?? "nothing";
}

/** Runs the script on the unmodified code with several seeds. It must reach the critical state without a violation. */
async function right(script: Directed, fromSeed: number): Promise<void> {
  let complete = 0;
  for (let seed = fromSeed; seed < fromSeed + SEEDS; seed += 1) {
    const { isComplete, violation } = await runScript(script, seed);
    assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
    if (isComplete) complete += 1;
  }
  assert.ok(complete > 0, "no seed came to where the bug would show");
}
const SEEDS = 4;
/** Soon after this seed comes one in which both servers campaign in the same term and the crash loses the vote. */
const RACE_SEED = 20;

test("hashicorp/raft #695: a follower of a new leader accepts nothing from the old leader", async () => {
  await right(heartbeatRace, 1);
  assert.match(await planted("heartbeat-race", 1), /state machine safety|log matching|applied prefix/);
});

test("hashicorp/raft #661: a server that crashes while voting does not vote again in that term", async () => {
  await right(twoWriteVote, RACE_SEED);
  assert.equal(await planted("two-write-vote", RACE_SEED), "election safety");
});

for (const [script, bug, checker] of [
  [leaderThaws, "stale-leader-answers", "current reads"],
  [hearsay, "given-up-by-hearsay", "only who needs it is hurt"],
  [copyBegins, "copy-keeps-deleted-keys", "progress"],
  [replicatedRestore, "restore-undone-silently", "a restore holds, or says so"],
  [callComesAgain, "write-named-anew", "a write happens once"],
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
  test(`the simulator script "${script.name}" passes on correct code, and detects the planted bug ${bug}`, async () => {
    const { isComplete, violation } = await runScript(script, 1);
    assert.equal(violation, null, violation?.message);
    assert.ok(isComplete, "it did not come to where the bug would show");
    assert.equal(await planted(bug, 1), checker);
  });
