// Measures the time from a command to its first write, for a development agent and for the restart of a secured server.
// Ratios are to the first `--side`. The agents use their default ports, so it needs a network namespace, and root.
//
//   npm run build && npm run build:binary
//   unshare -n sh -c 'ip link set lo up && node bench/start.ts --side consul=consul [--rounds 5] [--only REGEX]'
//
// `--only` selects our own rows. A first round fills the caches, and is not counted. To see a start without them, set
// NODE_DISABLE_COMPILE_CACHE=1. For a profile, add `--side "profiled=node --cpu-prof dist/cli.js"`.
import { execFileSync } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { folderUntilExit, Subprocess, untilReady } from "../test/support/subprocess.ts";
import { residentMiB } from "./agent/load.ts";
import { MEASURED } from "./measured.ts";
import { quantile, sidesOf, TURN_FLAGS } from "./turns.ts";

const BUILT = ["node dist/cli.js", "bun dist/cli.js", "deno run -A dist/cli.js", "build/proconsul"];
const IN_A_CLONE = ["npm run agent", "bun run agent", "deno run -A agent.ts"];
const WAIT_MS_MAX = 30_000;

const { values: flags } = parseArgs({
  options: { side: TURN_FLAGS.side, only: TURN_FLAGS.only, rounds: { type: "string", default: "5" } },
});

interface Start {
  name: string;
  command: string;
  token?: string;
}
type Figures = Record<"wallMs" | "cpuMs" | "memoryMiB", number>;

/** The body of a successful reply, or "". */
const ask = (method: string, path: string, token = ""): Promise<string> =>
  new Promise((resolve) => {
    const options = { method, agent: false, headers: { "X-Consul-Token": token } };
    request(`http://127.0.0.1:8500/v1/${path}`, options, (reply) =>
      resolve(text(reply).then((body) => (reply.statusCode === 200 ? body : ""))),
    )
      .on("error", () => resolve(""))
      .end();
  });

const ofThreads = (pid: number, file: string): string[] =>
  readdirSync(`/proc/${pid}/task`).flatMap((thread) => {
    try {
      return readFileSync(`/proc/${pid}/task/${thread}/${file}`, "utf8");
    } catch {
      // The thread has just ended.
      return [];
    }
  });

/** A script runner starts the agent as its last descendant. */
function agentOf(pid: number): number {
  const child = Number.parseInt(ofThreads(pid, "children").join(" "), 10);
  return Number.isNaN(child) ? pid : agentOf(child);
}

async function firstWrite({ command, token }: Start): Promise<Figures> {
  // Consul holds a write that comes before its election for a random time, which would flatter us.
  const takesWrite = async (): Promise<boolean> =>
    (await ask("GET", "status/leader")).includes(":") && (await ask("PUT", "kv/a", token)) !== "";
  const startMs = performance.now();
  const program = new Subprocess().spawn(command.split(" "), { ...MEASURED, stdio: ["ignore", "ignore", "pipe"] });
  const closed = once(program.child, "close");
  try {
    await untilReady([program], `${command} takes a write`, takesWrite, { limitMs: WAIT_MS_MAX, pauseMs: 5 });
    const wallMs = performance.now() - startMs;
    const pid = agentOf(program.pid);
    const cpuMs = ofThreads(pid, "schedstat").reduce((sum, line) => sum + Number.parseInt(line, 10) / 1e6, 0);
    return { wallMs, cpuMs, memoryMiB: residentMiB(pid) };
  } finally {
    if (program.isRunning) process.kill(agentOf(program.pid));
    await closed;
  }
}

/** Sets up a server with ACLs, TLS and a gossip key in a new folder. */
function secured({ name, command }: Start, dir: string): Start {
  const [program, ...args] = command.split(" ");
  const run = (words: string, cwd?: string): string =>
    execFileSync(program!, [...args, ...words.split(" ")], { cwd, encoding: "utf8" });
  const start = { name, command: `${command} agent -config-dir=${dir}/config` };
  if (/^\s+init\s/m.test(run("-help"))) {
    run(`init -bind=127.0.0.1 -config-dir=${dir}/config -data-dir=${dir}/data`);
    return { ...start, token: readFileSync(`${dir}/data/management.token`, "utf8").trim() };
  }
  run("tls ca create", dir);
  run("tls cert create -server", dir);
  const token = randomUUID();
  const files = {
    ca_file: `${dir}/consul-agent-ca.pem`,
    cert_file: `${dir}/dc1-server-consul-0.pem`,
    key_file: `${dir}/dc1-server-consul-0-key.pem`,
  };
  const config = {
    server: true,
    bootstrap_expect: 1,
    bind_addr: "127.0.0.1",
    data_dir: `${dir}/data`,
    encrypt: randomBytes(32).toString("base64"),
    acl: { enabled: true, default_policy: "deny", tokens: { initial_management: token, agent: token } },
    tls: { defaults: { ...files, verify_incoming: true, verify_outgoing: true } },
    // Consul's advice for production. By default, its election would take five times as long.
    performance: { raft_multiplier: 1 },
  };
  mkdirSync(`${dir}/config`);
  writeFileSync(`${dir}/config/server.json`, JSON.stringify(config));
  return { ...start, token };
}

async function compare(title: string, starts: readonly Start[], count: number): Promise<void> {
  const rounds = starts.map((): Figures[] => []);
  for (const start of starts) await firstWrite(start);
  for (let round = 0; round < count; round++)
    for (const [at, start] of starts.entries()) rounds[at]!.push(await firstWrite(start));
  const median = (at: number, unit: keyof Figures): number =>
    quantile(
      rounds[at]!.map((each) => each[unit]),
      0.5,
    );
  const print = (name: string, cells: string[]): void =>
    console.log(name.padEnd(36) + cells.map((cell) => cell.padStart(18)).join(""));
  print(`${title}, medians of ${count}`, ["first write, ms", "agent's CPU, ms", "resident, MiB"]);
  for (const [at, { name }] of starts.entries()) {
    const cell = (unit: keyof Figures): string =>
      `${median(at, unit).toFixed(0)} (${(median(at, unit) / median(0, unit)).toFixed(2)})`;
    print(name, [cell("wallMs"), cell("cpuMs"), cell("memoryMiB")]);
  }
}

if (Object.keys(networkInterfaces()).join() !== "lo" || (await ask("GET", "status/leader")) !== "")
  throw new Error("Run this in a network namespace of its own, as its first lines say.");

const own = (commands: string[]): Start[] =>
  commands.filter((command) => new RegExp(flags.only).test(command)).map((command) => ({ name: command, command }));
const others = [...sidesOf({ ...flags, runtimes: "" })].map(([name, command]) => ({ name, command: command! }));
const tools = [...others, ...own(BUILT)];
const folder = folderUntilExit("proconsul-start-");
const inDevelopment = tools.map(({ name, command }) => ({ name, command: `${command} agent -dev` }));
await compare("development agent", [...inDevelopment, ...own(IN_A_CLONE)], Number(flags.rounds));
const servers = tools.map((tool) => secured(tool, mkdtempSync(join(folder, "server-"))));
await compare("secured restart", servers, Math.ceil(Number(flags.rounds) / 2));
