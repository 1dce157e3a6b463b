// `npm run sim`: runs the simulator from the command line. See docs/simulator.md, or `--help` for a summary.
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { faultKinds } from "./faults/table.ts";
import { parties } from "./parties.ts";
import { makeScenario, type Scenario, type ScenarioWishes } from "./scenario.ts";
import { shrink } from "./shrink.ts";
import { type Outcome, simulate } from "./simulate.ts";
import { Tally } from "./tally.ts";

const USAGE = `npm run sim -- [options]
  --seed N            one run
  --seeds A..B        a run for each seed
  --hours H           new seeds until so many hours are simulated
  --minutes M         begins no new run after M minutes of real time, however many hours are left
  --fresh N           N new seeds (the default: 10)
  --scenario FILE     replays a scenario file
  --faults a,b,-c     only these kinds, or all that the seed picks but -c; --faults list lists them
  --datacenters 3     so many datacenters, with faults of the links between them too
  --servers 3|5       instead of what the seed picks
  --witness           two servers and a witness
  --upgrade           agents are upgraded from 0.8.0, and go back
  --acl               ACLs are on, and tokens and policies keep changing
  --backup            the servers back up to a faulty storage, and are rebuilt from it
  --alerts            services fail, and the servers send alerts to faulty receivers
  --apps              copies of an application register, lead and count, with the real client
  --forming           servers with mixed values of bootstrap_expect form the cluster under faults
  --small-clusters    each fault of each member of each small cluster; takes --only REGEX, --seed and --trace
  --failover          applications with several addresses increment, take and lock with the real client
  --old-agent         like --failover, and one agent runs 0.8.0; with --forming, some of the servers do
  --short-locks       like --failover, with locks, leaders and semaphores that have takeoverMs
  --expiring          clients use expiring keys, counters and one-time codes
  --slow-links        large values, lists and snapshots cross thin and far links
  --wide              long lists are read during writes, in tiny turns and pages
  --read-replicas     one to three more servers are read replicas, and servers change their roles
  --setup             init and invitations set the machines up, and certificates are renewed
  --restores          like --setup, while the owner deletes tokens and restores snapshots
  --seconds S         how long faults happen in each run
  --ops N             operations a second
  --jobs N            so many processes at once
  --runtime R         node (the default), bun or deno
  --trace             prints the whole trace
  --no-shrink         leaves a failing run as it is
  --shrink-seconds S  how long it may be tried to make a failing run smaller (120)
  --bug NAME          plants a bug in the product first (Node only); --bug list lists them
  --bugs              hunts all bugs, each until it is found: bugs/main.ts tells its options
  --out DIR           where traces and scenarios of failing runs go`;

const HOUR_MS = 3_600_000;
const SECOND_MS = 1000;
const MINUTE_MS = 60_000;
const MICROSECONDS = 1000;
const TAIL_LINES = 60;
const SEED_MAX = 2 ** 32;
/** Most allocations are short-lived. A nursery of the default size costs 40% of the speed, and a growing one 10%. */
const NODE_FLAGS = ["--min-semi-space-size=64", "--max-semi-space-size=64"];
const PROGRAM = fileURLToPath(new URL("program.ts", import.meta.url));
const FRESH = 10;
const SHRINK_SECONDS = 120;

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string" },
    seeds: { type: "string" },
    hours: { type: "string" },
    minutes: { type: "string" },
    fresh: { type: "string" },
    scenario: { type: "string" },
    faults: { type: "string" },
    datacenters: { type: "string" },
    servers: { type: "string" },
    witness: { type: "boolean" },
    upgrade: { type: "boolean" },
    acl: { type: "boolean" },
    backup: { type: "boolean" },
    alerts: { type: "boolean" },
    apps: { type: "boolean" },
    forming: { type: "boolean" },
    failover: { type: "boolean" },
    "short-locks": { type: "boolean" },
    "old-agent": { type: "boolean" },
    expiring: { type: "boolean" },
    "slow-links": { type: "boolean" },
    wide: { type: "boolean" },
    "read-replicas": { type: "boolean" },
    setup: { type: "boolean" },
    restores: { type: "boolean" },
    seconds: { type: "string" },
    ops: { type: "string" },
    jobs: { type: "string" },
    runtime: { type: "string" },
    trace: { type: "boolean" },
    "no-shrink": { type: "boolean" },
    "shrink-seconds": { type: "string" },
    out: { type: "string" },
    /** Prints one line of JSON per run. The child processes of `--jobs` report to their parent this way. */
    report: { type: "boolean" },
    help: { type: "boolean" },
  },
});

/** One run's contribution to the summary. */
export interface RunReport {
  seed: number;
  text: string;
  failed: boolean;
  simulatedMs: number;
  wallMs: number;
  /** The CPU time of all threads in the process. */
  cpuMs: number;
  operations: number;
  recoveryMs: number;
  fired: [string, number][];
}

if (flags.help === true) console.log(USAGE);
else if (flags.faults === "list") for (const { name, what } of faultKinds) console.log(`${name.padEnd(24)}${what}`);
else if (flags.runtime !== undefined || Number(flags.jobs ?? 1) > 1) await delegate();
else await here();

/** Runs all scenarios in this process. */
async function here(): Promise<void> {
  const tally = new Tally();
  for (const scenario of scenarios(() => tally.simulatedMs)) {
    const report = await runOne(scenario);
    tally.add(report);
    console.log(flags.report === true ? JSON.stringify(report) : report.text);
  }
  if (flags.report === true) return;
  console.log(tally.summary());
  if (tally.failed > 0) process.exitCode = 1;
}

/** Splits the scenarios among child processes, one per job. */
async function delegate(): Promise<void> {
  const jobs = Number(flags.jobs ?? 1);
  const tally = new Tally();
  const startedAt = performance.now();
  const words = process.argv.slice(2);
  const given = words.filter((word, at) => !["--jobs", "--runtime"].some((name) => own(word, words[at - 1], name)));
  const ends = Array.from({ length: jobs }, (_, job) => work(given, job, jobs, tally));
  const codes = await Promise.all(ends);
  console.log(tally.summary(performance.now() - startedAt));
  process.exitCode = tally.failed === 0 && codes.every((code) => code === 0) ? 0 : 1;
}

function own(word: string, before: string | undefined, name: string): boolean {
  return word === name || word.startsWith(`${name}=`) || before === name;
}

function work(given: readonly string[], job: number, jobs: number, tally: Tally): Promise<number | null> {
  const runtime = flags.runtime ?? "node";
  const program =
    runtime === "node"
      ? process.execPath
      : fileURLToPath(new URL(`../../node_modules/.bin/${runtime}`, import.meta.url));
  const first = runtime === "deno" ? ["run", "-A", "--no-check"] : runtime === "node" ? NODE_FLAGS : [];
  const child = spawn(program, [...first, PROGRAM, ...given, "--report"], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, SIM_JOB: `${job}/${jobs}` },
  });
  createInterface({ input: child.stdout }).on("line", (line) => {
    if (!line.startsWith("{")) {
      console.log(line);
      return;
    }
    const report = JSON.parse(line) as RunReport;
    tally.add(report);
    console.log(report.text);
  });
  return new Promise((resolve) => child.once("close", resolve));
}

/** Yields this job's share of the requested scenarios. */
function* scenarios(simulatedMs: () => number): Generator<Scenario> {
  if (flags.scenario !== undefined) {
    yield JSON.parse(readFileSync(flags.scenario, "utf8")) as Scenario;
    return;
  }
  const [job, jobs] = (process.env["SIM_JOB"] ?? "0/1").split("/").map(Number) as [number, number];
  const wishes = wishesOf();
  if (flags.seed !== undefined) {
    if (job === 0) yield makeScenario(Number(flags.seed), faultKinds, wishes);
    return;
  }
  if (flags.seeds !== undefined) {
    const [from, to] = flags.seeds.split("..").map(Number) as [number, number];
    for (let seed = from + job; seed <= to; seed += jobs) yield makeScenario(seed, faultKinds, wishes);
    return;
  }
  const targetMs = flags.hours === undefined ? Number.POSITIVE_INFINITY : (Number(flags.hours) * HOUR_MS) / jobs;
  const runs = flags.hours === undefined ? Math.ceil(Number(flags.fresh ?? FRESH) / jobs) : Number.POSITIVE_INFINITY;
  const untilMs = performance.now() + Number(flags.minutes ?? Number.POSITIVE_INFINITY) * MINUTE_MS;
  for (let run = 0; run < runs && simulatedMs() < targetMs; run += 1) {
    if (performance.now() > untilMs) {
      const left =
        flags.hours === undefined ? "" : `, ${((targetMs - simulatedMs()) / HOUR_MS).toFixed(1)} hours short`;
      console.log(`STOPPED after ${flags.minutes} minutes${left}`);
      // The requested hours were not completed.
      if (flags.hours !== undefined) process.exitCode = 1;
      return;
    }
    yield makeScenario(freshSeed(), faultKinds, wishes);
  }
}

function freshSeed(): number {
  return (crypto.getRandomValues(new Uint32Array(1))[0] as number) % SEED_MAX;
}

function wishesOf(): ScenarioWishes {
  const number = (text: string | undefined): number | undefined => (text === undefined ? undefined : Number(text));
  const wishes: ScenarioWishes = {};
  const servers = number(flags.servers);
  const seconds = number(flags.seconds);
  const ops = number(flags.ops);
  const datacenters = number(flags.datacenters);
  if (servers !== undefined) wishes.servers = servers;
  if (datacenters !== undefined) wishes.datacenters = datacenters;
  if (flags.witness === true) wishes.witness = true;
  if (flags.upgrade === true) wishes.upgrade = true;
  if (flags.acl === true) wishes.acl = true;
  if (flags.backup === true) wishes.backup = true;
  if (flags.alerts === true) wishes.alerts = true;
  if (flags.apps === true) wishes.apps = true;
  if (flags.forming === true) wishes.forming = true;
  if ((flags.failover ?? flags["short-locks"]) === true) wishes.failover = true;
  if (flags["old-agent"] === true && flags.forming !== true) wishes.failover = true;
  if (flags["short-locks"] === true) wishes.shortLocks = true;
  if (flags["old-agent"] === true) wishes.oldAgent = true;
  if (flags.expiring === true) wishes.expiring = true;
  if (flags["slow-links"] === true) wishes.slowLinks = true;
  if (flags.wide === true) wishes.wide = true;
  if (flags["read-replicas"] === true) wishes.readReplicas = true;
  if (flags.setup === true || flags.restores === true) wishes.setup = true;
  if (flags.restores === true) wishes.restores = true;
  if (seconds !== undefined) wishes.chaosMs = seconds * SECOND_MS;
  if (ops !== undefined) wishes.opsPerSecond = ops;
  const names = flags.faults?.split(",").filter((name) => name !== "") ?? [];
  const known = new Set(faultKinds.map(({ name }) => name));
  for (const name of names)
    if (!known.has(name.replace(/^-/, ""))) throw new Error(`there is no kind of fault ${name}: see --faults list`);
  const wanted = names.filter((name) => !name.startsWith("-"));
  const unwanted = names.filter((name) => name.startsWith("-")).map((name) => name.slice(1));
  if (flags.faults !== undefined && (wanted.length > 0 || unwanted.length === 0)) wishes.kinds = wanted;
  if (unwanted.length > 0) wishes.without = unwanted;
  return wishes;
}

async function runOne(scenario: Scenario): Promise<RunReport> {
  const cpu = process.cpuUsage();
  const outcome = await simulate(scenario, { parties, traced: flags.trace === true });
  const { user, system } = process.cpuUsage(cpu);
  const cpuMs = (user + system) / MICROSECONDS;
  if (flags.trace === true) console.log(outcome.lines?.join("\n"));
  const { violation, simulatedMs, wallMs, operations, recoveryMs, hash } = outcome;
  const figures = `${Math.round(simulatedMs / SECOND_MS)} s, ${operations} operations, ${scenario.opsPerSecond} asked for a second, ${Math.round(simulatedMs / cpuMs)} x, hash ${hash}`;
  let text = `seed ${scenario.seed}: ${violation === null ? "ok" : "FAILED"}, ${scenario.datacenters === undefined ? "" : `${scenario.datacenters} datacenters of `}${scenario.servers} servers, ${figures}`;
  if (violation !== null) text += `\n${await explain(scenario, outcome)}`;
  const fired = [...outcome.fired];
  const failed = violation !== null;
  return { seed: scenario.seed, text, failed, simulatedMs, wallMs, cpuMs, operations, recoveryMs, fired };
}

/** Describes the violation, and writes the trace and the shrunk scenario. */
async function explain(scenario: Scenario, outcome: Outcome): Promise<string> {
  const { violation } = outcome;
  const dir = flags.out ?? join(tmpdir(), "proconsul-sim");
  mkdirSync(dir, { recursive: true });
  const traced = await simulate(scenario, { parties, traced: true });
  const traceFile = join(dir, `seed-${scenario.seed}.trace`);
  writeFileSync(traceFile, (traced.lines ?? []).join("\n"));
  const lines = [
    `  ${violation?.checker}: ${violation?.message}`,
    `  at ${Math.round(violation?.atMs ?? 0)} ms; the whole trace: ${traceFile}; its end:`,
    ...(traced.lines ?? []).slice(-TAIL_LINES).map((line) => `    ${line}`),
  ];
  if (traced.hash !== outcome.hash)
    lines.push("  THE SECOND RUN WENT ANOTHER WAY: something outside the seed has a part in it");
  if (flags["no-shrink"] !== true) {
    const untilMs = Date.now() + Number(flags["shrink-seconds"] ?? SHRINK_SECONDS) * SECOND_MS;
    const small = await shrink(scenario, outcome, {
      parties,
      untilMs,
      progress: (text) => console.error(`  shrinking: ${text}`),
    });
    const file = join(dir, `seed-${scenario.seed}.json`);
    writeFileSync(file, `${JSON.stringify(small.scenario, null, 2)}\n`);
    lines.push(
      `  shrunk to ${small.scenario.faults.length} faults in ${Math.round(small.outcome.simulatedMs / SECOND_MS)} s: npm run sim -- --scenario ${file} --trace`,
      ...small.scenario.faults.map((fault) => `    ${JSON.stringify(fault)}`),
    );
  }
  return lines.join("\n");
}
