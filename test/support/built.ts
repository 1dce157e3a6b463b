// What tests start hundreds of times, built once for all files of `npm test`: loading the tool's sources takes a runtime two to three
// times as long as loading one file. A test file that is run by itself takes the sources, and builds what else it needs.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildPage } from "../../scripts/page.ts";
import { commandAliases } from "../../tsup.config.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** Names the folder to all processes of the run. */
const FOLDER = "PROCONSUL_TEST_BUILT";

/** Builds the tool into a folder that outlives the tests, for all processes that are started from now on. */
export async function buildForAll(dir: string): Promise<void> {
  // Who only asks for paths does without it.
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

/** Where Node keeps what it compiled of the programs that tests start: with the built tool, whose path is another one each time. */
export function compileCache(): string {
  return join(process.env[FOLDER] ?? tmpdir(), "proconsul-test-compile-cache");
}

/** What `make` made when the first test file asked for it, for the others too. */
export async function madeOnce<T>(name: string, make: () => Promise<T>): Promise<T> {
  const dir = process.env[FOLDER];
  if (dir === undefined) return make();
  const path = join(dir, `${name}.json`);
  if (existsSync(path)) return JSON.parse(readFileSync(path, "utf8")) as T;
  const made = await make();
  // Another file may read it at any time, or have made it meanwhile.
  writeFileSync(`${path}.${process.pid}`, JSON.stringify(made));
  renameSync(`${path}.${process.pid}`, path);
  return made;
}
