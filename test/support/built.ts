// Gives tests the built package. They start the tool hundreds of times, and its sources take two to three times as long
// to load. A test file run on its own uses the sources, and builds anything else it needs.
import { exec } from "node:child_process";
import { existsSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "./suites.ts";

/** Tells child processes that dist/ is current. */
const IS_BUILT = "PROCONSUL_TEST_BUILT";
const SOURCE_FOLDERS = ["page", "packaging", "runtimes", "scripts", "src"];
const SOURCE_FILES = ["package.json", "package-lock.json", "tsconfig.json", "tsup.config.ts"];
/** One result of each step, so that a build that was interrupted does not count. */
const RESULTS = ["dist/cli.js", "dist/index.js", "dist/index.d.ts", "dist/cloudflare.js", "dist/LICENSES.txt"];

/** Runs `npm run build`, if dist/ is missing or older than a source. @throws Error with its output */
export async function buildIfStale(): Promise<void> {
  if (process.env[IS_BUILT] !== undefined || !isStale()) return;
  await new Promise<void>((resolve, reject) => {
    exec("npm run --silent build", { cwd: root }, (error, output) =>
      error === null ? resolve() : reject(new Error(`${error.message}\n${output}`)),
    );
  });
}

function isStale(): boolean {
  const changedMs = (path: string): number => statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const builtMs = Math.min(...RESULTS.map(changedMs));
  // Folders count too, because they change when a file is removed.
  const within = (folder: string): string[] =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
  return [...SOURCE_FILES, ...SOURCE_FOLDERS, ...SOURCE_FOLDERS.flatMap(within)].some(
    (path) => changedMs(path) > builtMs,
  );
}

/** Makes all processes started from now on use the built tool. */
export async function buildForAll(): Promise<void> {
  await buildIfStale();
  process.env[IS_BUILT] = "1";
}

/** The file that runs the tool, on any runtime. */
export function toolFile(): string {
  return join(root, process.env[IS_BUILT] === undefined ? "runtimes/cli.ts" : "dist/cli.js");
}

/** Node's compile cache for tests and the programs that they start. */
export function compileCache(): string {
  return process.env.NODE_COMPILE_CACHE ?? join(tmpdir(), "proconsul-test-compile-cache");
}

/** Caches the result of `make` across test files. */
export async function madeOnce<T>(name: string, make: () => Promise<T>): Promise<T> {
  const dir = process.env.PROCONSUL_TEST_SHARED;
  if (dir === undefined) return make();
  const path = join(dir, `${name}.json`);
  if (existsSync(path)) return JSON.parse(readFileSync(path, "utf8")) as T;
  const made = await make();
  // Write atomically, because another test file may be reading or writing the same path.
  writeFileSync(`${path}.${process.pid}`, JSON.stringify(made));
  renameSync(`${path}.${process.pid}`, path);
  return made;
}
