// Runs one job, and gathers all that is known about it.
import { MISSED_BOUNDS } from "../time-bounds.ts";
import type { Job } from "./jobs.ts";
import { runOnNode } from "./node-runs.ts";
import { runOnOther } from "./other-runs.ts";
import { emptyReport, type FileReport, JOINED_FILES } from "./reports.ts";
import { Sandbox } from "./sandbox.ts";

export interface Result {
  job: Job;
  reports: FileReport[];
  ms: number;
  /** With the programs that it started and waited for. Null where the system does not tell. */
  cpuMs: number | null;
  /** How late a timer was at worst, in the process of the tests. */
  longestStallMs: number;
  /** The time bounds that it missed beside other jobs. */
  missedBounds: string[];
  output: string;
  /** Kept only if the job failed. */
  agentLogs: string;
}

export const hasFailed = (reports: readonly FileReport[]): boolean =>
  reports.some(({ failures }) => failures.length > 0);

export async function runJob(job: Job, sandbox: Sandbox = new Sandbox()): Promise<Result> {
  const { runtime, files, only } = job;
  const fromMs = performance.now();
  sandbox.env[MISSED_BOUNDS] = job.phase === "alone" ? "" : sandbox.path("missed-bounds");
  try {
    const reports = await (runtime === "node"
      ? runOnNode(sandbox, files, only)
      : runOnOther(sandbox, runtime, files[0]!));
    const { leftovers, cpuMs, output } = sandbox;
    // A failed test often cannot clean up, and its own failure says more.
    if (leftovers.length > 0 && !hasFailed(reports)) {
      if (files.length > 1) reports.push(emptyReport(JOINED_FILES));
      reports.at(-1)!.failures.push({ name: "it leaves nothing behind", message: leftovers.join("\n") });
    }
    const longestStallMs = Math.max(...sandbox.read("stalls").split("\n").map(Number));
    const agentLogs = hasFailed(reports) ? sandbox.read("agents.log") : "";
    const missedBounds = sandbox.read("missed-bounds").split("\n").slice(0, -1);
    const ms = Math.round(performance.now() - fromMs);
    return { job, reports, ms, cpuMs, longestStallMs, missedBounds, output, agentLogs };
  } finally {
    sandbox.remove();
  }
}
