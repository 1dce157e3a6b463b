// Runs suites of tests. The last line is "N passed, N failed". test/README.md describes the suites and the flags.
//
//   node test/run.ts [--suite quick,programs,safety,slow] [--runtime node,bun,deno] [--everywhere] [--no-skips]
//                    [--changed] [--repeat N] [--load] [--keep-going] [--resume] [part of a path …]
import { chmodSync, mkdtempSync } from "node:fs";
import { availableParallelism, cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildPage } from "../scripts/page.ts";
import { buildForAll, compileCache } from "./support/built.ts";
import { removeDir } from "./support/eventually.ts";
import { jobsOn, needsBuild } from "./support/runner/jobs.ts";
import { changedFiles, cleanCommit, inOrder } from "./support/runner/order.ts";
import { OTHERS } from "./support/runner/other-runs.ts";
import { printList, printResult, printSummary, printTotals } from "./support/runner/printing.ts";
import { Records } from "./support/runner/records.ts";
import { runAll } from "./support/runner/run-all.ts";
import { exitAfterJobs } from "./support/runner/sandbox.ts";
import { watchIdleCores } from "./support/runner/schedule.ts";
import { dependsOnRuntime, filesOfTests, isPortable, root, suiteOf, SUITES } from "./support/suites.ts";

/** More jobs at once would need more memory than a laptop has. */
const CORES_MAX = 8;
const LOOPS_PER_CORE = 2;

const { values: flags, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string", default: "quick" },
    runtime: { type: "string", default: "node,bun,deno" },
    everywhere: { type: "boolean", default: false },
    "no-skips": { type: "boolean", default: false },
    changed: { type: "boolean", default: false },
    repeat: { type: "string", default: "1" },
    load: { type: "boolean", default: false },
    "keep-going": { type: "boolean", default: false },
    resume: { type: "boolean", default: false },
    records: { type: "string", default: join(root, "build/test-runs") },
  },
});
if (!/^[1-9]\d{0,2}$/.test(flags.repeat)) refuse(`--repeat ${flags.repeat}: give a number from 1 to 999`);
const commit = cleanCommit();
if (flags.resume && commit === null) refuse("--resume needs a checkout without changes: commit them, or leave it out");
if (flags.resume && flags.repeat !== "1") refuse("--resume cannot count repeats: leave out one of the two flags");
const suites = chosen("suite", SUITES);
const allRuntimes = ["node", ...OTHERS.keys()];
const runtimes = flags.everywhere ? allRuntimes : chosen("runtime", allRuntimes);
const changed = changedFiles();
const named = filesOfTests()
  .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
  .filter((file) => !flags.changed || changed.has(file));
const files = named.filter((file) => suites.includes(suiteOf(file) ?? ""));

process.chdir(root);
process.env.NODE_COMPILE_CACHE = compileCache();
// Node reads that file at every start. Only slow tests reach a registry, which may need it.
if (!files.some((file) => file.endsWith(".slow.ts"))) delete process.env.NODE_EXTRA_CA_CERTS;
const shared = mkdtempSync(join(tmpdir(), "proconsul-test-"));
// Some tests run programs as another user.
chmodSync(shared, 0o755);
process.env.PROCONSUL_TEST_SHARED = shared;
process.on("exit", () => removeDir(shared));
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, exitAfterJobs);
process.stdout.on("error", exitAfterJobs);

await buildPage();
if (files.some(needsBuild)) await buildForAll();
const decidesBounds = flags.everywhere || suites.includes("slow");
const switches = Object.entries(process.env).filter(([name]) => /^PROCONSUL_TEST_(?!SHARED|BUILT)/.test(name));
const records = new Records(
  flags.records,
  commit && JSON.stringify([commit, flags["no-skips"], flags.load, decidesBounds, switches]),
);
const round = inOrder(
  runtimes.flatMap((runtime) => jobsOn(runtime, filesOn(runtime))),
  changed,
  records.earlier,
);
const cores = Math.min(CORES_MAX, availableParallelism());
const { results, notes } = await runAll(Array.from({ length: Number(flags.repeat) }, () => round).flat(), {
  cores,
  loops: flags.load ? LOOPS_PER_CORE * availableParallelism() : 0,
  // Tests that start programs often wait. If a container or our own limit keeps cores from us, their idle time is not ours.
  watchIdle: suites.some((suite) => suite !== "quick") && cores === cpus().length ? watchIdleCores : undefined,
  refusesSkips: flags["no-skips"],
  keepsGoing: flags["keep-going"],
  decidesBounds,
  resumes: flags.resume,
  records,
  onResult: printResult,
});

printSummary(results);
printList(`about this run, whose logs are in ${records.dir}`, notes);
if (parts.length > 0 || flags.changed)
  printList(
    "not run, because they belong to another suite",
    named.filter((file) => suiteOf(file) !== null && !files.includes(file)).map((file) => `${file} (${suiteOf(file)})`),
  );
process.exitCode = printTotals(results) ? 0 : 1;

function filesOn(runtime: string): string[] {
  return files.filter(
    (file) => runtime === "node" || (isPortable(file) && (flags.everywhere || dependsOnRuntime(file))),
  );
}

/** The list that a flag gives. */
function chosen(flag: "suite" | "runtime", known: readonly string[]): string[] {
  const names = flags[flag].split(",");
  if (names.every((name) => known.includes(name))) return names;
  return refuse(`--${flag} ${flags[flag]}: there are ${known.join(", ")}, and lists of them`);
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
