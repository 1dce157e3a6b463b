// `npm run sim -- --small-clusters [--only REGEX] [--seed N] [--trace]`: runs the cases whose titles match.
import process from "node:process";
import { parseArgs } from "node:util";
import { ALL_CASES, runCase } from "./run-case.ts";

const { values: flags } = parseArgs({
  options: {
    "small-clusters": { type: "boolean" },
    only: { type: "string", default: "" },
    seed: { type: "string", default: "1" },
    trace: { type: "boolean", default: false },
  },
});

const chosen = ALL_CASES.filter(({ title }) => new RegExp(flags.only).test(title));
let failed = 0;
for (const each of chosen) {
  const problem = await runCase(each, Number(flags.seed));
  if (problem === null) continue;
  failed += 1;
  console.log(`${each.title}: ${flags.trace ? problem : problem.split("\n")[0]}`);
}
console.log(`${chosen.length} runs, ${failed} failed`);
if (failed > 0 || chosen.length === 0) process.exitCode = 1;
