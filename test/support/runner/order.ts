// Puts the jobs that are most likely to fail first, so that a fault shows early.
import { spawnSync } from "node:child_process";
import { importsOf, needsOf, root } from "../suites.ts";
import type { Job } from "./jobs.ts";
import type { JobRecord } from "./records.ts";

/** The files that differ from the remote's main branch, or else those of the last commit. There are none without git. */
export function changedFiles(): Set<string> {
  const [base = "HEAD"] = git("merge-base", "HEAD", "origin/main");
  const changed = [...git("diff", "--name-only", base), ...git("ls-files", "--others", "--exclude-standard")];
  return new Set(changed.length > 0 ? changed : git("diff", "--name-only", "HEAD~"));
}

/** The commit that is checked out, or null if any file differs from it. */
export function cleanCommit(): string | null {
  return git("status", "--porcelain").length > 0 ? null : (git("rev-parse", "HEAD")[0] ?? null);
}

function git(...words: string[]): string[] {
  const { status, stdout } = spawnSync("git", words, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.split("\n").slice(0, -1) : [];
}

/** Changed and lately failed jobs come first. Then long ones precede short ones, so that no core idles at the end. */
export function inOrder(jobs: readonly Job[], changed: ReadonlySet<string>, earlier: readonly JobRecord[]): Job[] {
  const failed = new Set(earlier.flatMap(({ failures }) => failures.map(({ file }) => file)));
  const lastMs = new Map(earlier.map(({ title, ms }) => [title, ms]));
  const isSuspect = (file: string) => failed.has(file) || [file, ...importsOf(file)].some((each) => changed.has(each));
  return jobs
    .map((job) => ({ job, suspicion: Number(job.files.some(isSuspect)), ms: lastMs.get(job.title) ?? guessedMs(job) }))
    .sort((a, b) => b.suspicion - a.suspicion || b.ms - a.ms)
    .map(({ job }) => job);
}

/** Only long files declare their cores. */
const guessedMs = ({ files }: Job): number => (needsOf(files[0]!).cores === null ? 1000 * files.length : 30_000);
