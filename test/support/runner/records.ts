// Keeps a folder for each of the latest runs, with a line of JSON for each job and the logs of those that failed.
import { hash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Job } from "./jobs.ts";
import type { FileReport } from "./reports.ts";
import { hasFailed, type Result } from "./results.ts";

const RUNS_KEPT = 20;
const RUN_NAME = /^\d{4}-\d\d-\d\dT[\d-]+Z-\d+$/;

export interface JobRecord extends Pick<Result, "ms" | "cpuMs" | "longestStallMs"> {
  title: string;
  /** True if it ran only to explain a failure. */
  isRerun: boolean;
  failures: { file: string; name: string; message: string }[];
  /** Equal for runs of the same tests on the same commit. Absent if files had uncommitted changes. */
  key?: string | undefined;
  reports?: FileReport[];
}

export class Records {
  /** This run's folder. */
  readonly dir: string;
  /** The jobs of earlier runs, oldest first. */
  readonly earlier: readonly JobRecord[];
  readonly #subject: string | null;
  #logs = 0;

  /** @param subject the commit, and all else on which a verdict depends. Without it, nothing can be resumed. */
  constructor(parent: string, subject: string | null = null) {
    this.#subject = subject;
    mkdirSync(parent, { recursive: true });
    const runs = readdirSync(parent)
      .filter((name) => RUN_NAME.test(name))
      .sort();
    for (const name of runs.slice(0, 1 - RUNS_KEPT)) rmSync(join(parent, name), { recursive: true, force: true });
    this.earlier = runs
      .map((name) => join(parent, name, "jobs.jsonl"))
      .flatMap((path) => (existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : []))
      .map((line) => JSON.parse(line) as JobRecord);
    this.dir = join(parent, `${new Date().toISOString().replaceAll(/[:.]/g, "-")}-${process.pid}`);
  }

  /** The earlier results of a job on this subject, oldest first. A rerun only explains a failure, so it is left out. */
  resultsOf(job: Job): Result[] {
    const wanted = this.#keyOf(job);
    return this.earlier
      .filter(({ key, isRerun }) => key !== undefined && key === wanted && !isRerun)
      .map(({ ms, cpuMs, longestStallMs, reports = [] }) => ({
        job,
        reports,
        ms,
        cpuMs,
        longestStallMs,
        missedBounds: [],
        output: "",
        agentLogs: "",
      }));
  }

  #keyOf({ title, files }: Job): string | undefined {
    return this.#subject === null ? undefined : hash("sha256", JSON.stringify([this.#subject, title, files]));
  }

  add({ job, reports, ms, cpuMs, longestStallMs, output, agentLogs }: Result, isRerun = false): void {
    const { title } = job;
    const failures = reports.flatMap(({ file, failures }) => failures.map((failure) => ({ file, ...failure })));
    const record: JobRecord = { title, ms, cpuMs, longestStallMs, isRerun, failures, key: this.#keyOf(job), reports };
    mkdirSync(this.dir, { recursive: true });
    appendFileSync(join(this.dir, "jobs.jsonl"), `${JSON.stringify(record)}\n`);
    if (!hasFailed(reports)) return;
    const name = `${++this.#logs}-${title.replaceAll(/\W+/g, "-").slice(0, 100)}.log`;
    writeFileSync(join(this.dir, name), `== its output\n${output}\n== its agents, by process ID\n${agentLogs}`);
  }
}
