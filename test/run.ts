// Runs a suite of tests. The last line is "N passed, N failed". test/README.md says which files each suite has.
//
//   node test/run.ts [--suite quick,programs,slow] [--runtime node,bun,deno] [--everywhere] [--no-skips] [part of a path …]
//
// Each processor takes one job after the other. Jobs that mostly wait run beside them. No test gets a second attempt.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildPage } from "../scripts/page.ts";
import { buildForAll, compileCache } from "./support/built.ts";
import { runOnNode } from "./support/runner/node-runs.ts";
import { OTHERS, runOnOther } from "./support/runner/other-runs.ts";
import { emptyReport, type FileReport, refuseSkips, requireSameTests, type Run } from "./support/runner/reports.ts";
import { dependsOnRuntime, filesOfTests, isPortable, root, startsPrograms, suiteOf, SUITES } from "./support/suites.ts";

/** Tests that use sockets or start programs wait about half of the time. Of the slow tests, only these do. */
const MOSTLY_WAITS = /^test\/runtimes\/.*\.test\.ts$|\/(?:cloudflare\/acl|acl-all-runtimes|shop)\.slow\.ts$/;
/** These start first, so that no processor sits idle at the end. */
const LONGEST =
  /\/(?:conformance|leaves|sleep|checkers|readme)\.node\.test\.ts$|\/(?:package|git-install|fresh-clone|shop|bad-days|sim\/runs)\.slow\.ts$/;
/** These allow no failed request or no warning, which starved servers cannot promise. They run last, alone. */
const NEEDS_QUIET = /\/(?:replacement|rollout|nemesis|auto-certificates|setup\/datacenter)\.slow\.ts$/;
/** These share a process only with each other. The tests of a live migration replace its gzip streams. */
const APART = /^test\/(?:runtimes(?=\/)|sim(?=\/)|features\/migration\/live(?=\/.*\.node\.test\.ts$))/;
/** One process runs the whole table, which takes most of the usual limit. */
const BAD_DAYS = { file: "test/system/bad-days/bad-days.slow.ts", limitMs: 45 * 60_000 };
const LOG_LINES = 60;
const SLOWEST = 5;

/** Files that run in one process. */
interface Job {
  runtime: string;
  title: string;
  files: string[];
}

const { values: flags, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string", default: "quick" },
    runtime: { type: "string", default: "node,bun,deno" },
    everywhere: { type: "boolean", default: false },
    "no-skips": { type: "boolean", default: false },
  },
});
const suites = chosen("suite", SUITES);
const allRuntimes = ["node", ...OTHERS.keys()];
const runtimes = flags.everywhere ? allRuntimes : chosen("runtime", allRuntimes);
const named = filesOfTests().filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)));
const files = named.filter((file) => suites.includes(suiteOf(file) ?? ""));

process.chdir(root);
process.env.NODE_COMPILE_CACHE ??= compileCache();
// Node reads that file at every start. Only slow tests reach a registry, which may need it.
if (!suites.includes("slow")) delete process.env.NODE_EXTRA_CA_CERTS;

const startMs = performance.now();
const scratch = mkdtempSync(join(tmpdir(), "proconsul-test-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
const reports = new Map<string, FileReport[]>(runtimes.map((runtime) => [runtime, []]));
const times: { ms: number; title: string }[] = [];

await buildPage();
if (files.some(needsBuild)) await buildForAll(scratch);
const jobs = runtimes.flatMap(jobsOn).sort((a, b) => urgency(b) - urgency(a));
const { busy = [], waiting = [], quiet = [] } = Object.groupBy(jobs, queueOf);
const processors = Math.min(4, Math.max(2, availableParallelism()));
await Promise.all([
  ...Array.from({ length: processors }, () => work(busy, waiting)),
  work(waiting),
  work(waiting, busy),
]);
await work(quiet);
compareWithNode();
process.exitCode = summary();

/** The list that a flag gives. */
function chosen(flag: "suite" | "runtime", known: readonly string[]): string[] {
  const names = flags[flag].split(",");
  if (names.every((name) => known.includes(name))) return names;
  console.error(`--${flag} ${flags[flag]}: there are ${known.join(", ")}, and lists of them`);
  process.exit(2);
}

function needsBuild(file: string): boolean {
  return suiteOf(file) === "slow" || startsPrograms(file);
}

function jobsOn(runtime: string): Job[] {
  const wanted = files.filter(
    (file) => runtime === "node" || (isPortable(file) && (flags.everywhere || dependsOnRuntime(file))),
  );
  const groups = Map.groupBy(wanted, (file) => (runtime === "node" ? processOf(file) : file));
  return [...groups].map(([name, group]) => {
    return { runtime, title: group.length === 1 ? group[0]! : `${name} (${group.length} files)`, files: group };
  });
}

/** Names the process in which Node runs a file. */
function processOf(file: string): string {
  if (needsBuild(file) || readFileSync(file, "utf8").includes("// It needs a process of its own.")) return file;
  return `${APART.exec(file)?.[0] ?? "test"}, ${isPortable(file) ? "portable" : "only on Node"}`;
}

function urgency(job: Job): number {
  return job.files.length + Number(LONGEST.test(job.title));
}

function queueOf({ files: [file = ""] }: Job): "busy" | "waiting" | "quiet" {
  if (NEEDS_QUIET.test(file)) return "quiet";
  return MOSTLY_WAITS.test(file) || suiteOf(file) === "programs" ? "waiting" : "busy";
}

/** Runs the jobs of each queue in order. Several workers can share the queues. */
async function work(...queues: Job[][]): Promise<void> {
  for (const queue of queues)
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
      const fromMs = performance.now();
      const limitMs = job.files.includes(BAD_DAYS.file) ? BAD_DAYS.limitMs : undefined;
      const run = await (job.runtime === "node"
        ? runOnNode(job.files, limitMs)
        : runOnOther(job.runtime, job.files[0]!));
      note(job, run, performance.now() - fromMs);
    }
}

/** Records and prints a job's result, with the details of any failure. */
function note({ runtime, title }: Job, run: Run, ms: number): void {
  // Only Node reports why it skips. A missing program shows there, because Node runs every file.
  if (flags["no-skips"] && runtime === "node") for (const report of run.reports) refuseSkips(report);
  reports.get(runtime)!.push(...run.reports);
  times.push({ ms, title: `${runtime} ${title}` });
  const { passed, failed } = sumsOf(run.reports);
  console.log(`${failed === 0 ? "ok" : "FAIL"} ${runtime} ${title}: ${passed + failed} tests, ${seconds(ms)}`);
  for (const report of run.reports) printFailures(runtime, report);
  const end = run.output.trimEnd().split("\n").slice(-LOG_LINES).join("\n");
  if (failed > 0 && end !== "") console.log(`the end of its output:\n${indent(end)}`);
}

function printFailures(runtime: string, { file, failures }: FileReport): void {
  for (const { name, message } of failures) console.log(`FAIL ${runtime} ${file}: ${name}\n${indent(message)}`);
}

function compareWithNode(): void {
  const onNode = new Map(reports.get("node")?.map((report) => [report.file, report]));
  for (const runtime of OTHERS.keys())
    for (const report of reports.get(runtime)?.filter(({ failures }) => failures.length === 0) ?? []) {
      requireSameTests(report, onNode.get(report.file) ?? emptyReport(report.file));
      printFailures(runtime, report);
    }
}

/** Prints the summary, with the totals last. @returns the exit code */
function summary(): number {
  const all = [...reports].flatMap(([runtime, found]) => found.map((report) => ({ runtime, ...report })));
  console.log(`\ntook ${seconds(performance.now() - startMs)}`);
  list(
    "the slowest",
    times
      .toSorted((a, b) => b.ms - a.ms)
      .slice(0, SLOWEST)
      .map(({ ms, title }) => `${seconds(ms)} ${title}`),
  );
  list(
    "skipped",
    all.flatMap(({ runtime, file, skips }) =>
      skips.map(({ name, reason }) => `${runtime} ${file}: ${name}${reason && ` (${reason})`}`),
    ),
  );
  list(
    "failed",
    all.flatMap(({ runtime, file, failures }) =>
      failures.flatMap(({ name, message }) => [`${runtime} ${file}: ${name}`, ...gistOf(message)]),
    ),
  );
  if (parts.length > 0)
    list(
      "not run, because they belong to another suite",
      named
        .filter((file) => suiteOf(file) !== null && !files.includes(file))
        .map((file) => `${file} (${suiteOf(file)})`),
    );
  for (const [runtime, found] of reports) {
    const { passed, failed, skipped } = sumsOf(found);
    if (found.length > 0) console.log(`${runtime}: ${passed} passed, ${failed} failed, ${skipped} skipped`);
  }
  const total = sumsOf(all);
  if (total.passed + total.failed === 0) {
    console.log("no test ran");
    total.failed = 1;
  }
  console.log(`${total.passed} passed, ${total.failed} failed`);
  return total.failed === 0 ? 0 : 1;
}

/** The start and the end of a failure's message. A CI service may keep only the last lines of its log. */
function gistOf(message: string): string[] {
  const lines = message.split("\n").filter((line) => !/^\s*(?:at |$)/.test(line));
  return lines.toSpliced(5, Math.max(0, lines.length - 10)).map((line) => `    ${line.slice(0, 200)}`);
}

function sumsOf(found: readonly FileReport[]): { passed: number; failed: number; skipped: number } {
  const sums = { passed: 0, failed: 0, skipped: 0 };
  for (const { passed, skips, failures } of found) {
    sums.passed += passed;
    sums.skipped += skips.length;
    sums.failed += failures.length;
  }
  return sums;
}

function list(title: string, lines: readonly string[]): void {
  if (lines.length > 0) console.log(`${title}:\n${indent(lines.join("\n"))}`);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

function indent(text: string): string {
  return text.replaceAll(/^/gm, "    ");
}
