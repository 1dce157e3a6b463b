// Plants one bug in this process, then runs its scenario, the scripts and random seeds until a checker finds it or time
// runs out. Prints the result as one line of JSON.
//
//   node test/sim/bugs/hunt.ts NAME [--hours H] [--seconds S] [--from SEED] [--kinds a,b] [--scripts none|told]
//     [--checker PATTERN]
//
// Each run's faults are squeezed into half the time, because most bugs need faults. The NAME "none" plants nothing.
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import type { Scenario } from "../scenario.ts";
import type { Violation } from "../world.ts";
import { plant } from "./plant.ts";
import { bugNamed } from "./table.ts";

/** The result of a hunt. */
export interface Hunt {
  readonly bug: string;
  /** The checker that found the bug, or null, and its message. */
  readonly checker: string | null;
  readonly message: string;
  /** The script or scenario that triggered the bug, or null if random faults did. */
  readonly script: string | null;
  readonly seed: number;
  readonly simulatedMs: number;
  readonly wallMs: number;
}

const HOUR_MS = 3_600_000;
const CHAOS_MS = 120_000;
const PRESSED = 2;
/** Seeds per script. In some scripts, what survives a crash is random. */
const SCRIPT_SEEDS = 5;
/** Runs with random faults between rounds of scripts. */
const RUNS_A_ROUND = 8;
/** Low request rates simulate faster, but some bugs need high ones. */
const RATES = [20, 20, 60, 100];

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    hours: { type: "string", default: "20" },
    seconds: { type: "string", default: "Infinity" },
    from: { type: "string", default: "1" },
    /** Random faults go on until a checker with such a name finds the bug. */
    checker: { type: "string", default: "" },
    kinds: { type: "string" },
    datacenters: { type: "string" },
    /** "none" uses only random faults. "told" prints how far each script got. */
    scripts: { type: "string" },
  },
});
const name = positionals[0] ?? "";
const bug = bugNamed(name);
if (bug === undefined && name !== "none") throw new Error(`there is no bug ${name}`);
if (bug !== undefined) plant(bug);
/** The flag applies if the bug sets no count, as with "none". */
const datacenters = bug?.datacenters ?? (flags.datacenters === undefined ? undefined : Number(flags.datacenters));

// Import these only after planting, so that they load the modified source.
const { faultKinds } = await import("../faults/table.ts");
const { parties } = await import("../parties.ts");
const { makeScenario } = await import("../scenario.ts");
const { simulate } = await import("../simulate.ts");
const { scriptsFor } = await import("./directed.ts");
const { runScript } = await import("./script.ts");

const startedMs = performance.now();
let simulatedMs = 0;
let found: Hunt | null = null;
let seed = Number(flags.from);
if (bug?.scenario !== undefined && flags.scripts !== "none") await replay(bug.scenario);
if (bug?.slowLinks === true && flags.scripts !== "none") await runTrials();
for (let round = 1; found === null && hasTime(); round += 1) {
  if (
    round <= SCRIPT_SEEDS &&
    flags.scripts !== "none" &&
    (bug?.alerts ??
      bug?.apps ??
      bug?.failover ??
      bug?.expiring ??
      bug?.forming ??
      bug?.backup ??
      bug?.setup ??
      bug?.readReplicas ??
      bug?.slowLinks) !== true
  )
    await runScripts(round);
  for (let i = 0; i < RUNS_A_ROUND && found === null && hasTime(); i += 1, seed += 1) {
    const scenario = makeScenario(seed, faultKinds, {
      chaosMs: CHAOS_MS,
      opsPerSecond: RATES[seed % RATES.length] as number,
      ...(datacenters === undefined ? {} : { datacenters }),
      ...(bug?.upgrade === true ? { upgrade: true } : {}),
      ...(bug?.acl === true ? { acl: true } : {}),
      ...(bug?.alerts === true ? { alerts: true, opsPerSecond: 10 } : {}),
      ...(bug?.apps === true ? { apps: true, opsPerSecond: 10 } : {}),
      ...(bug?.failover === true ? { failover: true, opsPerSecond: 10 } : {}),
      ...(bug?.shortLocks === true ? { shortLocks: true } : {}),
      ...(bug?.oldAgent === true ? { oldAgent: true } : {}),
      ...(bug?.expiring === true ? { expiring: true } : {}),
      ...(bug?.forming === true ? { forming: true, opsPerSecond: 10 } : {}),
      ...(bug?.restores === true ? { restores: true } : {}),
      ...(bug?.backup === true ? { backup: true } : {}),
      ...(bug?.setup === true ? { setup: true, opsPerSecond: 10 } : {}),
      ...(bug?.readReplicas === true ? { readReplicas: true } : {}),
      ...(bug?.slowLinks === true ? { slowLinks: true, opsPerSecond: 10 } : {}),
      ...(flags.kinds === undefined ? {} : { kinds: flags.kinds.split(",") }),
    });
    scenario.chaosMs /= PRESSED;
    for (const fault of scenario.faults) fault.atMs = Math.round(fault.atMs / PRESSED);
    const { violation, ...outcome } = await simulate(scenario, { parties });
    simulatedMs += outcome.simulatedMs;
    if (violation !== null && new RegExp(flags.checker).test(violation.checker)) found = foundBy(violation, seed, null);
  }
}
console.log(
  JSON.stringify(
    found ?? {
      bug: name,
      checker: null,
      message: "",
      script: null,
      seed,
      simulatedMs,
      wallMs: performance.now() - startedMs,
    },
  ),
);

function hasTime(): boolean {
  return simulatedMs < Number(flags.hours) * HOUR_MS && performance.now() - startedMs < Number(flags.seconds) * 1000;
}

async function replay(file: string): Promise<void> {
  const scenario = JSON.parse(readFileSync(new URL(`../scenarios/${file}`, import.meta.url), "utf8")) as Scenario;
  const { violation, ...outcome } = await simulate(scenario, { parties });
  simulatedMs += outcome.simulatedMs;
  if (violation !== null) found = foundBy(violation, scenario.seed, file);
}

async function runTrials(): Promise<void> {
  const { runTrial } = await import("../bounds/lab.ts");
  const { trialsThatFind } = await import("../bounds/trials.ts");
  for (const trial of trialsThatFind(name)) {
    if (found !== null) return;
    const { violation, now, scenario } = (await runTrial(trial)).world;
    simulatedMs += now;
    if (violation !== null) found = foundBy(violation, scenario.seed, trial.title);
  }
}

/** All scripts with one seed. */
async function runScripts(of: number): Promise<void> {
  for (const script of scriptsFor(datacenters ?? 1)) {
    if (found !== null) return;
    if (bug?.acl === true && script.settings?.acl === undefined) continue;
    const { violation, isComplete, simulatedMs: ms } = await runScript(script, of);
    simulatedMs += ms;
    if (flags.scripts === "told") console.log(`${script.name} (${of}): ${isComplete ? "complete" : "incomplete"}`);
    if (violation !== null) found = foundBy(violation, of, script.name);
  }
}

function foundBy({ checker, message }: Violation, ofSeed: number, script: string | null): Hunt {
  return { bug: name, checker, message, script, seed: ofSeed, simulatedMs, wallMs: performance.now() - startedMs };
}
