// What apps without an agent notice when a server fails, beside etcd. It needs root. ../README.md has the method.
//
//   npm run build && node bench/failover/main.ts [--etcd3 FOLDER] [--only kill-leader,redeploy] [--routes REGEXP]
//   [--rounds 3] [--rate 10] [--locks 6] [--tool dist/cli.js] [--logs FOLDER]
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import type { Outcome } from "./load.ts";
import type { Trial } from "./trial.ts";

const FAULTS = ["restart", "kill-follower", "kill-leader", "drop-follower", "drop-leader", "freeze-leader", "redeploy"];
const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: FAULTS.join() },
    routes: { type: "string", default: "" },
    rounds: { type: "string", default: "1" },
    rate: { type: "string", default: "10" },
    locks: { type: "string", default: "6" },
    tool: { type: "string", default: join(import.meta.dirname, "../../dist/cli.js") },
    logs: { type: "string", default: "build/failover" },
    etcd3: { type: "string" },
  },
});
const faults = flags.only.split(",");
if (faults.some((fault) => !FAULTS.includes(fault))) throw new Error(`The faults are ${FAULTS.join()}.`);
const balancers = ["HAProxy", "nginx"].filter((name) => {
  const isInstalled = spawnSync(name.toLowerCase(), ["-v"]).status === 0;
  if (!isInstalled) console.error(`${name} is not on the PATH, so its rows are left out.`);
  return isInstalled;
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** The namespaces have no way out, and end all processes with the trial. */
async function run(trial: Trial): Promise<Outcome[]> {
  mkdirSync(trial.logs, { recursive: true });
  const dir = mkdtempSync(join(tmpdir(), "bench-failover-"));
  const command = [process.execPath, join(import.meta.dirname, "trial.ts"), JSON.stringify(trial)];
  const child = spawn("unshare", ["--net", "--pid", "--kill-child", "--mount-proc", ...command], {
    env: { ...process.env, TMPDIR: dir, DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" },
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  const cleanUp = (): void => {
    child.kill("SIGKILL");
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once("exit", cleanUp);
  let outcomes: Outcome[] = [];
  child.on("message", (message) => (outcomes = message as Outcome[]));
  const [code] = await once(child, "close");
  process.off("exit", cleanUp);
  cleanUp();
  if (code !== 0) process.exitCode = 1;
  return outcomes;
}

/** The worst of each figure, over the rounds in which the app used the faulty server. */
function cell(rounds: readonly Outcome[]): string {
  const valid = rounds.filter(({ wasExposed }) => wasExposed);
  if (valid.length === 0) return rounds.length === 0 ? "" : "used another server";
  const worst = (name: "errors" | "locksLost" | "slowestMs" | "surplus" | "missing"): number =>
    Math.max(...valid.map((each) => each[name]));
  return [
    `${worst("errors")} / ${worst("locksLost")}`,
    `${(worst("slowestMs") / 1000).toFixed(1)} s`,
    ...(worst("surplus") > 0 ? [`counter +${worst("surplus")}`] : []),
    ...(worst("missing") > 0 ? [`counter -${worst("missing")}`] : []),
  ].join(", ");
}

const common = {
  balancers,
  routes: flags.routes,
  rate: Number(flags.rate),
  locks: Number(flags.locks),
  tool: resolve(flags.tool),
  etcd3: flags.etcd3 && resolve(flags.etcd3),
};
const results: (Outcome & { fault: string })[] = [];
for (let round = 1; round <= Number(flags.rounds); round++)
  for (const fault of faults)
    for (const outcome of await run({ ...common, fault, logs: resolve(flags.logs, `${fault}-${round}`) })) {
      results.push({ ...outcome, fault });
      console.error(`  ${outcome.route}: ${cell([outcome])} (${outcome.calls} calls)`);
    }
console.log("\nErrors / locks lost, the slowest call, and the counter if it differs from the successes:\n");
console.log(`| route | ${faults.join(" | ")} |\n|${" --- |".repeat(faults.length + 1)}`);
for (const route of new Set(results.map((each) => each.route))) {
  const cells = faults.map((fault) => cell(results.filter((each) => each.route === route && each.fault === fault)));
  console.log(`| ${route} | ${cells.join(" | ")} |`);
}
