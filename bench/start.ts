// Measures a development agent from its start to its first write, beside another build. It needs Linux.
// CPU time is that of the main thread, which other work on the machine disturbs less than wall time.
//
//   npm run build && node bench/start.ts --before OTHER/dist/cli.js [--built dist/cli.js] [--rounds 15] [--profile folder]
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freePort } from "./agent/servers.ts";
import { profileFlags } from "./profile-flags.ts";

const { values: flags } = parseArgs({
  options: {
    before: { type: "string" },
    built: { type: "string", default: "dist/cli.js" },
    rounds: { type: "string", default: "15" },
    profile: { type: "string" },
  },
});
if (flags.before === undefined) throw new Error("--before must name the other build's cli.js");

async function firstWrite(side: string, tool: string): Promise<{ cpuMs: number; wallMs: number }> {
  const http = await freePort();
  const args = ["agent", "-dev", "-bind=127.0.0.1", `-http-port=${http}`, "-hcl=ports { grpc = -1, grpc_tls = -1 }"];
  for (const name of ["dns", "server", "serf-lan", "serf-wan"]) args.push(`-${name}-port=${await freePort()}`);
  const profile = flags.profile === undefined ? [] : profileFlags(flags.profile, `${side}.cpuprofile`);
  const startMs = performance.now();
  const child = spawn(process.execPath, [...profile, tool, ...args], { stdio: ["ignore", "ignore", "inherit"] });
  const ended = once(child, "exit");
  try {
    while (child.exitCode === null) {
      const reply = await fetch(`http://127.0.0.1:${http}/v1/kv/a`, { method: "PUT", body: "1" }).catch(() => null);
      if (reply?.ok === true) {
        const cpuMs = Number.parseInt(readFileSync(`/proc/${child.pid}/schedstat`, "utf8"), 10) / 1e6;
        return { cpuMs, wallMs: performance.now() - startMs };
      }
      await sleep(10);
    }
    throw new Error(`${tool} ended before its first write`);
  } finally {
    child.kill();
    await ended;
  }
}

const rounds = [];
for (let round = 0; round < Number(flags.rounds); round++)
  rounds.push({ before: await firstWrite("before", flags.before), now: await firstWrite("now", flags.built) });

const median = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;
for (const unit of ["cpuMs", "wallMs"] as const) {
  const beforeMs = median(rounds.map(({ before }) => before[unit]));
  const nowMs = median(rounds.map(({ now }) => now[unit]));
  const ratio = median(rounds.map(({ before, now }) => now[unit] / before[unit]));
  console.log(`${unit}: ${beforeMs.toFixed(0)} before, ${nowMs.toFixed(0)} now, ${ratio.toFixed(2)} times`);
}
