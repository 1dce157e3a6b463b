// Builds the command line and environment of a child process, and stops it.
import type { ChildHandle, CliIo, CliSignal } from "./io.ts";
import { isOnWindows, systemShell } from "../util/system-shell.ts";

/** The usual time between the stop signal and SIGKILL. */
export const KILL_AFTER_MS = 5000;
/** The signals that would end a command, besides the three that `onSignal` always hears. Runtimes use the rest. */
export const FATAL_SIGNALS: readonly CliSignal[] = [
  "SIGQUIT",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGXCPU",
  "SIGIO",
  "SIGABRT",
];

/** Returns the arguments that run `words`, either through the user's shell or directly. */
export function commandLine(io: CliIo, words: readonly string[], shell: boolean): string[] {
  if (!shell) return [...words];
  const script = words.join(" ");
  if (isOnWindows(io.env)) return systemShell(script, true);
  return [io.env.SHELL || "/bin/sh", "-c", script];
}

/** Returns this process's environment with `more` added. */
export function childEnv(io: CliIo, more: Record<string, string>): Record<string, string> {
  const env: Record<string, string> = {};
  for (const [name, value] of Object.entries(io.env)) if (value !== undefined) env[name] = value;
  return { ...env, ...more };
}

/** Signals all of a program, and waits for its end. After `killAfterMs`, it calls `onKill` and sends SIGKILL. */
export async function stopChild(
  io: CliIo,
  child: ChildHandle,
  signal: CliSignal,
  killAfterMs: number | undefined,
  onKill: () => void,
): Promise<void> {
  child.killAll(signal);
  const over = new AbortController();
  const ended = child.ended().then(() => over.abort());
  await (killAfterMs === undefined ? ended : io.sleep(killAfterMs, over.signal));
  if (over.signal.aborted) return;
  onKill();
  child.killAll("SIGKILL");
  await ended;
}
