// What the runner prints.
import { sizesIn } from "../sizes.ts";
import type { FileReport } from "./reports.ts";
import type { Result } from "./results.ts";

const LOG_LINES = 60;
const SLOWEST = 5;

/** Prints a job's result, with the details of any failure. */
export function printResult(result: Result): void {
  const { job, reports, output } = result;
  const { passed, failed } = sumsOf(reports);
  console.log(`${failed === 0 ? "ok" : "FAIL"} ${job.title}: ${passed + failed} tests, ${costOf(result)}`);
  for (const { file, failures } of reports)
    for (const { name, message } of failures) printList(`FAIL ${job.runtime} ${file}: ${name}`, [message]);
  if (failed > 0 && output !== "") printList("the end of its output", output.trimEnd().split("\n").slice(-LOG_LINES));
}

/** Prints the slowest jobs, the sizes, the skips and the failures. */
export function printSummary(results: readonly Result[]): void {
  const all = results.flatMap(({ job, reports }) => reports.map((report) => ({ runtime: job.runtime, ...report })));
  const slowest = results.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST);
  console.log(`\ntook ${seconds(performance.now())}`);
  printList(
    "the slowest",
    slowest.map(({ ms, job }) => `${seconds(ms)} ${job.title}`),
  );
  printList("sizes", [...new Set(results.flatMap(({ output }) => sizesIn(output)))].sort());
  printList(
    "skipped",
    all.flatMap(({ runtime, file, skips }) =>
      skips.map(({ name, reason }) => `${runtime} ${file}: ${name}${reason && ` (${reason})`}`),
    ),
  );
  printList(
    "failed",
    all.flatMap(({ runtime, file, failures }) =>
      failures.flatMap(({ name, message }) => [`${runtime} ${file}: ${name}`, ...gistOf(message)]),
    ),
  );
}

/** Prints the last lines, which CI reads. @returns whether the run has passed */
export function printTotals(results: readonly Result[]): boolean {
  for (const [runtime, some] of Map.groupBy(results, ({ job }) => job.runtime)) {
    const { passed, failed, skipped } = sumsOf(some.flatMap(({ reports }) => reports));
    console.log(`${runtime}: ${passed} passed, ${failed} failed, ${skipped} skipped`);
  }
  const total = sumsOf(results.flatMap(({ reports }) => reports));
  if (total.passed + total.failed === 0) {
    console.log("no test ran");
    total.failed = 1;
  }
  console.log(`${total.passed} passed, ${total.failed} failed`);
  return total.failed === 0;
}

export function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) console.log(`${title}:\n${lines.join("\n").replaceAll(/^/gm, "    ")}`);
}

function costOf({ ms, cpuMs, longestStallMs }: Result): string {
  const cores = cpuMs === null ? "" : ` on ${(cpuMs / ms).toFixed(2)} cores`;
  return `${seconds(ms)}${cores}, longest stall ${seconds(longestStallMs)}`;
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

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
