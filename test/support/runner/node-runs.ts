// Runs test files on Node. Several can share a process, because loading and optimizing the sources again takes longer
// than most files' tests. If that process dies, the file that was at work fails, and a new one runs the files after it.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../suites.ts";
import type { TestResult } from "./node-reporter.ts";
import { emptyReport, type FileReport, JOINED_FILES, WHOLE_FILE } from "./reports.ts";
import { OBSERVER, type Sandbox } from "./sandbox.ts";

/** Agents make much short-lived garbage, which a larger young generation collects less often. */
const NODE_FLAGS = ["--min-semi-space-size=32", `--import=${new URL("untracked-promises.ts", import.meta.url).href}`];
/** Joined files have a large heap, which V8 would otherwise mark in full after every 64 MB of buffers. */
const LARGE_HEAP = ["--initial-old-space-size=512", "--external-memory-accounted-in-global-limit"];
/** Starts the name of the test that stands before each joined file's own. */
const NEXT_FILE = "next file: ";

/** What a process of joined files last began. It writes that to the disk, so that it is known after a crash. */
interface Progress {
  stage: "loading" | "testing" | "done";
  at: number;
}

/** Runs files in this order. No test runs twice. @param only the title of the one test to run, in a single file */
export async function runOnNode(sandbox: Sandbox, files: readonly string[], only?: string): Promise<FileReport[]> {
  if (files.length <= 1) return files.length === 0 ? [] : [await runAlone(sandbox, files[0]!, only)];
  writeFileSync(sandbox.path("joined.mjs"), joined(files, sandbox.path("progress.json")));
  writeFileSync(sandbox.path("progress.json"), JSON.stringify({ stage: "loading", at: 0 }));
  const reports = files.map(emptyReport);
  const ending = await collect(sandbox, [...LARGE_HEAP, sandbox.path("joined.mjs")], reports);
  const { stage, at } = JSON.parse(sandbox.read("progress.json")) as Progress;

  if (stage === "done") {
    for (const report of reports) requireTests(report);
    if (ending !== null)
      reports.push({ ...emptyReport(JOINED_FILES), failures: [{ name: "their process", message: ending }] });
    return reports;
  }
  const finished = stage === "loading" ? [] : reports.slice(0, at);
  for (const report of finished) requireTests(report);
  const crashed = stage === "loading" ? emptyReport(files[at]!) : reports[at]!;
  crashed.failures.push({ name: WHOLE_FILE, message: ending ?? "it ended its process" });
  const rest = await runOnNode(sandbox, stage === "loading" ? files.toSpliced(at, 1) : files.slice(at + 1));
  return [...finished, crashed, ...rest];
}

async function runAlone(sandbox: Sandbox, file: string, only?: string): Promise<FileReport> {
  const report = emptyReport(file);
  const filter = only === undefined ? [] : [`--test-name-pattern=^${only.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&")}$`];
  const ending = await collect(sandbox, [...filter, resolve(root, file)], [report]);
  if (ending !== null) report.failures.push({ name: WHOLE_FILE, message: ending });
  requireTests(report);
  return report;
}

function requireTests({ names, failures }: FileReport): void {
  if (names.length + failures.length === 0) failures.push({ name: WHOLE_FILE, message: "it reported no test" });
}

/**
 * No test starts until all files have loaded, because Node runs the `after` hooks as soon as it has no test left. Between
 * two files it waits for a turn of the event loop, in which the results so far leave the process.
 */
const joined = (files: readonly string[], progress: string): string => `import { writeFileSync } from "node:fs";
import { before, test } from "node:test";
import { setImmediate } from "node:timers/promises";
const note = (stage, at) => writeFileSync(${JSON.stringify(progress)}, JSON.stringify({ stage, at }));
const next = (stage, at) => void test("${NEXT_FILE}" + at, () => setImmediate().then(() => note(stage, at)));
const urls = ${JSON.stringify(files.map((file) => pathToFileURL(resolve(root, file))))};
const loaded = Promise.withResolvers();
before(() => loaded.promise);
for (const [at, url] of urls.entries()) {
  note("loading", at);
  next("testing", at);
  await import(url).catch((error) => void test("loading", () => Promise.reject(error)));
}
next("done", urls.length - 1);
loaded.resolve();
`;

/**
 * Runs Node with these words, and adds each result to its file's report.
 * @returns how the process failed apart from its tests, or null
 */
async function collect(sandbox: Sandbox, words: string[], reports: readonly FileReport[]): Promise<string | null> {
  const reporter = new URL("node-reporter.ts", import.meta.url);
  reporter.searchParams.set("to", sandbox.path("results"));
  writeFileSync(sandbox.path("results"), "");
  const flags = [...NODE_FLAGS, `--import=${OBSERVER}`, `--test-reporter=${reporter}`];
  const { code, how, isTimedOut } = await sandbox.run(process.execPath, [...flags, ...words]);
  const lines = sandbox.read("results").split("\n").slice(0, -1);
  const results = lines.map((line) => JSON.parse(line) as TestResult | null);

  let report: FileReport | undefined = reports[0];
  const others: string[] = [];
  for (const result of results.filter((each) => each !== null)) {
    const { name, outcome, message } = result;
    // If such a test fails, Node has cancelled all that are left.
    if (name.startsWith(NEXT_FILE))
      report = outcome === "passed" ? reports[Number(name.slice(NEXT_FILE.length))] : undefined;
    else if (report !== undefined) add(report, result);
    else if (outcome === "failed") others.push(`${name}: ${message}`);
  }
  if (isTimedOut) return how;
  if (results.at(-1) !== null) return code === 0 ? "it has no test, or ended its process" : how;
  if (others.length > 0) return others[0]!;
  const isExplained = code === 1 && reports.some(({ failures }) => failures.length > 0);
  return code === 0 || isExplained ? null : how;
}

function add(report: FileReport, { name, isTopLevel, outcome, message }: TestResult): void {
  if (isTopLevel) report.names.push(name);
  if (outcome === "failed") report.failures.push({ name, message });
  else if (outcome === "skipped") report.skips.push({ name, reason: message });
  else if (outcome === "passed") report.passed += 1;
}
