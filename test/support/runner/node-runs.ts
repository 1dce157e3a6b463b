// Runs test files on Node. Several can share a process, because loading and optimizing the sources again takes longer
// than most files' tests. If that process dies, the file that was at work fails, and a new one runs the files after it.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type EventData, run } from "node:test";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import "../environment.ts";
import { emptyReport, type FileReport, type Run, WHOLE_FILE } from "./reports.ts";
import { root } from "../suites.ts";

/** The time limit for one process. It is generous, because the machine may be busy. */
export const PROCESS_LIMIT_MS: number = 20 * 60_000;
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

/** Runs files in this order. No test runs twice. */
export async function runOnNode(files: readonly string[], limitMs: number = PROCESS_LIMIT_MS): Promise<Run> {
  if (files.length <= 1) return files.length === 0 ? { reports: [], output: "" } : runAlone(files[0]!, limitMs);
  const dir = mkdtempSync(join(tmpdir(), "proconsul-joined-"));
  const [module, progress] = [join(dir, "joined.mjs"), join(dir, "progress.json")];
  writeFileSync(module, joined(files, progress));
  writeFileSync(progress, JSON.stringify({ stage: "loading", at: 0 }));
  const reports = files.map(emptyReport);
  const { output, ending } = await collect(module, reports, [...LARGE_HEAP, ...NODE_FLAGS], limitMs);
  const { stage, at } = JSON.parse(readFileSync(progress, "utf8")) as Progress;
  rmSync(dir, { recursive: true });

  if (stage === "done") {
    for (const report of reports) requireTests(report);
    if (ending !== null)
      reports.push({ ...emptyReport("the joined files"), failures: [{ name: "their process", message: ending }] });
    return { reports, output };
  }
  const finished = stage === "loading" ? [] : reports.slice(0, at);
  for (const report of finished) requireTests(report);
  const crashed = stage === "loading" ? emptyReport(files[at]!) : reports[at]!;
  crashed.failures.push({ name: WHOLE_FILE, message: ending ?? "it ended its process" });
  const rest = await runOnNode(stage === "loading" ? files.toSpliced(at, 1) : files.slice(at + 1), limitMs);
  return { reports: [...finished, crashed, ...rest.reports], output: rest.output + output };
}

async function runAlone(file: string, limitMs: number): Promise<Run> {
  const report = emptyReport(file);
  const { output, ending, isComplete } = await collect(resolve(root, file), [report], NODE_FLAGS, limitMs);
  if (ending !== null || !isComplete)
    report.failures.push({ name: WHOLE_FILE, message: ending ?? "it has no test, or ended its process" });
  requireTests(report);
  return { reports: [report], output };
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
 * Runs a module in a process of its own, and adds each result to its file's report.
 * @returns in `ending`, how the process failed apart from its tests
 */
async function collect(path: string, reports: readonly FileReport[], execArgv: string[], limitMs: number) {
  let report: FileReport | undefined = reports[0];
  const result = { output: "", ending: null as string | null, isComplete: false };
  // Node's own `timeout` is for each test. It does not end a process that a failed test has left with open handles.
  const signal = AbortSignal.timeout(limitMs);
  for await (const { type, data } of run({ files: [path], execArgv, signal })) {
    if (type === "test:stdout" || type === "test:stderr") {
      result.output += data.message;
    } else if (type === "test:diagnostic" && data.message.startsWith("Error: ")) {
      // An uncaught error is reported in this way.
      result.output += `${data.message}\n`;
    } else if (type === "test:summary" && data.file !== undefined) {
      result.isComplete = true;
    } else if (type === "test:pass" || type === "test:fail") {
      const error = type === "test:fail" ? data.details.error : null;
      if (data.name === path) result.ending = error && endingOf(error);
      else if (!data.name.startsWith(NEXT_FILE)) add(report, data, error);
      // If that test fails, Node has cancelled all that are left.
      else report = error === null ? reports[Number(data.name.slice(NEXT_FILE.length))] : undefined;
    }
  }
  if (signal.aborted) result.ending = `its process did not end within ${limitMs / 1000} s`;
  return result;
}

function add(report: FileReport | undefined, test: EventData.TestPass | EventData.TestFail, error: Error | null): void {
  if (report === undefined) return;
  const { name, nesting, details } = test;
  const skip = test.skip ?? test.todo;
  if (nesting === 0) report.names.push(name);
  if (error !== null) {
    const { cause = error.message, failureType } = error as Error & { failureType?: string };
    if (failureType !== "subtestsFailed")
      report.failures.push({ name, message: typeof cause === "string" ? cause : inspect(cause) });
  } else if (skip !== undefined && skip !== false) report.skips.push({ name, reason: skip === true ? "" : skip });
  else if (details.type !== "suite") report.passed += 1;
}

function endingOf({ message, signal, exitCode }: Error & { signal?: string | null; exitCode?: number | null }): string {
  return signal || exitCode ? `its process ended with ${signal ?? exitCode}` : message;
}
