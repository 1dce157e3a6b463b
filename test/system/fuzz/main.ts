// Sends odd inputs to an agent for a range of seeds, and prints the failures.
//
//   node test/system/fuzz/main.ts [--seeds A..B] [--inputs N]
import { parseArgs } from "node:util";
import { snapshotTrial } from "./consul-snapshots.ts";
import { trial } from "./trial.ts";

const { values: flags } = parseArgs({
  options: { seeds: { type: "string", default: "1..10" }, inputs: { type: "string", default: "5000" } },
});
const [from = 1, to = from] = flags.seeds.split("..").map(Number);
let failed = 0;
for (let seed = from; seed <= to; seed += 1) {
  const findings = await trial(seed, Number(flags.inputs));
  findings.push(...(await snapshotTrial(seed, Number(flags.inputs))).findings);
  console.log(`seed ${seed}: ${findings.length === 0 ? "ok" : `${findings.length} findings`}`);
  for (const { what, input } of findings.slice(0, 20))
    console.log(`${what}\n  ${JSON.stringify(input)?.slice(0, 1000)}`);
  failed += findings.length;
}
process.exitCode = failed === 0 ? 0 : 1;
