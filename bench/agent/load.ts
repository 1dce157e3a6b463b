// Runs the load generators wrk and dnsperf, and measures a process's resource use.
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const CONNECTIONS = 32;
/** The core that load generators are pinned to. */
export const LOAD_CORE = "1";

/** Runs a load generator to completion and returns its output. */
function run(command: string, args: readonly string[], core: string | null = LOAD_CORE): Promise<string> {
  const [program, ...rest] = core === null ? [command, ...args] : ["taskset", "-c", core, command, ...args];
  return new Promise((resolve, reject) => {
    const child = spawn(program as string, rest, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (chunk) => {
      output += String(chunk);
    });
    child.once("error", reject);
    child.once("close", (code) => {
      if (code === 0) resolve(output);
      else reject(new Error(`${command} exited with code ${code}: is it installed?`));
    });
  });
}

async function withFile<T>(content: string, use: (path: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "bench-"));
  const path = join(folder, "work");
  writeFileSync(path, content);
  try {
    return await use(path);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const figure = (pattern: RegExp, output: string): number => Number(pattern.exec(output)?.[1] ?? Number.NaN);

/**
 * Measures requests per second. `core` overrides the core that wrk is pinned to, and null turns pinning off.
 * @throws Error if any request fails, because the rate would be meaningless.
 */
export function wrk(
  base: string,
  script: string,
  seconds: number,
  { connections = CONNECTIONS, core = LOAD_CORE }: { connections?: number; core?: string | null } = {},
): Promise<number> {
  return withFile(script, async (path) => {
    const output = await run("wrk", ["-t1", `-c${connections}`, `-d${seconds}s`, "-s", path, base], core);
    const bad = figure(/Non-2xx or 3xx responses: (\d+)/, output);
    if (bad > 0) throw new Error(`${bad} requests failed:\n${output}`);
    return figure(/Requests\/sec:\s+([\d.]+)/, output);
  });
}

/** Measures DNS answers per second. */
export function dnsperf(
  port: number,
  question: string,
  seconds: number,
  mode: "udp" | "tcp" | "dot" = "udp",
): Promise<number> {
  return withFile(`${question}\n`, async (path) =>
    figure(
      /Queries per second:\s+([\d.]+)/,
      await run("dnsperf", [
        "-m",
        mode,
        "-s",
        "127.0.0.1",
        "-p",
        String(port),
        "-d",
        path,
        "-l",
        String(seconds),
        "-c",
        "8",
        "-q",
        "64",
      ]),
    ),
  );
}

/** Returns a process's resident memory. With `VmHWM`, it returns the peak. */
export function residentMiB(pid: number, field: "VmRSS" | "VmHWM" = "VmRSS"): number {
  return figure(new RegExp(`${field}:\\s+(\\d+)`), readFileSync(`/proc/${pid}/status`, "utf8")) / 1024;
}

/** Linux counts processor time in hundredths of a second. */
const TICK_MS = 10;

/** Returns the CPU time used so far by all threads of a process. */
export function processorMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}
