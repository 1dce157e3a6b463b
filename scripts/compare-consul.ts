// Compares a dev agent of this project with one of the `consul` on the PATH. It exits with 1 if they differ.
//
//   node scripts/compare-consul.ts [indexes|checks] [--runtime node|bun|deno] [--seed 1] [--steps 300]
import { parseArgs } from "node:util";
import { RUNTIMES } from "../test/support/process.ts";
import { type Comparison, consulOnPath } from "./compare-consul/agents.ts";
import { compareChecks } from "./compare-consul/checks.ts";
import { compareIndexes } from "./compare-consul/indexes.ts";

const COMPARISONS = new Map<string, Comparison>([
  ["indexes", compareIndexes],
  ["checks", compareChecks],
]);

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runtime: { type: "string", default: "node" },
    seed: { type: "string", default: "1" },
    steps: { type: "string", default: "300" },
  },
});
const runtime = RUNTIMES.find((each) => each === values.runtime) ?? refuse("--runtime must be node, bun or deno.");
const seed = Number(values.seed);
const steps = Number(values.steps);
if (!Number.isInteger(seed) || !Number.isInteger(steps) || steps < 1)
  refuse("--seed and --steps must be whole numbers, and --steps at least 1.");
const known = [...COMPARISONS.keys()];
const chosen = (positionals.length > 0 ? positionals : known).map((name) => ({
  name,
  compare: COMPARISONS.get(name) ?? refuse(`There is no comparison "${name}". Choose from: ${known.join(", ")}.`),
}));
const version = consulOnPath() ?? refuse("Put a consul on the PATH.");

// The agents are stopped when this process exits, which a signal would skip.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));

for (const { name, compare } of chosen) {
  console.log(`## ${name}: ${version}, and Proconsul on ${runtime}`);
  const differences = await compare({ runtime, seed, steps });
  console.log(`${name}: ${differences} ${differences === 1 ? "difference" : "differences"}\n`);
  if (differences > 0) process.exitCode = 1;
}
