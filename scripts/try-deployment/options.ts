// Reads the command line, and chooses the steps.
import { parseArgs } from "node:util";
import { STEPS as SMOKE_STEPS } from "../../src/features/doctor/try/steps.ts";
import { expiry, httpCheck, ttlCheck } from "./alarm-steps.ts";
import { snapshot } from "./snapshot-step.ts";
import type { DeploymentStep } from "./step.ts";
import { strangers } from "./strangers-step.ts";

/** After a shorter silence, the script's own request could be taken for the alarm. */
const SECONDS_MIN = 5;

const shared = (wanted: string): DeploymentStep => SMOKE_STEPS.find(({ name }) => name === wanted)!;

/** A stream that closes and an HTTP check both wake the object later, so the steps that have them come last. */
const STEPS = [strangers, shared("lock"), snapshot, ttlCheck, expiry, shared("sleep"), httpCheck];

/** What the command line asks for. */
export interface Options {
  wantsHelp: boolean;
  isAgreed: boolean;
  steps: DeploymentStep[];
  sleepMs: number;
  lateMs: number;
  checkUrl: string | undefined;
}

function stepsNamed(lists: readonly string[]): DeploymentStep[] {
  return lists
    .flatMap((list) => list.split(","))
    .map((wanted) => {
      const step = STEPS.find(({ name }) => name === wanted);
      if (step === undefined) throw new Error(`there is no step "${wanted}": see --help`);
      return step;
    });
}

function durationMs(flag: string, given: string, secondsMax: number): number {
  if (!/^\d+$/.test(given) || Number(given) < SECONDS_MIN || Number(given) > secondsMax)
    throw new Error(`${flag} must be a number of seconds from ${SECONDS_MIN} to ${secondsMax}`);
  return Number(given) * 1000;
}

/** Parses the arguments. @throws Error that says which one is wrong */
export function optionsOf(args: string[]): Options {
  const { values } = parseArgs({
    args,
    options: {
      help: { type: "boolean", short: "h", default: false },
      yes: { type: "boolean", default: false },
      only: { type: "string", multiple: true },
      skip: { type: "string", multiple: true },
      sleep: { type: "string", default: "30" },
      late: { type: "string", default: "75" },
      "check-url": { type: "string" },
    },
  });
  const chosen = values.only === undefined ? STEPS : stepsNamed(values.only);
  const skipped = stepsNamed(values.skip ?? []);
  const steps = STEPS.filter((step) => chosen.includes(step) && !skipped.includes(step));
  if (steps.length === 0) throw new Error("--skip leaves no step");
  const checkUrl = values["check-url"];
  if (checkUrl !== undefined && !(/^https?:\/\/[^@?]+$/.test(checkUrl) && URL.canParse(checkUrl)))
    throw new Error("--check-url must be an HTTP or HTTPS URL without a password or query, since the history keeps it");
  // Together with a sweep, these must fit in the four minutes of one blocking query.
  const sleepMs = durationMs("--sleep", values.sleep, 150);
  const lateMs = durationMs("--late", values.late, 75);
  return { wantsHelp: values.help, isAgreed: values.yes, steps, sleepMs, lateMs, checkUrl };
}
