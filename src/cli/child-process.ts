// Builds the command line and environment of a child process.
import type { CliIo } from "./io.ts";
import { isOnWindows, systemShell } from "../util/system-shell.ts";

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
