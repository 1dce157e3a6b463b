// Times `api`, the limiter and `discover` beside a bare Hono app, on each runtime in turn. Requests go straight to
// `app.fetch`, so no socket is timed. The CPU time is that of the whole process, with the agent's share of the work.
//   node bench/hono.ts [node] [bun] [deno] [workerd]
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { bundle } from "../test/runtimes/cloudflare/local-worker.ts";
import { runtimeCommand, type RuntimeName, RUNTIMES } from "../test/support/process.ts";
import { compare, type Row } from "./hono/sides.ts";
import { start } from "./workerd.ts";

function onMachine(runtime: RuntimeName): Row[] {
  const [command, ...words] = runtimeCommand(runtime) as [string, ...string[]];
  const file = fileURLToPath(new URL("hono/machine.ts", import.meta.url));
  return JSON.parse(execFileSync(command, [...words, file, runtime], { encoding: "utf8" }));
}

/** A Worker has no clock for CPU time, so it is read from outside. */
async function inWorkerd(): Promise<Row[]> {
  const { worker, pid } = await start({ code: await bundle("bench/hono/hono-worker.ts") });
  const cpuUs = (): number =>
    readdirSync(`/proc/${pid}/task`)
      .map((task) => Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "utf8"), 10) / 1000)
      .reduce((sum, us) => sum + us);
  try {
    return await compare(cpuUs, async (side, count) => {
      const response = await worker.fetch(`/?${new URLSearchParams({ side, count: String(count) })}`);
      const text = await response.text();
      if (!response.ok) throw new Error(text);
    });
  } finally {
    await worker.stop();
  }
}

const asked = process.argv.slice(2);
for (const runtime of [...RUNTIMES, "workerd"] as const) {
  if (asked.length > 0 && !asked.includes(runtime)) continue;
  console.log(runtime);
  for (const { side, us, ratio } of runtime === "workerd" ? await inWorkerd() : onMachine(runtime))
    console.log(`  ${side.padEnd(18)}${us.toFixed(1).padStart(8)} µs${ratio.toFixed(1).padStart(8)} times bare`);
}
