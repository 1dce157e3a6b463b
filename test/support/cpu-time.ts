// For tests that catch runaway work. Unlike the clock, this time does not pass while other processes run.
import process from "node:process";

/** The CPU time that this thread has used. */
export function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
