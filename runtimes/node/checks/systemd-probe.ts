// An OS service check asks systemd for the state of a unit (systemctl(1)). As in Consul, a running service passes, a
// stopped one is critical, and any other state or a failed query is a warning.
import type { CheckOutcome } from "../../../src/check/alias.ts";
import { scriptTimeout } from "../../../src/check/probe-outcome.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import { text } from "../../../src/util/bytes.ts";
import { quote } from "../../../src/util/quote.ts";
import { runProgram } from "./run-program.ts";

const RUNNING = new Set(["active", "reloading", "refreshing"]);
const OUTPUT_BYTES = 1024;

/** Runs the check once. @throws OperationalError if `systemctl` cannot be started. */
export async function probeUnit(
  { service, timeoutMs }: CheckSpec & { kind: "os_service" },
  signal: AbortSignal,
): Promise<CheckOutcome> {
  // `systemctl show` takes a bare number for a job ID.
  const unit = /^\d+$/.test(service) ? `${service}.service` : service;
  const args = ["systemctl", "show", "--property=LoadState,ActiveState,SubState", "--", unit];
  const ended = await runProgram(args, { timeoutMs, outputBytes: OUTPUT_BYTES, signal });
  if (ended.timedOut) return scriptTimeout(timeoutMs, ended.output, ended.outputTotal);
  const output = text(ended.output);
  const property = (name: string): string => new RegExp(`^${name}=(.*)$`, "m").exec(output)?.[1] ?? "";
  const subject = `Service ${quote(service)}`;
  const state = property("ActiveState");
  if (state === "") return { status: "warning", output: `${subject} could not be queried: ${output.trim()}` };
  if (RUNNING.has(state)) return { status: "passing", output: `${subject} is healthy` };
  if (property("LoadState") === "not-found") return { status: "critical", output: `${subject} does not exist` };
  const detail = property("SubState");
  // A service that has crashed is "activating" while it waits to be restarted.
  const isStopped = state === "inactive" || state === "failed" || detail.includes("auto-restart");
  return { status: isStopped ? "critical" : "warning", output: `${subject} is ${state} (${detail})` };
}
