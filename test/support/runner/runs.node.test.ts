// The runner's own promises, tried on small files that pass, fail and crash.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { basename } from "node:path";
import { test } from "node:test";
import { eventually } from "../eventually.ts";
import { OTHERS } from "./other-runs.ts";
import { refuseSkips, requireSameTests } from "./reports.ts";
import { type Result, runJob } from "./results.ts";
import { write } from "./sample-files.ts";
import { Sandbox } from "./sandbox.ts";

const KILL = 'process.kill(process.pid, "SIGKILL")';

const runOn = (runtime: string, files: string[], sandbox?: Sandbox) =>
  runJob({ runtime, title: "", files, cores: 1, phase: "together" }, sandbox);

/** The numbers of passed and failed tests, by file. */
const outcomes = ({ reports }: Result) =>
  Object.fromEntries(
    reports.map(({ file, passed, failures }) => [basename(file, ".test.mjs"), [passed, failures.length]]),
  );

for (const [how, body] of Object.entries({
  "is killed in a test": `test("b", () => ${KILL});`,
  "is killed while it loads": KILL,
  "exits with 0 in a test": 'test("b", () => process.exit(0));',
  "throws while it loads": 'throw new Error("broken");',
  "has no test": "",
}))
  test(`a joined file that ${how} fails alone, and every other test runs once`, async (t) => {
    const { files, ran } = write(t, {
      a: 'test("passes", () => ran("1")); test("fails", () => { ran("2"); throw new Error("red"); });',
      b: body,
      c: 'describe("suite", () => test("passes", () => ran("3")));',
      d: 'test("passes", () => ran("4"));',
    });
    assert.deepEqual(outcomes(await runOn("node", files)), { a: [1, 1], b: [0, 1], c: [1, 0], d: [1, 0] });
    assert.equal(ran(), "1234");
  });

for (const [what, body] of Object.entries({
  "an error that nothing catches": 'test("a", () => void setTimeout(() => { throw new Error("late"); }));',
  "a failing hook": 'test("a", () => {}); after(() => { throw new Error("hook"); });',
  "a crash in a hook": `test("a", () => {}); after(() => ${KILL});`,
}))
  test(`${what} fails a run on Node, joined or not`, async (t) => {
    const { files } = write(t, { a: body, b: 'test("b", () => {});' });
    for (const some of [files, files.slice(0, 1)])
      assert.ok((await runOn("node", some)).reports.some(({ failures }) => failures.length > 0));
  });

test("a process on Node that never ends is stopped at the limit, and fails", async (t) => {
  const { files } = write(t, { a: 'test("a", () => void setInterval(() => {}, 1000));' });
  const { reports } = await runOn("node", files, new Sandbox({ processMs: 1000 }));
  assert.match(reports[0]!.failures.at(-1)!.message, /did not end within 1 s/);
});

for (const runtime of ["node", ...OTHERS.keys()])
  test(`a crash on ${runtime} is one failure that names the signal`, async (t) => {
    const { files } = write(t, { a: `test("a", () => ${KILL}); test("b", () => {});` });
    const run = await runOn(runtime, files);
    assert.deepEqual(outcomes(run), { a: [0, 1] });
    assert.match(run.reports[0]!.failures[0]!.message, /SIGKILL/);
  });

for (const runtime of OTHERS.keys())
  test(`a file fails on ${runtime} if it has fewer tests there than on Node`, async (t) => {
    const { files } = write(t, {
      a: `test("twice", () => {}); if (!process.versions.${runtime}) test("twice", () => {});`,
    });
    const [onNode, run] = await Promise.all([runOn("node", files), runOn(runtime, files)]);
    assert.deepEqual(outcomes(run), { a: [1, 0] });
    requireSameTests(run.reports[0]!, onNode.reports[0]!);
    assert.deepEqual(outcomes(run), { a: [1, 1] });
  });

test("CI refuses a skip for a missing program, for lack of root or without a reason, and accepts one for a runtime's design", async (t) => {
  const { files } = write(t, {
    a: `test("program", { skip: "dig is not installed" }, () => {});
      describe("suite", { skip: "weed is not installed" }, () => test("inner", () => {}));
      test("bare", { skip: true }, () => {});
      test("root", { skip: "network namespaces need root" }, () => {});
      test("design", { skip: "only Deno has two listeners" }, () => {});
      test("runs", { skip: false }, () => {});`,
  });
  const report = (await runOn("node", files)).reports[0]!;
  refuseSkips(report);
  assert.deepEqual(
    report.failures.map(({ name }) => name),
    ["program", "suite", "bare", "root"],
  );
  assert.deepEqual([report.passed, report.skips.length], [1, 1]);
});

for (const runtime of ["node", ...OTHERS.keys()])
  test(`a file on ${runtime} fails if it leaves a temporary file, which is then removed`, async (t) => {
    const { files, ran } = write(t, { a: 'test("a", () => void ran(fs.mkdtempSync(os.tmpdir() + "/left-")));' });
    const { reports } = await runOn(runtime, files);
    assert.match(reports[0]!.failures[0]!.message, /^the temporary file left-\w+$/);
    assert.equal(existsSync(ran()), false);
  });

for (const [where, options] of Object.entries({
  "in its group": "",
  "outside its group": "detached: true, cwd: os.tmpdir()",
}))
  test(
    `a file fails if it leaves a process ${where}, which is then killed`,
    { skip: process.platform !== "linux" && "it needs Linux" },
    async (t) => {
      const { files, ran } = write(t, {
        a: `test("a", () => { const child = spawn("sleep", ["600"], { stdio: "ignore", ${options} }); child.unref(); ran(child.pid); });`,
      });
      const { reports } = await runOn("node", files, new Sandbox({ graceMs: 100 }));
      assert.match(reports[0]!.failures[0]!.message, /^the process sleep 600/);
      await eventually(
        "its end",
        async () => (await readFile(`/proc/${ran()}/cmdline`, "utf8").catch(() => "")) === "",
      );
    },
  );
