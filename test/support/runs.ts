// Runs test files: one per process on Node, or many per process on Bun and Deno, with their own runners. The results
// have the same format for all three.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, relative, resolve as resolvePath } from "node:path";
import { run } from "node:test";
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";
import "./environment.ts";
import { type FileReport, count, parseJunit } from "./junit.ts";

export const root: string = fileURLToPath(new URL("../../", import.meta.url));
/** The time limit for one process. It is generous, because the machine may be busy. */
const PROCESS_LIMIT_MS = 20 * 60_000;
/** The time limit for one test, on runtimes that enforce one. */
const TEST_LIMIT_MS = 300_000;
/** Agents make much short-lived garbage, which a larger young generation collects less often. */
const YOUNG_GENERATION = "--min-semi-space-size=32";
const OLD_GENERATION = "--initial-old-space-size=512";
/**
 * Joined files have a large heap, which V8 would otherwise mark in full after every 64 MB of buffers. Other processes do
 * without, because these flags keep Node from using the compiled code of its own modules.
 */
const LARGE_HEAP = [OLD_GENERATION, "--external-memory-accounted-in-global-limit"];
const DENO_FLAGS = `--v8-flags=${YOUNG_GENERATION},${OLD_GENERATION}`;
const PRELOADED = ["quick-imports.ts", "untracked-promises.ts"];
const NODE_FLAGS = [YOUNG_GENERATION, ...PRELOADED.map((name) => `--import=${new URL(name, import.meta.url).href}`)];

/** The result of running some files. */
export interface Run {
  reports: FileReport[];
  /** The output of the tests and their runner. */
  output: string;
  tookMs: number;
}

/**
 * Runs one file under Node, in a process of its own. A path is relative to the project's folder.
 * @param title names a module that joins several files
 */
export async function runUnderNode(file: string, title: string = file): Promise<Run> {
  const report: FileReport = { file: title, passed: 0, skipped: 0, failures: [], names: new Map() };
  const path = resolvePath(root, file);
  const startMs = performance.now();
  let output = "";
  let hasTests = false;
  const execArgv = title === file ? NODE_FLAGS : [...LARGE_HEAP, ...NODE_FLAGS];
  for await (const { type, data } of run({ files: [path], execArgv, timeout: PROCESS_LIMIT_MS })) {
    if (type === "test:stdout" || type === "test:stderr") {
      output += data.message;
    } else if (type === "test:diagnostic") {
      // An uncaught error is reported in this way.
      if (data.message.startsWith("Error: ")) output += `${data.message}\n`;
    } else if (type === "test:pass" || type === "test:fail") {
      // A file that crashed is reported as a test named by its path.
      const isFile = data.name === path;
      if (data.nesting === 0 && !isFile) count(report.names, data.name);
      if (type === "test:pass" || data.details.error.failureType === "subtestsFailed") continue;
      const { cause, message } = data.details.error;
      const said = cause === undefined ? message : typeof cause === "string" ? cause : inspect(cause);
      const where = data.file === undefined || data.file === path ? "" : ` (${relative(root, data.file)})`;
      report.failures.push({ name: isFile ? "the file itself" : data.name + where, message: said });
    } else if (type === "test:summary" && data.file !== undefined) {
      const { counts } = data;
      hasTests = counts.tests > 0;
      // A todo test counts as skipped.
      Object.assign(report, { passed: counts.passed, skipped: counts.skipped + counts.todo });
    }
  }
  // Node reports a file that ran no test, or that ended its own process with 0, as one test that passed.
  if (!hasTests && report.failures.length === 0)
    report.failures.push({ name: "the file itself", message: "it has no test, or ended before they had run" });
  return { reports: [report], output, tookMs: performance.now() - startMs };
}

/** The other runtimes' commands that run test files and write a report. */
export const OTHERS: ReadonlyMap<string, (report: string) => string[]> = new Map([
  ["deno", (report) => ["deno", "test", "-A", "--no-check", DENO_FLAGS, `--junit-path=${report}`]],
  [
    "bun",
    (report) => ["bun", "test", `--timeout=${TEST_LIMIT_MS}`, "--reporter=junit", `--reporter-outfile=${report}`],
  ],
]);

/** Runs files in one process of another runtime; `report` is a path for the runtime's report. */
export async function runUnder(runtime: string, files: readonly string[], report: string): Promise<Run> {
  const startMs = performance.now();
  const [program, ...words] = OTHERS.get(runtime)?.(report) ?? [];
  const { code, output } = await capture(join(root, "node_modules/.bin", program as string), [
    ...words,
    ...files.map((name) => resolvePath(root, name)),
  ]);
  const reports = readReport(report);
  if (reports.length === 0 || (code !== 0 && reports.every(({ failures }) => failures.length === 0))) {
    const how = code === null ? "did not start, or was ended by a signal" : `ended with ${code}`;
    const message = `it ${how}${reports.length === 0 ? ", and reported nothing" : ""}`;
    const failures = [{ name: "the runner itself", message }];
    reports.push({ file: "all files", passed: 0, skipped: 0, failures, names: new Map() });
  }
  return { reports, output, tookMs: performance.now() - startMs };
}

function readReport(path: string): FileReport[] {
  try {
    return parseJunit(readFileSync(path, "utf8"));
  } catch {
    return [];
  }
}

function capture(program: string, words: readonly string[]): Promise<{ code: number | null; output: string }> {
  const child = spawn(program, words, {
    cwd: root,
    env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  const collect = (chunk: Buffer): void => void (output += chunk.toString());
  child.stdout.on("data", collect);
  child.stderr.on("data", collect);
  const timer = setTimeout(() => {
    output += `\nended after ${PROCESS_LIMIT_MS / 60_000} minutes, which is the limit`;
    child.kill("SIGKILL");
  }, PROCESS_LIMIT_MS);
  return new Promise((resolve) => {
    const ended = (code: number | null, signal?: NodeJS.Signals | null): void => {
      clearTimeout(timer);
      if (signal) output += `\nended by ${signal}`;
      resolve({ code, output });
    };
    child.once("error", (error) => {
      output += String(error);
      ended(null);
    });
    child.once("close", ended);
  });
}
