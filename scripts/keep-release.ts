// Builds a released version from git into one compressed file, so that tests can run it alongside the current version:
//
//   node scripts/keep-release.ts 6d2ec94 test/system/upgrades/0.1.0.mjs.br
//
// The file is a module that exports the `proconsul` command (`main`), the library, and a few internals that tests
// compare. It must never change after the release.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { keep } from "./released-sources.ts";

const ENTRY = `
export { main } from "./runtimes/main.ts";
export * from "./src/index.ts";
export { decode, encode } from "./src/codec/value.ts";
export { StateStore } from "./src/state/store.ts";
`;

await keep(["src", "runtimes", "scripts", "tsconfig.json"], async (dir) => {
  writeFileSync(join(dir, "entry.ts"), ENTRY);
  // Builds up to fbef0ca0 lack this script, and name no commit.
  const script = join(dir, "scripts/build-commit.ts");
  const found = existsSync(script) ? ((await import(pathToFileURL(script).href)) as { buildCommit(): string }) : null;
  const { outputFiles } = await build({
    absWorkingDir: dir,
    entryPoints: ["entry.ts"],
    write: false,
    bundle: true,
    minify: true,
    // Errors are identified by their class names.
    keepNames: true,
    define: { PROCONSUL_COMMIT: JSON.stringify(found?.buildCommit() ?? "") },
    platform: "node",
    format: "esm",
    logLevel: "warning",
  });
  return outputFiles[0]!.contents;
});
