// Plants a bug, runs the trials that must find it, and prints how each ended, as JSON.
import { plant } from "../bugs/plant.ts";
import { bugNamed } from "../bugs/table.ts";

const name = process.argv[2]!;
plant(bugNamed(name)!);
const { runTrial } = await import("./lab.ts");
const { trialsThatFind } = await import("./trials.ts");
const ends = [];
for (const trial of trialsThatFind(name)) {
  const { world, figures } = await runTrial(trial);
  ends.push({ checker: world.violation?.checker, text: `${trial.title}: ${world.violation?.message ?? figures}` });
}
console.log(JSON.stringify(ends));
