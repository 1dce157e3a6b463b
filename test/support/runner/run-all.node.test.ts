// How the runner orders jobs, shares the cores between them, and explains their failures.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { jobFor, jobsOn } from "./jobs.ts";
import { parseNeeds } from "./needs.ts";
import { inOrder } from "./order.ts";
import { Records } from "./records.ts";
import { hasFailed } from "./results.ts";
import { runAll } from "./run-all.ts";
import { write } from "./sample-files.ts";
import { schedule } from "./schedule.ts";

async function run(
  { dir, files }: { dir: string; files: string[] },
  loops = 0,
  more = {},
  commit: string | null = "one",
) {
  const records = new Records(dir, commit);
  const jobs = files.flatMap((file) => jobsOn("node", [file]));
  return { records, ...(await runAll(jobs, { cores: 2, loops, refusesSkips: true, records, onResult() {}, ...more })) };
}

test("jobs fill the cores, never get more, and a job that asks for too many runs alone", async () => {
  const running = new Set<{ cores: number }>();
  const atStarts: number[][] = [];
  const jobs = [1, Infinity, 0.5, 1, 0.5, 3].map((cores) => ({ cores }));
  await schedule(jobs, 2, async (job) => {
    atStarts.push([...running.add(job)].map(({ cores }) => cores));
    await setImmediate();
    running.delete(job);
  });
  assert.deepEqual(atStarts, [[1], [1, 0.5], [1, 0.5, 0.5], [0.5, 0.5, 1], [Infinity], [3]]);
});

for (const [machine, isIdle, most] of [
  ["an idle", true, 6],
  ["a busy", false, 2],
] as const)
  test(`on ${machine} machine with two cores, ${most} waiting jobs run at once`, async () => {
    const over = Promise.withResolvers<void>();
    const startedAtSamples: number[] = [];
    let started = 0;
    const watchIdle = async () => {
      await setImmediate();
      if (startedAtSamples.push(started) === 10) over.resolve();
      return isIdle;
    };
    const jobs = Array.from({ length: 9 }, () => ({ cores: 1 }));
    await schedule(jobs, 2, () => (started++, over.promise), watchIdle);
    assert.deepEqual([startedAtSamples[0], startedAtSamples[9], started], [2, most, 9]);
  });

test("a mistyped or contradictory declaration is refused", () => {
  assert.equal(parseNeeds("a.slow.ts", "// Runner: 0.5 cores, every change\n").cores, 0.5);
  for (const line of ["allone", "0 cores", "1 core, 2 cores", "alone, every change"])
    assert.throws(() => parseNeeds("a.slow.ts", `// Runner: ${line}\n`), /a\.slow\.ts: /, line);
  assert.throws(() => parseNeeds("a.test.ts", "// Runner: alone\n"), /belongs in a \*\.slow\.ts/);
});

test("cheap checks run first, and files that must run alone run last", async (t) => {
  const sample = write(t, {
    "a.slow.ts": '// Runner: alone\ntest("a", () => ran("a"));',
    b: 'test("b", () => ran("b"));',
    c: '// Runner: first\ntest("c", () => ran("c"));',
  });
  await run(sample, 1);
  assert.equal(sample.ran(), "cba");
});

test("a failed cheap check ends the run", async (t) => {
  const sample = write(t, { a: 'test("a", () => ran("a"));', b: '// Runner: first\ntest("b", () => wrong);' });
  const { results } = await run(sample);
  assert.deepEqual([sample.ran(), results.map(({ reports }) => hasFailed(reports))], ["", [true]]);
});

test("a run that keeps going runs the rest after a failed cheap check, and stays red", async (t) => {
  const sample = write(t, { a: 'test("a", () => ran("a"));', b: '// Runner: first\ntest("b", () => wrong);' });
  const { results } = await run(sample, 0, { keepsGoing: true });
  assert.deepEqual([sample.ran(), results.map(({ reports }) => hasFailed(reports))], ["a", [true, false]]);
});

test("a resumed run counts what has passed, runs the rest, and names earlier failures", async (t) => {
  const sample = write(t, {
    a: 'test("a", () => ran("a"));',
    flaky: 'test("b", () => ran("b") === "ab" && wrong);',
    c: 'test("c", () => ran("c"));',
  });
  await run({ ...sample, files: sample.files.slice(0, 2) }, 0, { cores: 1 });
  const { results, notes } = await run(sample, 0, { cores: 1, resumes: true });
  assert.deepEqual([sample.ran(), results.map(({ reports }) => reports[0]!.passed)], ["abbbc", [1, 1, 1]]);
  assert.match(notes.join("\n"), /^1 of 3 jobs had passed.*\n.*flaky\S+ has failed before on this commit\.$/);
});

test("nothing is resumed from another commit, or from a checkout with changes", async (t) => {
  const sample = write(t, { a: 'test("a", () => ran("a"));' });
  for (const commit of ["one", "two", null, null]) await run(sample, 0, { resumes: true }, commit);
  assert.equal(sample.ran(), "aaaa");
});

const BOUNDS = `import { assertInTime } from "${new URL("../time-bounds.ts", import.meta.url)}";`;
for (const [title, body, hasPassed, runs] of [
  ["a time bound that holds needs no second run", 'ran("x"); assertInTime("a", 1, 2)', true, "x"],
  ["a time bound that only a busy machine misses passes", 'assertInTime("a", ran("x") === "x" ? 3 : 1, 2)', true, "xx"],
  ["no load excuses over 100 s", 'assertInTime("a", ran("x") === "x" ? 100_001 : 1, 2)', false, "xx"],
  ["a time bound that is missed alone too fails", 'ran("x"); assertInTime("a", 3, 2)', false, "xx"],
  ["a missed time bound excuses no other failure", 'if (ran("x") === "x") assertInTime("a", 3, 2), wrong', false, "xx"],
] as const)
  test(title, async (t) => {
    const sample = write(t, { a: `${BOUNDS} test("a", () => { ${body} });` });
    const { results } = await run(sample, 0, { decidesBounds: true });
    assert.deepEqual([results.map(({ reports }) => !hasFailed(reports)), sample.ran()], [[hasPassed], runs]);
  });

test("a failed file runs once more, which explains it and leaves it red", async (t) => {
  const sample = write(t, { once: 'test("a", () => ran("x") === "x" && wrong);', always: 'test("a", () => wrong);' });
  const { results, notes } = await run(sample);
  assert.deepEqual(
    results.map(({ reports }) => hasFailed(reports)),
    [true, true],
  );
  assert.equal(sample.ran(), "xx");
  assert.match(notes.sort().join("\n"), /always\S+ fails alone too\.\n.*once\S+ passes alone/);
});

test("a job's cost is recorded, and the logs of its agents are kept if it fails", async (t) => {
  const sample = write(t, {
    a: `test("a", async () => {
      const work = "while (process.cpuUsage().user < 5e5); console.log('no', 'leader')";
      await once(spawn(process.execPath, ["-e", work, "agent"]), "close");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
      await once(spawn(process.execPath, ["-v"]), "close");
      wrong;
    });`,
  });
  const { records } = await run(sample);
  const [first, again] = new Records(sample.dir).earlier;
  assert.deepEqual([first!.isRerun, again!.isRerun], [false, true]);
  assert.ok(
    first!.longestStallMs >= 290 && (process.platform !== "linux" || first!.cpuMs! >= 500),
    JSON.stringify(first),
  );
  assert.match(readFileSync(join(records.dir, readdirSync(records.dir).sort()[0]!), "utf8"), /^\d+ no leader$/m);
});

test("each listed title is a job, and one without a test fails", async (t) => {
  const sample = write(t, {
    a: '// Runner: a job for each title in titles.ts\nfor (const title of ["a (b)", "a"]) test(title, () => {});',
    "titles.ts": 'export const TITLES = ["a (b)", "a", "gone"];',
  });
  const { results } = await run({ ...sample, files: sample.files.slice(0, 1) });
  assert.deepEqual(
    Object.fromEntries(
      results.map(({ job, reports }) => [job.only, hasFailed(reports) ? "failed" : reports[0]!.names]),
    ),
    { "a (b)": ["a (b)"], a: ["a"], gone: "failed" },
  );
});

test("changed and lately failed files come first, and then the longest", (t) => {
  const { files } = write(t, { short: "", long: "", changed: "", failed: "" });
  const jobs = files.map((file) => jobFor("node", file));
  const earlier = [10, 20, 2, 1].map((ms, at) => {
    const failures = at === 3 ? [{ file: files[at]!, name: "", message: "" }] : [];
    return { title: jobs[at]!.title, ms, cpuMs: null, longestStallMs: 0, isRerun: false, failures };
  });
  assert.deepEqual(
    inOrder(jobs, new Set([files[2]!]), earlier).map(({ title }) => basename(title, ".test.mjs")),
    ["changed", "failed", "long", "short"],
  );
});
