// Runs all jobs, phase by phase, and explains their failures. No second attempt changes a verdict.
import { type Job, jobFor, PHASES } from "./jobs.ts";
import { besideLoops } from "./load.ts";
import { takeChildrenCpuMs } from "./processes.ts";
import type { Records } from "./records.ts";
import { JOINED_FILES, refuseSkips, requireSameTests } from "./reports.ts";
import { hasFailed, type Result, runJob } from "./results.ts";
import { schedule } from "./schedule.ts";

/** More failures than these most likely have one cause. The time bounds how much later the verdict comes. */
const RERUNS = { count: 5, ms: 5 * 60_000 };

export interface RunOptions {
  cores: number;
  /** How many busy loops run beside the jobs, except those that run alone. */
  loops: number;
  /** See `schedule`. */
  watchIdle?: (() => Promise<boolean>) | undefined;
  refusesSkips: boolean;
  /** Runs the other tests even if a check that runs first has failed. */
  keepsGoing?: boolean;
  /** Runs a job alone if it has missed a time bound, and nothing else has failed. */
  decidesBounds?: boolean;
  /** Takes over the results of jobs that have passed on this commit. */
  resumes?: boolean;
  records: Records;
  onResult(result: Result): void;
}

/** @returns the results, and sentences about their failures and about resumed jobs */
export async function runAll(
  jobs: readonly Job[],
  options: RunOptions,
): Promise<{ results: Result[]; notes: string[] }> {
  const { results, notes } = options.resumes ? resume(jobs, options.records) : { results: [], notes: [] };
  const done = new Set(results.map(({ job }) => job));
  const waiting = jobs.filter((job) => !done.has(job));
  const run = async (job: Job): Promise<void> => {
    const result = await judged(job, options);
    if (result.missedBounds.length > 0) {
      notes.push(`${job.title} missed a time bound beside other jobs (${result.missedBounds[0]}).`);
      if (options.decidesBounds && !hasFailed(result.reports))
        return void waiting.push({ ...job, cores: Infinity, phase: "alone" });
    }
    results.push(result);
    options.records.add(result);
    options.onResult(result);
  };
  for (const phase of PHASES) {
    const some = waiting.filter((job) => job.phase === phase);
    if (some.length === 0) continue;
    // The build and the busy loops belong to no job.
    takeChildrenCpuMs();
    if (phase === "alone") await schedule(some, options.cores, run);
    else await besideLoops(options.loops, () => schedule(some, options.cores, run, options.watchIdle));
    if (phase === "first" && !options.keepsGoing && results.some(({ reports }) => hasFailed(reports)))
      return { results, notes: ["A check that runs first has failed, so no other test ran."] };
  }
  takeChildrenCpuMs();
  notes.push(...(await rerunAlone(results, options)));
  compareWithNode(results);
  return { results, notes };
}

function resume(jobs: readonly Job[], records: Records): { results: Result[]; notes: string[] } {
  const results: Result[] = [];
  const notes: string[] = [];
  for (const job of jobs) {
    const earlier = records.resultsOf(job);
    const last = earlier.at(-1);
    if (last !== undefined && !hasFailed(last.reports)) results.push(last);
    if (earlier.some(({ reports }) => hasFailed(reports))) notes.push(`${job.title} has failed before on this commit.`);
  }
  return { results, notes: [`${results.length} of ${jobs.length} jobs had passed, and did not run again.`, ...notes] };
}

async function judged(job: Job, { refusesSkips }: RunOptions): Promise<Result> {
  const result = await runJob(job);
  // Only Node reports why it skips. A missing program shows there, because Node runs every file.
  if (refusesSkips && job.runtime === "node") for (const report of result.reports) refuseSkips(report);
  return result;
}

async function rerunAlone(results: readonly Result[], options: RunOptions): Promise<string[]> {
  const failed = new Map<string, { job: Job; ms: number }>();
  for (const {
    job: { runtime, files, only, phase },
    reports,
    ms,
  } of results)
    for (const { file, failures } of reports) {
      if (failures.length === 0 || file === JOINED_FILES || phase === "alone") continue;
      const job = jobFor(runtime, file, only);
      failed.set(job.title, { job, ms: ms / files.length });
    }
  const left = { ...RERUNS };
  const notes: string[] = [];
  for (const { job, ms } of failed.values()) {
    if (left.count === 0 || ms > left.ms) {
      notes.push(`${job.title} was not tried alone, to save time.`);
      continue;
    }
    const rerun = await judged(job, options);
    options.records.add(rerun, true);
    left.count -= 1;
    left.ms -= rerun.ms;
    const verdict = hasFailed(rerun.reports)
      ? "fails alone too"
      : "passes alone, so it fails only under load or by chance";
    notes.push(`${job.title} ${verdict}.`);
  }
  return notes;
}

function compareWithNode(results: readonly Result[]): void {
  const { node = [], others = [] } = Object.groupBy(results, ({ job }) => (job.runtime === "node" ? "node" : "others"));
  const onNode = new Map(node.flatMap(({ reports }) => reports).map((report) => [report.file, report]));
  for (const report of others.flatMap(({ reports }) => reports))
    if (onNode.has(report.file)) requireSameTests(report, onNode.get(report.file)!);
}
