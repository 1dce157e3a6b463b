// Summarises CPU profiles of Node or Bun, as `--profile` of a benchmark saves them.
//   node bench/profile.ts [--top 20] [--last SECONDS] [--under FUNCTION] FILE...
// `--last` leaves out the start of a process, and `--under` keeps only the time inside one function. Idle time never counts.
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";

interface Profile {
  nodes: { id: number; callFrame: { functionName: string; url: string }; children?: number[] }[];
  samples: number[];
  /** Microseconds from the sample before. */
  timeDeltas: number[];
}

const { values: flags, positionals: files } = parseArgs({
  options: {
    top: { type: "string", default: "20" },
    last: { type: "string", default: "Infinity" },
    under: { type: "string" },
  },
  allowPositionals: true,
});
if (files.length === 0) throw new Error("Name at least one .cpuprofile file.");

/** The stack of each sample that counts, innermost function first. */
function* stacks({ nodes, samples, timeDeltas }: Profile): Generator<string[]> {
  const names = new Map<number, string>();
  const parents = new Map<number, number>();
  for (const { id, callFrame, children = [] } of nodes) {
    const file = callFrame.url.split("/").slice(-2).join("/");
    names.set(id, `${callFrame.functionName || "(anonymous)"} ${file}`);
    for (const child of children) parents.set(child, id);
  }
  let leftMicros = Number(flags.last) * 1e6;
  for (let at = samples.length - 1; at >= 0 && leftMicros > 0; leftMicros -= timeDeltas[at--]!) {
    const stack: string[] = [];
    for (let id = samples[at]; id !== undefined; id = parents.get(id)) stack.push(names.get(id)!);
    if (stack[0]!.startsWith("(idle)")) continue;
    if (flags.under === undefined || stack.some((name) => name.startsWith(`${flags.under} `))) yield stack;
  }
}

function print(title: string, counts: ReadonlyMap<string, number>, total: number): void {
  console.log(title);
  for (const [name, count] of [...counts].sort((a, b) => b[1] - a[1]).slice(0, Number(flags.top)))
    console.log(`${((100 * count) / total).toFixed(1).padStart(6)} %  ${name}`);
}

for (const file of files) {
  const own = new Map<string, number>();
  const withCallees = new Map<string, number>();
  let total = 0;
  for (const stack of stacks(JSON.parse(readFileSync(file, "utf8")) as Profile)) {
    total++;
    own.set(stack[0]!, (own.get(stack[0]!) ?? 0) + 1);
    for (const name of new Set(stack)) withCallees.set(name, (withCallees.get(name) ?? 0) + 1);
  }
  if (total === 0) throw new Error(`No sample of ${file} counts. --last takes seconds, and --under a function's name.`);
  console.log(`${file}: ${total} samples`);
  print("in the function itself", own, total);
  print("with what it calls", withCallees, total);
}
