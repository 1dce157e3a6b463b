// Runs the steps within a time limit, cleans up, and prints the report.
import { errorText } from "../../src/cli/error-text.ts";
import { isDenied, NotTried, type Trial } from "../../src/features/doctor/try/trial.ts";
import { type DeploymentStep, type Settings, timesOf } from "./step.ts";

/** Of ten minutes, this leaves 20 s for a write that is under way, and a minute for each attempt to clean up. */
const STEPS_MS_MAX = 450_000;

interface Outcome {
  status: "PASSED" | "FAILED" | "NOT PROVEN";
  detail: string;
  remedy?: string;
}

async function outcomeOf(step: DeploymentStep, trial: Trial, settings: Settings, stop: AbortSignal): Promise<Outcome> {
  const over = new AbortController();
  trial.signal = AbortSignal.any([stop, over.signal]);
  try {
    stop.throwIfAborted();
    settings.warn(`${step.name}…`);
    return { status: "PASSED", detail: await step.run(trial, settings) };
  } catch (error) {
    if (stop.aborted) return { status: "NOT PROVEN", detail: errorText(stop.reason) };
    const detail = errorText(error);
    // The step that comes from `proconsul try` names that command's flag.
    if (error instanceof NotTried)
      return { status: "NOT PROVEN", detail, remedy: error.remedy.replace(/-sleep=\w+/, "a longer --sleep") };
    if (isDenied(error)) return { status: "NOT PROVEN", detail, remedy: "Use the Worker's PROCONSUL_TOKEN." };
    return { status: "FAILED", detail, remedy: step.remedy };
  } finally {
    over.abort();
  }
}

/** Returns whether everything was removed. */
async function cleanUp(trial: Trial, { print, warn }: Settings): Promise<boolean> {
  warn("cleaning up…");
  let left = await trial.cleanUp();
  if (left.length > 0) left = await trial.cleanUp();
  for (const { What, Why, Remedy } of left) {
    print(`COULD NOT REMOVE ${What}: ${Why}`);
    print(`  ${Remedy}`);
  }
  if (left.length === 0) print("Its keys, sessions and service are removed.");
  return left.length === 0;
}

/** Returns the exit code. @throws Error, before any write, if no Worker accepts the token */
export async function runSteps(
  steps: readonly DeploymentStep[],
  trial: Trial,
  settings: Settings,
  interrupted: AbortSignal,
): Promise<number> {
  const { print } = settings;
  const limit = new AbortController();
  setTimeout(() => limit.abort(new Error("the run is out of time: try this step with --only")), STEPS_MS_MAX).unref();
  const stop = AbortSignal.any([interrupted, limit.signal]);
  trial.signal = stop;
  await timesOf(trial);
  const counts = { PASSED: 0, FAILED: 0, "NOT PROVEN": 0 };
  for (const step of steps) {
    const startMs = performance.now();
    const { status, detail, remedy } = await outcomeOf(step, trial, settings, stop);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    counts[status] += 1;
    print(`${status.padEnd(10)}  ${step.name.padEnd(10)} ${seconds.padStart(5)} s  ${detail}`);
    if (remedy !== undefined) print(`  ${remedy}`);
  }
  const isClean = await cleanUp(trial, settings);
  print(`Passed: ${counts.PASSED}. Failed: ${counts.FAILED}. Not proven: ${counts["NOT PROVEN"]}.`);
  if (!isClean || counts.FAILED > 0) return 2;
  return counts.PASSED === steps.length ? 0 : 1;
}
