// Ends a process together with the processes that it started, on any system.
import { spawnSync } from "node:child_process";
import process from "node:process";

/** Outside Windows, the process must have been started with `detached`. Windows has no signals, and always kills. */
export function killTree(pid: number, signal: NodeJS.Signals = "SIGKILL"): void {
  if (process.platform === "win32") spawnSync("taskkill", ["/pid", String(pid), "/t", "/f"], { stdio: "ignore" });
  else killIfRunning(-pid, signal);
}

export function killIfRunning(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    // macOS answers EPERM for a group that has only zombies.
    if (!["ESRCH", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
