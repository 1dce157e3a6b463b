// Tries a deployed Worker from outside, for what the tests can only model. `--help` says how to run it.
// It builds on `proconsul try`, whose names, cleanup and first steps it shares.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "../src/cli/error-text.ts";
import { createClient } from "../src/client/app-client.ts";
import { Trial } from "../src/features/doctor/try/trial.ts";
import { costsOf, HELP } from "./try-deployment/help.ts";
import { optionsOf } from "./try-deployment/options.ts";
import { runSteps } from "./try-deployment/run.ts";
import { addressOf, fetchDirectly, withoutToken } from "./try-deployment/token-safety.ts";

const token = process.env.CONSUL_HTTP_TOKEN?.trim() ?? "";
const shown = withoutToken(token);
const print = (line: string): void => console.log(shown(line));
const warn = (line: string): void => console.error(shown(line));

async function agrees(): Promise<boolean> {
  process.stderr.write("Go on? [y/N] ");
  const lines = createInterface({ input: process.stdin });
  const { value = "" } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return /^y(?:es)?$/i.test(value.trim());
}

/** The first signal ends the steps, so that the cleanup runs. A second Ctrl-C ends that too. */
function interruption({ name, prefix }: Trial): AbortSignal {
  const stop = new AbortController();
  // Ctrl-C also ends the reader of a pipe, such as `tee`.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(signal, () => {
      if (!stop.signal.aborted || signal !== "SIGINT") return stop.abort(new Error("interrupted"));
      print("The cleanup did not finish. Its sessions expire within 20 minutes. To remove the rest, run:");
      print(`  proconsul kv delete -recurse ${prefix}`);
      print(`  proconsul services deregister -id=${name}`);
      process.exit(2);
    });
  return stop.signal;
}

async function main(): Promise<number> {
  const { wantsHelp, isAgreed, steps, sleepMs, lateMs, checkUrl } = optionsOf(process.argv.slice(2));
  if (wantsHelp) {
    console.log(HELP);
    return 0;
  }
  const address = addressOf(process.env.CONSUL_HTTP_ADDR ?? "");
  if (token === "") throw new Error("set CONSUL_HTTP_TOKEN to the Worker's PROCONSUL_TOKEN");
  const trial = new Trial(createClient({ address, token, fetch: fetchDirectly }), {
    sleep: (ms, signal) => sleep(ms, undefined, { signal }).catch(() => {}),
    random: (length) => randomBytes(length),
  });
  const names = steps.map(({ name }) => name);
  print(`Worker: ${address}`);
  print(`Steps:  ${names.join(", ")}`);
  print(`Names:  the keys below ${trial.prefix}, and a service and sessions named ${trial.name}`);
  console.error(`\n${costsOf(names)}\n`);
  if (!isAgreed && !(await agrees())) throw new Error("answer yes, or pass --yes");
  const settings = { address, isWorker: true, sleepMs, lateMs, checkUrl: checkUrl ?? `${address}/livez`, print, warn };
  return runSteps(steps, trial, settings, interruption(trial));
}

process.exitCode = await main().catch((error: unknown) => {
  warn(`Nothing was tried: ${errorText(error)}`);
  return 1;
});
