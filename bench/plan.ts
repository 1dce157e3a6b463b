// Measures `proconsul plan` of a folder, and of one ten times as large, against a development agent: while all is new,
// and after `apply`. It fails if applying the unchanged folder writes anything. The ratio is that of the command's CPU
// times, which other load on the machine changes least.
//
//   node bench/plan.ts [--runtimes node,bun] [--keys 10000] [--entries 1000]
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs, promisify } from "node:util";
import { type RuntimeName, startAgentProcess, toolCommand } from "../test/support/process.ts";

const { values: flags } = parseArgs({
  options: {
    runtimes: { type: "string", default: "node,bun" },
    keys: { type: "string", default: "10000" },
    entries: { type: "string", default: "1000" },
  },
});
const runtimes = flags.runtimes.split(",") as RuntimeName[];

/** Each service has defaults, a resolver, a splitter that needs both, and intentions. */
function entryAt(at: number): object {
  const Name = `service-${at >> 2}`;
  const Splits = [{ Weight: 90 }, { Weight: 10, ServiceSubset: "next" }];
  return [
    { Kind: "service-defaults", Name, Protocol: "http" },
    { Kind: "service-resolver", Name, Subsets: { next: { Filter: "Service.Meta.version == 2" } } },
    { Kind: "service-splitter", Name, Splits },
    { Kind: "service-intentions", Name, Sources: [{ Name: "web", Action: "allow" }] },
  ][at % 4]!;
}

function writeFolder(dir: string, keys: number, entries: number): void {
  mkdirSync(join(dir, "config"), { recursive: true });
  for (let at = 0; at < entries; at++) writeFileSync(join(dir, `config/${at}.json`), JSON.stringify(entryAt(at)));
  for (let at = 0; at < keys; at++) {
    const folder = join(dir, `keys/app-${Math.floor(at / 100)}`);
    if (at % 100 === 0) mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, `flag-${at}`), `{"percent": ${at % 100}}\n`);
  }
}

/** Runs a command of the tool, prints its times, and returns its CPU seconds. */
async function timed(what: string, runtime: RuntimeName, words: readonly string[]): Promise<number> {
  const start = performance.now();
  const script = '"$@" >/dev/null && times';
  const { stdout } = await promisify(execFile)("sh", ["-c", script, "sh", ...toolCommand(runtime), ...words]);
  // The shell prints its own user and system time, and then its children's.
  const [, , ...child] = Array.from(stdout.matchAll(/(\d+)m([\d.]+)s/g), ([, m, s]) => Number(m) * 60 + Number(s));
  const cpu = child[0]! + child[1]!;
  console.log(`  ${what}: ${((performance.now() - start) / 1000).toFixed(1)} s, ${cpu.toFixed(1)} s of CPU`);
  return cpu;
}

async function lastIndex(base: string): Promise<string> {
  const self = (await (await fetch(`${base}/v1/agent/self`)).json()) as { Stats: { raft: Record<string, string> } };
  return self.Stats.raft["last_log_index"]!;
}

/** The CPU seconds of each plan, by its name. */
async function measure(scale: number): Promise<Map<string, number>> {
  const keys = Number(flags.keys) * scale;
  const entries = Number(flags.entries) * scale;
  console.log(`${keys} keys and ${entries} config entries`);
  const agent = await startAgentProcess(toolCommand("node"), { config: { disable_coordinates: true } });
  const dir = join(agent.dir, "infra");
  const target = [`-http-addr=${agent.base}`, dir];
  const seconds = new Map<string, number>();
  const plan = async (state: string, ...more: string[]): Promise<void> => {
    for (const runtime of runtimes) {
      const what = `plan on ${runtime}, ${state}`;
      seconds.set(what, await timed(what, runtime, ["plan", ...more, ...target]));
    }
  };
  const apply = async (state: string): Promise<string> => {
    await timed(`apply on ${runtimes[0]}, ${state}`, runtimes[0]!, ["apply", "-yes", ...target]);
    return lastIndex(agent.base);
  };
  try {
    writeFolder(dir, keys, entries);
    await plan("all new");
    const empty = await lastIndex(agent.base);
    const applied = await apply("all new");
    await plan("unchanged", "-detailed-exitcode");
    const again = await apply("unchanged");
    if (applied === empty || again !== applied) throw new Error(`the log went from ${empty} to ${applied} to ${again}`);
    console.log(`  the unchanged folder wrote nothing: the log stays at ${again}`);
    return seconds;
  } finally {
    await agent.stop();
  }
}

const small = await measure(1);
const large = await measure(10);
for (const [what, seconds] of small) console.log(`${what}: ${(large.get(what)! / seconds).toFixed(1)} times the CPU`);
