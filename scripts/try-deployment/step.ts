// What the steps have in common. A step returns what it has seen. It throws `NotTried` if that proves nothing, and any
// other error if the Worker is wrong.
import type { AgentFacts } from "../../src/doctor/facts.ts";
import type { StepSettings } from "../../src/features/doctor/try/steps.ts";
import type { Trial } from "../../src/features/doctor/try/trial.ts";

/** The settings of a run. */
export interface Settings extends StepSettings {
  readonly address: string;
  /** How long to wait for an alarm after its time. */
  readonly lateMs: number;
  /** Writes a line of the report. */
  print(line: string): void;
  /** Writes a line of progress. */
  warn(line: string): void;
}

/** One result of the report. */
export interface DeploymentStep {
  readonly name: string;
  /** What to do if it fails. */
  readonly remedy: string;
  run(trial: Trial, settings: Settings): Promise<string>;
}

/** The time, and when the object last woke. Both are on its own clock, so this machine's clock may be wrong. */
export type ObjectTimes = Required<Pick<AgentFacts, "TimeMs" | "StartedMs">>;

/** Asks the object for its times, which wakes it. @throws Error if it is not a Worker that tells them */
export async function timesOf(trial: Trial): Promise<ObjectTimes> {
  const { value } = await trial.expect("the object's times", (options) =>
    trial.client.transport.read<Partial<AgentFacts>>("agent/doctor", options, {}, {}),
  );
  const { OnWorkers, Server, TimeMs, StartedMs } = value;
  if (!OnWorkers || !Server || TimeMs === undefined || StartedMs === undefined)
    throw new Error("this is not a Worker with a current version of Proconsul");
  return { TimeMs, StartedMs };
}
