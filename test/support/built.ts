// Builds shared programs once per `npm test`. Tests start the tool hundreds of times, and its sources take two to three
// times as long to load as a bundle. A test file run on its own uses the sources, and builds anything else it needs.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildPage } from "../../scripts/page.ts";
import { commandAliases } from "../../tsup.config.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** The environment variable that passes the build folder to child processes. */
const FOLDER = "PROCONSUL_TEST_BUILT";

/** Builds the tool for all processes started from now on. `dir` must exist until the tests end. */
export async function buildForAll(dir: string): Promise<void> {
  // Imported lazily, so that callers that only need paths do not load esbuild.
  const { build } = await import("esbuild");
  await buildPage();
  await build({
    entryPoints: [join(root, "runtimes/cli.ts")],
    absWorkingDir: root,
    alias: commandAliases,
    outdir: dir,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    splitting: true,
    platform: "node",
    format: "esm",
    logLevel: "warning",
  });
  process.env[FOLDER] = dir;
}

/** The file that runs the tool, on any runtime. */
export function toolFile(): string {
  const dir = process.env[FOLDER];
  return dir === undefined ? join(root, "runtimes/cli.ts") : join(dir, "cli.mjs");
}

/** Node's compile cache for programs that tests start. It lives next to the built tool, whose path changes each run. */
export function compileCache(): string {
  return join(process.env[FOLDER] ?? tmpdir(), "proconsul-test-compile-cache");
}

/** Caches the result of `make` across test files. */
export async function madeOnce<T>(name: string, make: () => Promise<T>): Promise<T> {
  const dir = process.env[FOLDER];
  if (dir === undefined) return make();
  const path = join(dir, `${name}.json`);
  if (existsSync(path)) return JSON.parse(readFileSync(path, "utf8")) as T;
  const made = await make();
  // Write atomically, because another test file may be reading or writing the same path.
  writeFileSync(`${path}.${process.pid}`, JSON.stringify(made));
  renameSync(`${path}.${process.pid}`, path);
  return made;
}
