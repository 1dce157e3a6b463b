// The runner's own promises, tried on small files that pass, fail and crash.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { before, test, type TestContext } from "node:test";
import { temporaryDir } from "../eventually.ts";
import { runOnNode } from "./node-runs.ts";
import { OTHERS, runOnOther } from "./other-runs.ts";
import { refuseSkips, requireSameTests, type Run } from "./reports.ts";

// With this variable, Node would refuse to run tests from within a test. By then it has chosen this file's reporter.
before(() => delete process.env.NODE_TEST_CONTEXT);

const KILL = 'process.kill(process.pid, "SIGKILL")';

/** Writes test files. In them, `ran(name)` adds to a list that outlives the process. */
function write(t: TestContext, bodies: Record<string, string>): { files: string[]; ran(): string } {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  const log = join(dir.path, "ran");
  const head = `import { appendFileSync } from "node:fs"; import process from "node:process";
    import { after, describe, test } from "node:test";
    const ran = (name) => appendFileSync(${JSON.stringify(log)}, name);`;
  const files = Object.entries(bodies).map(([name, body]) => {
    writeFileSync(join(dir.path, `${name}.test.mjs`), `${head}\n${body}`);
    return join(dir.path, `${name}.test.mjs`);
  });
  return { files, ran: () => readFileSync(log, "utf8") };
}

/** The numbers of passed and failed tests, by file. */
const outcomes = ({ reports }: Run) =>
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
    assert.deepEqual(outcomes(await runOnNode(files)), { a: [1, 1], b: [0, 1], c: [1, 0], d: [1, 0] });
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
      assert.ok((await runOnNode(some)).reports.some(({ failures }) => failures.length > 0));
  });

test("a process on Node that never ends is stopped at the limit, and fails", async (t) => {
  const { files } = write(t, { a: 'test("a", () => void setInterval(() => {}, 1000));' });
  const { reports } = await runOnNode(files, 1000);
  assert.match(reports[0]!.failures.at(-1)!.message, /did not end within 1 s/);
});

for (const runtime of ["node", ...OTHERS.keys()])
  test(`a crash on ${runtime} is one failure that names the signal`, async (t) => {
    const { files } = write(t, { a: `test("a", () => ${KILL}); test("b", () => {});` });
    const run = await (runtime === "node" ? runOnNode(files) : runOnOther(runtime, files[0]!));
    assert.deepEqual(outcomes(run), { a: [0, 1] });
    assert.match(run.reports[0]!.failures[0]!.message, /SIGKILL/);
  });

for (const runtime of OTHERS.keys())
  test(`a file fails on ${runtime} if it has fewer tests there than on Node`, async (t) => {
    const { files } = write(t, {
      a: `test("twice", () => {}); if (!process.versions.${runtime}) test("twice", () => {});`,
    });
    const [onNode, run] = await Promise.all([runOnNode(files), runOnOther(runtime, files[0]!)]);
    assert.deepEqual(outcomes(run), { a: [1, 0] });
    requireSameTests(run.reports[0]!, onNode.reports[0]!);
    assert.deepEqual(outcomes(run), { a: [1, 1] });
  });

test("CI refuses a skip for a missing program or without a reason, and accepts one for a runtime's design", async (t) => {
  const { files } = write(t, {
    a: `test("program", { skip: "dig is not installed" }, () => {});
      describe("suite", { skip: "weed is not installed" }, () => test("inner", () => {}));
      test("bare", { skip: true }, () => {});
      test("design", { skip: "only Deno has two listeners" }, () => {});
      test("runs", { skip: false }, () => {});`,
  });
  const report = (await runOnNode(files)).reports[0]!;
  refuseSkips(report);
  assert.deepEqual(
    report.failures.map(({ name }) => name),
    ["program", "suite", "bare"],
  );
  assert.deepEqual([report.passed, report.skips.length], [1, 1]);
});
