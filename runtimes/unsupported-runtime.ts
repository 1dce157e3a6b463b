// Explains in one line why a runtime cannot run Proconsul: it is too old, or Deno has no permissions.
// Old runtimes load this file, so it imports nothing.

/** The oldest versions that run the agent. */
const OLDEST = { Node: "22.18", Bun: "1.2", Deno: "2.8" };
/** Earlier versions of Node cannot even load the program. */
const NODE_THAT_LOADS = "22";

const PERMISSIONS = "Start it with `deno run -A`, or in a clone with `deno task agent`, which grants less.";

function runtime(): { name: keyof typeof OLDEST; version: string } {
  const { bun, deno, node } = process.versions;
  if (bun !== undefined) return { name: "Bun", version: bun };
  return deno === undefined ? { name: "Node", version: node } : { name: "Deno", version: deno };
}

/** `localeCompare` could do this, but its first call takes several milliseconds. */
const sortable = (version: string): string => version.replace(/\d+/g, (digits) => digits.padStart(6, "0"));
const isBefore = (version: string, other: string): boolean => sortable(version) < sortable(other);

function tooOld(what = "Proconsul", oldest: string = OLDEST[runtime().name]): string | null {
  const { name, version } = runtime();
  if (!isBefore(version, oldest)) return null;
  return `${what} needs ${name} ${oldest} or later, and this is ${name} ${version}. Upgrade ${name}.`;
}

/** The line that says that `what` needs a newer Bun. Null on that version or a later one, and on other runtimes. */
export const needsNewerBun = (what: string, oldest: string): string | null =>
  runtime().name === "Bun" ? tooOld(what, oldest) : null;

/** @throws Error on a Node that is certain to fail. Other old runtimes get a try, since they may do for a command. */
export function refuseOldNode(): void {
  const { name, version } = runtime();
  if (name === "Node" && isBefore(version, NODE_THAT_LOADS)) throw new Error(tooOld() ?? "");
}

/** The line that explains a failure, or null if the runtime is not to blame. */
export function blameRuntime(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  // A refused import is a TypeError.
  const refusal = /Requires \w+ access.*/.exec(error.message)?.[0];
  if (refusal !== undefined && runtime().name === "Deno")
    return `${refusal.replace(/, run again.*/, "")}. ${PERMISSIONS}`;
  return tooOld();
}

/** Runs the program. If its runtime makes it fail, prints one line and exits with 1. */
export async function explainingFailure(program: () => Promise<void>): Promise<void> {
  try {
    refuseOldNode();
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
