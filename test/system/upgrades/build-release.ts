// Builds a release from its commit, with today's packages. released.ts runs this when a test first needs the build:
//
//   node test/system/upgrades/build-release.ts VERSION mjs|client.mjs|worker.json FILE
//
// It needs the history, so a shallow clone must first run `git fetch --unshallow`.
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";
import { build } from "esbuild";
import { RELEASES, type Version } from "../../../scripts/releases.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../../support/suites.ts";

const SOURCES = ["page", "src", "runtimes", "scripts", "package.json", "tsconfig.json"];
/** The command, the library, and a few internals that tests compare. */
const ENTRY = `
export { main } from "./runtimes/main.ts";
export * from "./src/index.ts";
export { decode, encode } from "./src/codec/value.ts";
export { StateStore } from "./src/state/store.ts";
`;
const CLIENT_ENTRY = 'export * from "./src/client/index.ts";';

const [version, ending, file] = process.argv.slice(2) as [Version, string, string];
const commit = RELEASES[version];
const sources = temporaryDir();
try {
  const archive = execFileSync("git", ["archive", commit, ...SOURCES], { cwd: root, maxBuffer: 1 << 30 });
  execFileSync("tar", ["-x", "-C", sources.path], { input: archive });
  symlinkSync(join(root, "node_modules"), join(sources.path, "node_modules"));
  const content = await (ending === "worker.json" ? workerOf(sources.path) : moduleOf(sources.path));
  // Other test files may be building the same file.
  const draft = `${file}.${process.pid}`;
  writeFileSync(draft, brotliCompressSync(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } }));
  renameSync(draft, file);
} finally {
  sources.remove();
}

async function moduleOf(dir: string): Promise<Uint8Array> {
  const { outputFiles } = await build({
    stdin: { contents: ending === "mjs" ? ENTRY : CLIENT_ENTRY, resolveDir: dir },
    write: false,
    bundle: true,
    minify: true,
    // Errors are identified by their class names.
    keepNames: true,
    define: { PROCONSUL_COMMIT: JSON.stringify(commit.slice(0, 8)) },
    platform: "node",
    format: "esm",
    logLevel: "warning",
  });
  return outputFiles[0]!.contents;
}

/** The modules by name, from that version's own build script. */
async function workerOf(dir: string): Promise<string> {
  const out = join(dir, "out");
  mkdirSync(out);
  const { buildWorker } = await import(pathToFileURL(join(dir, "scripts/worker.ts")).href);
  await buildWorker("runtimes/cloudflare/index.ts", out);
  const read = (name: string) => readFileSync(join(out, name), "utf8").replace(/\n\/\/# sourceMappingURL=.*/, "");
  const names = readdirSync(out).filter((name) => name.endsWith(".js"));
  return JSON.stringify(Object.fromEntries(names.map((name) => [name, read(name)])));
}
