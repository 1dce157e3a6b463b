// `npm test`: runs every test on Node, and the portable ones on Bun and Deno too. The last line is "N passed, N failed".
//
//   node test/run.ts [--slow] [--runtime node,bun,deno] [part of a path …]
//
// A file named *.node.test.ts runs only on Node, because it starts other programs or is heavy. Every other
// *.test.ts runs on all three runtimes. A test that ran on Node but not on the others counts as failed, so a file that ends
// early cannot pass. With --slow, the files named *.slow.ts run instead, on Node.
//
// Each processor takes one job after the other. Jobs that mostly wait run beside them. No test gets a second attempt.
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { alone, type Batch, batchesOf, groupsOf, needsOwnProcess } from "./support/batches.ts";
import { buildForAll } from "./support/built.ts";
import type { FileReport } from "./support/junit.ts";
import { OTHERS, root, type Run, runUnder, runUnderNode } from "./support/runs.ts";

const ONLY_NODE = /\.(?:node\.test|slow)\.ts$/;
/** Quick tests that start programs wait for them about half of the time. Of the slow tests, only these do. */
const MOSTLY_WAITS = /\.node\.test\.ts$|\/(?:cloudflare\/acl|acl-all-runtimes)\.slow\.ts$/;
/** These start first, so that no processor sits idle at the end. */
const LONGEST =
  /\/(?:conformance|leaves|sleep|checkers|readme)\.node\.test\.ts$|\/(?:package|fresh-clone|sim\/runs)\.slow\.ts$/;
/** These allow no failed request, which servers cannot promise while other tests starve them. They run last, alone. */
const NEEDS_QUIET = /\/(?:replacement|rollout|auto-certificates)\.slow\.ts$/;
const LOG_LINES = 60;
const SLOWEST = 5;
/** Limits the list, because a runtime that exits early misses thousands of tests. */
const MISSING_SHOWN = 10;

/** A task that occupies one processor. */
type Job = () => Promise<void>;
interface Sums {
  passed: number;
  failed: number;
  skipped: number;
}

const { values: flags, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { runtime: { type: "string", default: "node,bun,deno" }, slow: { type: "boolean", default: false } },
});
const runtimes = flags.runtime.split(",");
const unknown = runtimes.find((name) => name !== "node" && !OTHERS.has(name));
if (unknown !== undefined) {
  console.error(`--runtime ${unknown}: there are node, ${[...OTHERS.keys()].join(", ")}, and lists of them`);
  process.exit(2);
}
const files = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
  .map((name) => `test/${name.replaceAll("\\", "/")}`)
  .filter((name) => name.endsWith(flags.slow ? ".slow.ts" : ".test.ts"))
  .filter((name) => parts.length === 0 || parts.some((part) => name.includes(part)))
  .sort();
const shared = files.filter((name) => !ONLY_NODE.test(name));
const scratch = mkdtempSync(join(tmpdir(), "proconsul-test-"));
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), "proconsul-test-compile-cache");
// Node reads that file at every start. Only slow tests reach a registry, which may need it.
if (!flags.slow) delete process.env.NODE_EXTRA_CA_CERTS;
process.chdir(root);

const groups = groupsOf(shared);
const batches = batchesOf(groups, scratch, "portable");
const startMs = performance.now();
await buildForAll(join(scratch, "built"));
/** The reports by runtime, in display order. A file filter may leave Bun and Deno with nothing to run. */
const reports = new Map<string, FileReport[]>(
  runtimes
    .filter((name) => name === "node" || shared.length > 0 || !runtimes.includes("node"))
    .map((name) => [name, []]),
);
const times: { ms: number; title: string }[] = [];
const failed: string[] = [];

const underNode = (wanted: readonly Batch[]): Job[] =>
  (runtimes.includes("node") ? wanted : []).map(({ title, path }) => async () => {
    note("node", title, await runUnderNode(path, title));
  });
const under = (name: string, title: string, paths: readonly string[]): Job[] =>
  runtimes.includes(name) && paths.length > 0
    ? [async () => note(name, title, await runUnder(name, paths, join(mkdtempSync(join(scratch, name)), "junit.xml")))]
    : [];
/** The jobs of the portable files, on each runtime. The tests of the runtimes mostly wait, and the others compute. */
const portable = (waits: boolean): Job[] =>
  [...groups].flatMap(([folder, paths], at) => {
    if ((folder === "test/runtimes") !== waits) return [];
    const batch = batches[at]!;
    // Bun shares modules between files by itself.
    return [...under("deno", batch.title, [batch.path]), ...underNode([batch]), ...under("bun", folder, paths)];
  });
const onlyNode = files.filter((name) => ONLY_NODE.test(name) && !NEEDS_QUIET.test(name));
const joinable = onlyNode.filter((name) => !flags.slow && !needsOwnProcess(name));
const single = onlyNode
  .filter((name) => !joinable.includes(name))
  .sort((a, b) => Number(LONGEST.test(b)) - Number(LONGEST.test(a)));
const busy = [
  ...underNode(batchesOf(groupsOf(joinable), scratch, "Node-only")),
  ...portable(false),
  ...underNode(single.filter((name) => !MOSTLY_WAITS.test(name)).map(alone)),
];
const waiting = [...portable(true), ...underNode(single.filter((name) => MOSTLY_WAITS.test(name)).map(alone))];
const processors = Math.min(4, Math.max(2, availableParallelism()));
await Promise.all([
  ...Array.from({ length: processors }, () => work(busy)),
  work(waiting),
  // Tests of whole programs leave the processors idle now and then.
  ...Array.from({ length: flags.slow ? 1 : processors }, () => work(waiting, busy)),
]);
await work(underNode(files.filter((name) => NEEDS_QUIET.test(name)).map(alone)));
rmSync(scratch, { recursive: true, force: true });
if (runtimes.includes("node")) for (const name of reports.keys()) if (name !== "node") noteMissing(name);
process.exitCode = summary();

/** Runs the jobs of each queue in order. Several workers can share the queues. */
async function work(...queues: Job[][]): Promise<void> {
  for (const queue of queues) for (let job = queue.shift(); job !== undefined; job = queue.shift()) await job();
}

/** Records and prints a run's result, with the details of any failure. */
function note(runtime: string, title: string, { reports: found, output, tookMs }: Run): void {
  reports.get(runtime)?.push(...found);
  times.push({ ms: tookMs, title: `${runtime} ${title}` });
  const { passed, failed: wrong } = sumsOf(found);
  console.log(`${wrong === 0 ? "ok" : "FAIL"} ${runtime} ${title}: ${passed + wrong} tests, ${seconds(tookMs)}`);
  for (const { file, failures } of found)
    for (const { name, message } of failures) {
      failed.push(`${runtime} ${file}: ${name}`);
      console.log(`FAIL ${runtime} ${file}: ${name}\n${indent(message)}`);
    }
  if (wrong > 0 && output.trim() !== "") console.log(`the end of its output:\n${indent(lastLines(output))}`);
}

/**
 * Checks that each portable test ran as often on this runtime as on Node. Tests are matched by name, because Deno
 * reports the file that defines a test, which may be a shared helper.
 */
function noteMissing(runtime: string): void {
  const ran = reports.get(runtime) as FileReport[];
  const times = (of: readonly FileReport[], name: string): number =>
    of.reduce((sum, { names }) => sum + (names.get(name) ?? 0), 0);
  const expected = (reports.get("node") as FileReport[]).filter(({ file }) =>
    batches.some(({ title }) => title === file),
  );
  const lines: string[] = [];
  for (const name of new Set(expected.flatMap(({ names }) => [...names.keys()]))) {
    const missing = times(expected, name) - times(ran, name);
    if (missing <= 0) continue;
    const { file } = expected.find(({ names }) => names.has(name)) as FileReport;
    const failures = Array.from({ length: missing }, () => ({ name, message: "it did not run" }));
    ran.push({ file, passed: 0, skipped: 0, failures, names: new Map() });
    lines.push(`${runtime} ${file}: ${name}: it did not run`);
  }
  failed.push(...lines.slice(0, MISSING_SHOWN));
  if (lines.length > MISSING_SHOWN) failed.push(`${runtime}: ${lines.length - MISSING_SHOWN} more did not run`);
}

/** Prints the summary, with the totals last. @returns the exit code */
function summary(): number {
  const slowest = times.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST);
  console.log(`\ntook ${seconds(performance.now() - startMs)}; the slowest:`);
  for (const { ms, title } of slowest) console.log(`  ${seconds(ms)} ${title}`);
  if (failed.length > 0) console.log(`failed:\n${indent(failed.join("\n"))}`);
  const total: Sums = { passed: 0, failed: 0, skipped: 0 };
  for (const [runtime, found] of reports) {
    const sums = sumsOf(found);
    console.log(`${runtime}: ${sums.passed} passed, ${sums.failed} failed, ${sums.skipped} skipped`);
    if (sums.passed + sums.failed === 0) {
      console.log(`${runtime}: no test ran`);
      total.failed += 1;
    }
    total.passed += sums.passed;
    total.failed += sums.failed;
  }
  console.log(`${total.passed} passed, ${total.failed} failed`);
  return total.failed === 0 ? 0 : 1;
}

function sumsOf(found: readonly FileReport[]): Sums {
  const sums: Sums = { passed: 0, failed: 0, skipped: 0 };
  for (const { passed, skipped, failures } of found) {
    sums.passed += passed;
    sums.skipped += skipped;
    sums.failed += failures.length;
  }
  return sums;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

function lastLines(text: string): string {
  return text.trimEnd().split("\n").slice(-LOG_LINES).join("\n");
}

function indent(text: string): string {
  return text.replaceAll(/^/gm, "    ");
}
