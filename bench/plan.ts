// Measures `proconsul plan` of a folder, and of one ten times as large, against a development agent: while all is new,
// and after `apply`. It fails if applying the unchanged folder writes anything.
//
//   node bench/plan.ts [--runtimes node,bun] [--keys 10000] [--entries 1000]
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs, promisify } from "node:util";
import { type RuntimeName, startAgentProcess, toolCommand } from "../test/system/conformance/agent-process.ts";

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

/** The seconds of each plan, by its name. */
async function measure(keys: number, entries: number): Promise<Map<string, number>> {
  const agent = await startAgentProcess(toolCommand("node"), { config: { disable_coordinates: true } });
  const dir = join(agent.dir, "infra");
  const run = async (runtime: RuntimeName, command: string, ...more: string[]): Promise<number> => {
    const [program = "", ...words] = toolCommand(runtime);
    const start = performance.now();
    const args = [...words, command, `-http-addr=${agent.base}`, ...more, dir];
    await promisify(execFile)(program, args, { maxBuffer: 2 ** 30 });
    return (performance.now() - start) / 1000;
  };
  const lastIndex = async (): Promise<string> => {
    const self = (await (await fetch(`${agent.base}/v1/agent/self`)).json()) as {
      Stats: { raft: Record<string, string> };
    };
    return self.Stats.raft["last_log_index"]!;
  };
  try {
    writeFolder(dir, keys, entries);
    const seconds = new Map<string, number>();
    for (const runtime of runtimes) seconds.set(`${runtime}, all new`, await run(runtime, "plan"));
    const empty = await lastIndex();
    console.log(
      `${keys} keys, ${entries} entries: applied in ${(await run(runtimes[0]!, "apply", "-yes")).toFixed(1)} s`,
    );
    for (const runtime of runtimes)
      seconds.set(`${runtime}, unchanged`, await run(runtime, "plan", "-detailed-exitcode"));
    const applied = await lastIndex();
    await run(runtimes[0]!, "apply", "-yes");
    const again = await lastIndex();
    if (applied === empty || again !== applied) throw new Error(`the log went from ${empty} to ${applied} to ${again}`);
    console.log(`applied again: the log stays at ${again}`);
    return seconds;
  } finally {
    await agent.stop();
  }
}

const small = await measure(Number(flags.keys), Number(flags.entries));
const large = await measure(Number(flags.keys) * 10, Number(flags.entries) * 10);
for (const [name, seconds] of small) {
  const tenfold = large.get(name)!;
  console.log(
    `${name}: ${seconds.toFixed(1)} s; ten times as many ${tenfold.toFixed(1)} s; ratio ${(tenfold / seconds).toFixed(1)}`,
  );
}
