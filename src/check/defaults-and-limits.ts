// Consul's defaults and limits for checks: https://developer.hashicorp.com/consul/docs/register/health-check/vm
import { TIMER_MS_MAX } from "../util/duration.ts";
import type { CheckKind, CheckSpec } from "./spec.ts";

const intervalMinMs = 1000;
const deregisterMinMs = 60_000;
const outputBytesDefault = 4096;
const timeoutDefaultMs = 10_000;
const scriptTimeoutDefaultMs = 30_000;

/** True for the kinds of check that run periodically. */
function hasInterval(kind: CheckKind): boolean {
  return kind !== "ttl" && kind !== "alias";
}

interface BoundedSpec {
  spec: CheckSpec;
  /** One log message for each value that was raised to its minimum. */
  warnings: string[];
}

/** Applies defaults and limits to a spec. `agentOutputBytesMax` is the agent's `check_output_max_size`. */
export function boundedSpec(spec: CheckSpec, agentOutputBytesMax: number): BoundedSpec {
  const bounded: CheckSpec = { ...spec };
  const warnings: string[] = [];
  if (hasInterval(spec.kind) && spec.intervalMs < intervalMinMs) {
    warnings.push(`check has interval below minimum: minimum_interval=1s`);
    bounded.intervalMs = intervalMinMs;
  }
  if (spec.deregisterCriticalServiceAfterMs > 0 && spec.deregisterCriticalServiceAfterMs < deregisterMinMs) {
    warnings.push(`check has deregister interval below minimum: minimum_interval=1m0s`);
    bounded.deregisterCriticalServiceAfterMs = deregisterMinMs;
  }
  const outputBytesMax = agentOutputBytesMax > 0 ? agentOutputBytesMax : outputBytesDefault;
  bounded.outputBytesMax = spec.outputBytesMax > 0 ? Math.min(spec.outputBytesMax, outputBytesMax) : outputBytesMax;
  if (spec.timeoutMs <= 0) {
    const runsProgram = spec.kind === "script" || spec.kind === "docker" || spec.kind === "os_service";
    bounded.timeoutMs = runsProgram ? scriptTimeoutDefaultMs : timeoutDefaultMs;
  } else bounded.timeoutMs = Math.min(spec.timeoutMs, TIMER_MS_MAX);
  if (spec.failuresBeforeWarning === 0) bounded.failuresBeforeWarning = spec.failuresBeforeCritical;
  return { spec: bounded, warnings };
}
