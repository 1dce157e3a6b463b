// Loads the agent with the code that an earlier start compiled. Every command loads this file, so it gets built-in
// modules only when it needs them.
import type { run } from "./agent-script.ts";
import { cachePath, makeRoom, readCache, writeCache } from "./code-cache.ts";

type Run = typeof run;
/** What scripts/agent-script.ts builds. */
type AgentScript = (require: (id: string) => unknown) => { run: Run };

declare const Deno: { permissions: { querySync(of: { name: string }): { state: string } } } | undefined;

/** Returns the `run` of the agent's script, or null if the caller should load modules. */
export function loadAgent(dist: string): Run | null {
  try {
    if (lacksPermissions()) return null;
    if (process.versions.bun === undefined) return loadScript(`${dist}/agent-script.js`);
    cacheModules(`${dist}/cli.js`);
  } catch {
    // The runtime is old, or may not read the script. The modules work without either.
  }
  return null;
}

/** Deno would prompt for these. */
const lacksPermissions = (): boolean =>
  typeof Deno !== "undefined" &&
  ["read", "write", "env", "sys"].some((name) => Deno.permissions.querySync({ name }).state !== "granted");

function loadScript(filename: string): Run {
  const source = process.getBuiltinModule("node:fs").readFileSync(filename);
  const cache = cachePath(filename, source);
  const cachedData = cache === null ? undefined : readCache(cache);
  const { Script } = process.getBuiltinModule("node:vm");
  const script = new Script(source.toString("latin1"), { filename, cachedData });
  // By then, V8 has compiled the functions that a start needs.
  if (cache !== null && (cachedData === undefined || script.cachedDataRejected === true))
    process.once("proconsul:started", () => writeCache(cache, () => script.createCachedData()));
  return (script.runInThisContext() as AgentScript)(process.getBuiltinModule).run;
}

/** Bun is slower with one script, but its cache of modules holds every function. It fills that at the exit. */
function cacheModules(entry: string): void {
  // The entry names its chunks by their hashes, so it stands for the whole build.
  const cache = cachePath(entry, process.getBuiltinModule("node:fs").readFileSync(entry));
  if (cache === null) return;
  makeRoom(cache);
  process.getBuiltinModule("node:module").enableCompileCache(cache);
}
