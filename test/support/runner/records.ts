// Keeps a folder for each of the latest runs, with a line of JSON for each job and the logs of those that failed.
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasFailed, type Result } from "./results.ts";

const RUNS_KEPT = 20;
const RUN_NAME = /^\d{4}-\d\d-\d\dT[\d-]+Z-\d+$/;

export interface JobRecord extends Pick<Result, "ms" | "cpuMs" | "longestStallMs"> {
  title: string;
  /** True if it ran only to explain a failure. */
  isRerun: boolean;
  failures: { file: string; name: string; message: string }[];
}

export class Records {
  /** This run's folder. */
  readonly dir: string;
  /** The jobs of earlier runs, oldest first. */
  readonly earlier: readonly JobRecord[];
  #logs = 0;

  constructor(parent: string) {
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

  add({ job: { title }, reports, ms, cpuMs, longestStallMs, output, agentLogs }: Result, isRerun = false): void {
    const failures = reports.flatMap(({ file, failures }) => failures.map((failure) => ({ file, ...failure })));
    const record: JobRecord = { title, ms, cpuMs, longestStallMs, isRerun, failures };
    mkdirSync(this.dir, { recursive: true });
    appendFileSync(join(this.dir, "jobs.jsonl"), `${JSON.stringify(record)}\n`);
    if (!hasFailed(reports)) return;
    const name = `${++this.#logs}-${title.replaceAll(/\W+/g, "-").slice(0, 100)}.log`;
    writeFileSync(join(this.dir, name), `== its output\n${output}\n== its agents, by process ID\n${agentLogs}`);
  }
}
