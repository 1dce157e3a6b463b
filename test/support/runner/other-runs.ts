// Runs a test file on Bun or Deno, with that runtime's own runner. Each file has a process of its own, because these
// runners write their report only at the end, so a crash would lose the results of all files.
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { runtimeProgram } from "../runtime-program.ts";
import { root } from "../suites.ts";
import { parseJunit } from "./junit.ts";
import { type FileReport, WHOLE_FILE } from "./reports.ts";
import { OBSERVER, type Sandbox } from "./sandbox.ts";

/** Bun's own limit for one test is five seconds. */
const TEST_LIMIT_MS = 300_000;

/** The arguments with which each runtime runs tests and writes a report. */
export const OTHERS: ReadonlyMap<string, (report: string) => string[]> = new Map([
  ["bun", (report) => ["test", `--timeout=${TEST_LIMIT_MS}`, "--reporter=junit", `--reporter-outfile=${report}`]],
  ["deno", (report) => ["test", "-A", "--no-check", `--junit-path=${report}`]],
]);

export async function runOnOther(sandbox: Sandbox, runtime: string, file: string): Promise<FileReport[]> {
  const flags = [...OTHERS.get(runtime)!(sandbox.path("junit.xml")), `--preload=${fileURLToPath(OBSERVER)}`];
  const program = runtimeProgram(runtime as "bun" | "deno");
  const { code, how, isTimedOut } = await sandbox.run(program, [...flags, resolve(root, file)]);
  const report = parseJunit(file, sandbox.read("junit.xml"));
  if (isTimedOut || (report.failures.length === 0 && (code !== 0 || report.names.length === 0)))
    report.failures.push({ name: WHOLE_FILE, message: `${how}, and reported ${report.passed} tests` });
  return [report];
}
