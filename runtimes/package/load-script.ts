// Loads the agent or a large command with the code that an earlier run compiled. Every command loads this file, so it
// gets built-in modules only when it needs them.
import type * as AgentScript from "./agent-script.ts";
import { cachePath, makeRoom, readCache, writeCache } from "./code-cache.ts";
import type * as CommandScript from "./command-script.ts";

/** What scripts/single-scripts.ts builds. */
type Wrapper<T> = (require: (id: string) => unknown, load: (address: string) => Promise<unknown>, url: string) => T;

declare const Deno: { permissions: { querySync(of: { name: string }): { state: string } } } | undefined;

const read = (file: string): Buffer => process.getBuiltinModule("node:fs").readFileSync(file);

/** Returns the `run` of the agent's script, or null if the caller should load modules. */
export const loadAgent = (dist: string): typeof AgentScript.run | null =>
  ifPossible(() => {
    if (process.versions.bun !== undefined) return cacheModules(`${dist}/cli.js`);
    const file = `${dist}/agent-script.js`;
    const source = read(file);
    const { exports, save } = runScript<typeof AgentScript>(file, source, cachePath(file, source));
    // By then, V8 has compiled the functions that a start needs.
    if (save !== null) process.once("proconsul:started", save);
    return exports.run;
  });

/**
 * Returns the `main` of the commands' script, or null if the caller should load modules.
 * @param name each command has its own entry in the cache
 */
export const loadCommand = (dist: string, name: string): typeof CommandScript.main | null =>
  ifPossible(() => {
    if (process.versions.bun !== undefined) return null;
    const file = `${dist}/command-script.js`;
    const source = read(file);
    const cache = cachePath(file, source, process.env, name);
    // Compiling the whole script each time gains little on Node, and loses on Deno.
    if (cache === null) return null;
    const { exports, save } = runScript<typeof CommandScript>(file, source, cache);
    // A command that failed may have compiled little of what it usually needs.
    if (save !== null) process.once("exit", (code) => code !== 1 && save());
    return exports.main;
  });

function ifPossible<T>(load: () => T | null): T | null {
  try {
    return lacksPermissions() || rejectsCaches() ? null : load();
  } catch {
    // The runtime is old, or may not read the script. The modules work without either.
    return null;
  }
}

/** Deno would prompt for these. */
const lacksPermissions = (): boolean =>
  typeof Deno !== "undefined" &&
  ["read", "write", "env", "sys"].some((name) => Deno.permissions.querySync({ name }).state !== "granted");

/** Deno 2.9.11 rejects even the code that it has just compiled. Its own cache of modules still works. */
function rejectsCaches(): boolean {
  if (typeof Deno === "undefined") return false;
  const { Script } = process.getBuiltinModule("node:vm");
  const cachedData = new Script("0", { filename: "first" }).createCachedData();
  return new Script("0", { filename: "second", cachedData }).cachedDataRejected === true;
}

/** `save` writes what has been compiled until its call. It is null if there is no cache, or its entry is good. */
function runScript<T>(
  filename: string,
  source: Buffer,
  cache: string | null,
): { exports: T; save: (() => void) | null } {
  const cachedData = cache === null ? undefined : readCache(cache);
  const { Script } = process.getBuiltinModule("node:vm");
  const script = new Script(source.toString("latin1"), { filename, cachedData });
  const wrapper = script.runInThisContext() as Wrapper<T>;
  const exports = wrapper(process.getBuiltinModule, (address) => import(address), import.meta.url);
  if (cache === null || (cachedData !== undefined && script.cachedDataRejected !== true))
    return { exports, save: null };
  return { exports, save: () => writeCache(cache, () => script.createCachedData()) };
}

/** Bun is slower with one script, but its cache of modules holds every function. It fills that at the exit. */
function cacheModules(entry: string): null {
  // The entry names its chunks by their hashes, so it stands for the whole build.
  const cache = cachePath(entry, read(entry));
  if (cache === null) return null;
  makeRoom(cache);
  process.getBuiltinModule("node:module").enableCompileCache(cache);
  return null;
}
