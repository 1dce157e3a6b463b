// Paces the checks of memory by the CPU time of the process, because memory does not grow without work.
import { every } from "../../shared-tick.ts";
import { ifAvailable } from "./system-answers.ts";

const CALM_MS = 1000;
const BUSY_MS = 200;
/** Less CPU time than this is not worth a check. */
const WORK_MS = 30;
/** The share of a core from which a process counts as busy. */
const BUSY_SHARE = 0.1;

function processCpuMs(): number {
  // Where the runtime does not tell, the process counts as busy.
  const { user = 0, system = 0 } = ifAvailable(() => process.cpuUsage()) ?? {};
  return (user + system) / 1000 || performance.now();
}

/** Calls `check` five times a second in a busy process, and seldom in an idle one. Returns a function that stops it. */
export function whileWorking(check: () => void, cpuMs: () => number = processCpuMs): () => void {
  let last = { atMs: 0, usedMs: 0 };
  let timer: NodeJS.Timeout | undefined;
  const checkIfDue = (): void => {
    const now = { atMs: performance.now(), usedMs: cpuMs() };
    const workMs = now.usedMs - last.usedMs;
    if (workMs < WORK_MS) return;
    clearTimeout(timer);
    if (workMs > BUSY_SHARE * Math.min(CALM_MS, now.atMs - last.atMs)) timer = setTimeout(checkIfDue, BUSY_MS).unref();
    last = now;
    check();
  };
  const stop = every(CALM_MS, checkIfDue);
  return () => {
    stop();
    clearTimeout(timer);
  };
}
