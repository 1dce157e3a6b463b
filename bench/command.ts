// Measures how long `proconsul kv get` takes from start to exit, relative to an empty program on the same runtime.
// It asks a development agent, and uses the built package and the sources.
//
//   npm run build && node bench/command.ts [--runtimes node,bun,deno] [--rounds 20] [--built dist/cli.js]
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { runtimeCommand, type RuntimeName, startAgentProcess, toolCommand } from "../test/support/process.ts";

const { values: flags } = parseArgs({
  options: {
    runtimes: { type: "string", default: "node" },
    rounds: { type: "string", default: "20" },
    built: { type: "string", default: "dist/cli.js" },
  },
});

const agent = await startAgentProcess(toolCommand("node"));
try {
  await fetch(`${agent.base}/v1/kv/key`, { method: "PUT", body: "value" });
  const get = ["kv", "get", `-http-addr=${agent.base}`, "key"];
  const rows = { empty: ["bench/empty.mjs"], built: [flags.built, ...get], sources: ["agent.ts", ...get] };
  for (const runtime of flags.runtimes.split(",") as RuntimeName[]) {
    const [program = "", ...words] = runtimeCommand(runtime);
    const times = new Map(Object.entries(rows).map((row) => [row, [] as number[]]));
    // The rows take turns, so that other load on the machine meets them all alike.
    for (let round = 0; round < Number(flags.rounds); round++)
      for (const [[, args], taken] of times) {
        const start = performance.now();
        execFileSync(program, [...words, ...args]);
        taken.push(performance.now() - start);
      }
    const medians = [...times].map(([[name], taken]) => ({
      name,
      ms: taken.sort((a, b) => a - b)[taken.length >> 1]!,
    }));
    for (const { name, ms } of medians)
      console.log(
        `${runtime} ${name}: ${ms.toFixed(0)} ms, ${(ms / medians[0]!.ms).toFixed(1)} times the empty program`,
      );
  }
} finally {
  await agent.stop();
}
