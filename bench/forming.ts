// Times how long agents that start together from one secret take to form a secure datacenter. They use their default
// ports, each on a loopback address of its own, so it needs a network namespace, and root.
//
//   npm run build && unshare -n sh -c 'ip link set lo up && node bench/forming.ts [--sizes 3+1,5+10] [--rounds 3]'
//
// A size is the servers plus the client agents.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { commandOf } from "./measured.ts";
import { folder, Program, until } from "./ordinary/datacenter.ts";
import { quantile, sidesOf, TURN_FLAGS } from "./turns.ts";

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    rounds: { type: "string", default: "3" },
    sizes: { type: "string", default: "3+1,5+10" },
  },
});

const DEFAULT_PORTS = { http: 8500, dns: 8600, server: 8300, "serf-lan": 8301, "serf-wan": 8302 };
const hostOf = (at: number): string => `127.0.0.${at + 1}`;

async function form(command: readonly string[], servers: number, clients: number): Promise<Record<string, number>> {
  const home = mkdtempSync(join(folder, "forming-"));
  execFileSync(command[0]!, [...command.slice(1), "secrets", "create", "secrets"], { cwd: home });
  const headers = { "X-Consul-Token": readFileSync(join(home, "secrets/management.token"), "utf8").trim() };
  const ask = async (at: number, method: string, path: string): Promise<unknown> =>
    (await fetch(`http://${hostOf(at)}:8500/v1/${path}`, { method, headers })).json();
  const joins = Array.from({ length: servers }, (_, at) => `-retry-join=${hostOf(at)}`);
  const startedMs = performance.now();
  const agents = Array.from({ length: servers + clients }, (_, at) => {
    const secret = `PROCONSUL_SECRET_FILE=${join(home, "secrets", at < servers ? "server.env" : "client.env")}`;
    const role = at < servers ? ["-server", `-bootstrap-expect=${servers}`] : [];
    const own = [`-node=a${at}`, `-bind=${hostOf(at)}`, `-client=${hostOf(at)}`, `-data-dir=${join(home, `a${at}`)}`];
    return new Program(["env", secret, ...command, "agent", ...role, ...own, ...joins], DEFAULT_PORTS);
  });
  const written = (at: number): Promise<boolean> => until("write", async () => (await ask(at, "PUT", "kv/a")) === true);
  await written(0);
  const firstMs = performance.now() - startedMs;
  for (const at of agents.keys()) await written(at);
  const figures = {
    "first write, ms": firstMs,
    "a write at every agent, ms": performance.now() - startedMs,
    "CPU ms": agents.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
  };
  await Promise.all(agents.map((agent) => agent.kill()));
  return figures;
}

if (Object.keys(networkInterfaces()).join() !== "lo")
  throw new Error("Run this in a network namespace of its own, as its first lines say.");

for (const size of flags.sizes.split(",")) {
  const [servers = 3, clients = 0] = size.split("+").map(Number);
  const rounds = new Map<string, Record<string, number>[]>();
  for (let round = 0; round < Number(flags.rounds); round++)
    for (const [side, words] of sidesOf(flags)) {
      const command = commandOf(side, words, "dist/cli.js");
      rounds.getOrInsert(side, []).push(await form(command, servers, clients));
    }
  for (const [side, all] of rounds) {
    const medianOf = (row: string): number =>
      quantile(
        all.map((figures) => figures[row]!),
        0.5,
      );
    console.log(
      `${size}, ${side}: ${Object.keys(all[0]!)
        .map((row) => `${row} ${medianOf(row).toFixed(0)}`)
        .join("; ")}`,
    );
  }
}
