// `try`: shows that a deployed datacenter really works, by using it. Not in Consul.
import { type AgentConnection, tokenOf } from "../../../cli/agent-address-and-token.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../../cli/format-flag.ts";
import { createClient } from "../../../client/app-client.ts";
import { either } from "../../../client/clock.ts";
import { callFetch } from "../../../client/call-fetch.ts";
import { ClientError } from "../../../client/transport.ts";
import { nsPerMs } from "../../../util/duration.ts";
import { stringifyJson } from "../../../util/json.ts";
import { type TrialStep, STEPS, type StepSettings } from "./steps.ts";
import { isDenied, type LeftOver, NotTried, Trial } from "./trial.ts";
import { withoutSecrets } from "./without-secrets.ts";

/** Cloudflare lets an object sleep after ten idle seconds. */
const SLEEP_MS = 30_000;
/** The trial's blocking query and its TTLs must outlast the sleep. */
const SLEEP_MAX_MS = 240_000;

/** How a step ended. */
interface Outcome {
  Status: "passed" | "failed" | "not tried";
  Detail: string;
  /** What to do. Empty if it passed. */
  Remedy: string;
}
type StepReport = { Step: string; Ms: number } & Outcome;

/** The command. */
export const tryOut: CliCommand = {
  name: "try",
  synopsis: "Smoke-tests a Worker or an agent: a write, a watch, a lock, a sleep and checks",
  help: `Uses a datacenter for about a minute, and reports each step as passed, failed
or not tried. It works under a key prefix and a service name of its own, and
removes them, also after Ctrl-C. The service is in maintenance, so it sends no
alert. The report holds no token, and no password or query of a URL.

  $ proconsul try -http-addr https://proconsul.example.workers.dev

The token needs key:write on the prefix "proconsul-try/", service:write on the
prefix "proconsul-try-", and session:write, node:read and agent:read on the
agent's node.

The exit code is 0 if all steps passed, and 2 if one failed or something could
not be removed. Otherwise it is 1: the agent could not be asked, or a step was
not tried.`,
  flags: [
    formatFlag,
    {
      name: "sleep",
      type: "duration",
      placeholder: "duration",
      usage: "How long to leave the datacenter alone, so that its object sleeps. The default is 30s, and the most 4m.",
    },
    {
      name: "check-url",
      type: "string",
      placeholder: "url",
      usage: "What the HTTP check requests. The default is the Worker's /livez, or the agent's /v1/status/leader.",
    },
  ],
  http: "any-agent",
  async run(call) {
    const { flags, io } = call;
    const isJson = wantsJson(flags);
    const sleepMs = flags.number("sleep", SLEEP_MS * nsPerMs) / nsPerMs;
    if (sleepMs < 0 || sleepMs > SLEEP_MAX_MS) throw new UsageError("-sleep must be from 0s to 4m");
    const givenUrl = flags.string("check-url");
    if (givenUrl !== "" && !(/^https?:\/\//i.test(givenUrl) && URL.canParse(givenUrl)))
      throw new UsageError("-check-url must be a URL that begins with http:// or https://");
    const connection = await call.connection();
    const { address } = connection;
    const shown = withoutSecrets([await tokenOf(connection), io.env.CONSUL_HTTP_AUTH ?? ""], [address, givenUrl]);
    const trial = new Trial(createClient(connection), io);

    return call.interruptible(async (interrupted) => {
      trial.signal = interrupted;
      const isWorker = await reach(trial, connection).catch((error: unknown) => {
        const hint = isDenied(error) ? ". Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE." : "";
        throw new CliError(shown(`Nothing was tried: ${errorText(error)}${hint}`));
      });
      const settings = { isWorker, sleepMs, checkUrl: givenUrl || ownUrl(address, isWorker) };
      call.warn(shown(`Trying the ${isWorker ? "Worker" : "agent"} at ${address}, as ${trial.name}.`));
      const Steps: StepReport[] = [];
      for (const step of STEPS) {
        if (!interrupted.aborted) call.warn(`${step.name}${step.name === "sleep" ? ` for ${sleepMs / 1000} s` : ""}…`);
        const startMs = io.now();
        const { Status, Detail, Remedy } = await outcomeOf(step, trial, settings, interrupted);
        Steps.push({ Step: step.name, Status, Ms: Math.round(io.now() - startMs), Detail: shown(Detail), Remedy });
      }
      call.warn("cleaning up…");
      const Left = (await trial.cleanUp()).map((left) => ({ ...left, Why: shown(left.Why) }));
      const report = { Address: shown(address), Worker: isWorker, Name: trial.name, Steps, Left };
      if (isJson) call.print(stringifyJson(report, true).trimEnd());
      else print(call, Steps, Left);
      if (Left.length > 0 || Steps.some(({ Status }) => Status === "failed")) return 2;
      return Steps.every(({ Status }) => Status === "passed") ? 0 : 1;
    });
  },
};

/** Makes sure that the datacenter answers, and returns whether it is a Worker. */
async function reach(trial: Trial, { address, datacenter, fetch, headers }: AgentConnection): Promise<boolean> {
  const { client } = trial;
  const { value: names } = await trial.expect("a first answer", (options) =>
    client.transport.read<string[]>("catalog/datacenters", options),
  );
  // Keys would go to that datacenter, and checks to this one.
  if (datacenter !== undefined && names[0] !== datacenter)
    throw new Error(`this agent is not in ${datacenter}: set -http-addr to one that is`);
  return trial.expect("a first answer", async ({ signal }) => {
    const response = await callFetch(fetch, ownUrl(address, true), { headers, signal } as RequestInit);
    return (await response.text()) === "ok\n";
  });
}

/** A URL of the agent itself that needs no token. Empty if a machine is reached by TLS or a socket. */
function ownUrl(address: string, isWorker: boolean): string {
  const base = address.replace(/\/+$/, "");
  if (isWorker) return `${base}/livez`;
  return /^http:\/\/.*:\d+$/.test(base) ? `${base}/v1/status/leader` : "";
}

/** Failures that have nothing to do with their step, by status. The agent's own refusals say the rest. */
const REMEDIES: Readonly<Record<number, string>> = {
  0: "The datacenter could not be reached. Check that it runs, and try again.",
  429: "Try again later.",
};

async function outcomeOf(
  step: TrialStep,
  trial: Trial,
  settings: StepSettings,
  interrupted: AbortSignal,
): Promise<Outcome> {
  const over = new AbortController();
  trial.signal = either(interrupted, over.signal);
  try {
    interrupted.throwIfAborted();
    return { Status: "passed", Detail: await step.run(trial, settings), Remedy: "" };
  } catch (error) {
    if (interrupted.aborted) return { Status: "not tried", Detail: "interrupted", Remedy: "" };
    if (error instanceof NotTried) return { Status: "not tried", Detail: error.message, Remedy: error.remedy };
    if (isDenied(error)) {
      const Remedy = `Use a token with ${step.rights.join(", ")}.`;
      return { Status: "not tried", Detail: error.body || error.message, Remedy };
    }
    const Remedy = (error instanceof ClientError && REMEDIES[error.status]) || step.remedy;
    return { Status: "failed", Detail: errorText(error), Remedy };
  } finally {
    over.abort();
  }
}

function print(call: Invocation, steps: readonly StepReport[], left: readonly LeftOver[]): void {
  call.print("");
  for (const { Step, Status, Ms, Detail, Remedy } of steps) {
    const time = `${(Ms / 1000).toFixed(1)} s`.padStart(7);
    call.printRow(`${Status.toUpperCase().padEnd(9)}  ${Step.padEnd(10)} ${time}  ${Detail}`);
    if (Remedy !== "") call.printRow(`  ${Remedy}`);
  }
  call.print("");
  for (const { What, Why, Remedy } of left) {
    call.printRow(`COULD NOT REMOVE ${What}: ${Why}`);
    call.printRow(`  ${Remedy}`);
  }
  const count = (status: Outcome["Status"]): number => steps.filter(({ Status }) => Status === status).length;
  const counts = `Passed: ${count("passed")}. Failed: ${count("failed")}. Not tried: ${count("not tried")}.`;
  call.print(left.length === 0 ? `${counts} Nothing was left behind.` : counts);
}
