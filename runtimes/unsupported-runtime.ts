// Explains in one line why a runtime cannot run Proconsul: it is too old, or Deno has no permissions.
// Old runtimes load this file, so it imports nothing but the check.
import { exitOnOldRuntime } from "../src/client/old-runtime.mjs";

const PERMISSIONS = "Start it with `deno run -A`, or in a clone with `deno task agent`, which grants less.";

/** The line that explains a failure, or null if the runtime is not to blame. */
export function blameRuntime(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  // A refused import is a TypeError.
  const refusal = /Requires \w+ access.*/.exec(error.message)?.[0];
  if (refusal === undefined || !("Deno" in globalThis)) return null;
  return `${refusal.replace(/, run again.*/, "")}. ${PERMISSIONS}`;
}

/** Runs the program. If its runtime is too old or makes it fail, prints one line and exits with 1. */
export async function explainingFailure(program: () => Promise<void>): Promise<void> {
  exitOnOldRuntime();
  try {
    await program();
  } catch (error) {
    const line = blameRuntime(error);
    if (line === null) throw error;
    console.error(line);
    process.exit(1);
  }
}

interface DenoPermissions {
  querySync(permission: { name: string; path?: URL }): { state: string };
  requestSync(permission: { name: string }): unknown;
}

/** Started without any flag, Deno would ask about each file, variable and port. This asks once for each kind. */
export function askDenoOnce(sources: URL): void {
  const permissions = (globalThis as { Deno?: { permissions: DenoPermissions } }).Deno?.permissions;
  if (permissions?.querySync({ name: "read", path: sources }).state !== "prompt") return;
  for (const name of ["read", "env", "sys", "net"]) permissions.requestSync({ name });
}
