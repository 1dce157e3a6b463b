// The base of the check specs in tests.
import type { CheckTiming } from "../../src/check/spec.ts";

/** A `CheckTiming` that leaves every setting at its default. */
export const noTiming: CheckTiming = {
  intervalMs: 0,
  timeoutMs: 0,
  successBeforePassing: 0,
  failuresBeforeWarning: 0,
  failuresBeforeCritical: 0,
  deregisterCriticalServiceAfterMs: 0,
  outputBytesMax: 0,
};
