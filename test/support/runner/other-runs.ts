// Runs a test file on Bun or Deno, with that runtime's own runner. Each file has a process of its own, because these
// runners write their report only at the end, so a crash would lose the results of all files.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseJunit } from "./junit.ts";
import { PROCESS_LIMIT_MS } from "./node-runs.ts";
import { type Run, WHOLE_FILE } from "./reports.ts";
import { root } from "../suites.ts";

/** Bun's own limit for one test is five seconds. */
const TEST_LIMIT_MS = 300_000;

/** The arguments with which each runtime runs tests and writes a report. */
export const OTHERS: ReadonlyMap<string, (report: string) => string[]> = new Map([
  ["bun", (report) => ["test", `--timeout=${TEST_LIMIT_MS}`, "--reporter=junit", `--reporter-outfile=${report}`]],
  ["deno", (report) => ["test", "-A", "--no-check", `--junit-path=${report}`]],
]);

export async function runOnOther(runtime: string, file: string): Promise<Run> {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-report-"));
  const xml = join(dir, "junit.xml");
  const child = spawn(join(root, "node_modules/.bin", runtime), [...OTHERS.get(runtime)!(xml), resolve(root, file)], {
    cwd: root,
    env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" },
    stdio: ["ignore", "pipe", "pipe"],
    timeout: PROCESS_LIMIT_MS,
    killSignal: "SIGKILL",
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => (output += chunk.toString()));
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  const report = parseJunit(file, existsSync(xml) ? readFileSync(xml, "utf8") : "");
  rmSync(dir, { recursive: true });
  if (report.failures.length === 0 && (code !== 0 || report.names.length === 0)) {
    const how = child.killed ? "ran out of time" : `ended with ${signal ?? code}`;
    report.failures.push({ name: WHOLE_FILE, message: `its process ${how}, and reported ${report.passed} tests` });
  }
  return { reports: [report], output };
}
