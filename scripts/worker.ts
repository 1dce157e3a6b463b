// Builds the Worker for wrangler to deploy or run. The output is split into modules that are compiled on first import.
// Wrangler's own build makes a single module, which is compiled in full on every cold start.
//
//   node scripts/worker.ts       # writes to .wrangler/worker, where wrangler.toml expects it
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import remapping from "@jridgewell/remapping";
import { build } from "esbuild";
import { minifySync } from "oxc-minify";
import { buildPage } from "./page.ts";
import { sharedJson } from "./shared-json.ts";
import { trimmedLibraries } from "./worker-libraries.ts";
import { afterStart, trimmedSources } from "./worker-plugins.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Writes index.js and what it imports into an empty folder. */
export async function buildWorker(main: string, outdir: string): Promise<void> {
  await buildPage();
  await build({
    absWorkingDir: root,
    entryPoints: { index: main },
    outdir,
    bundle: true,
    splitting: true,
    minify: true,
    sourcemap: true,
    format: "esm",
    target: "es2024",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*"],
    plugins: [afterStart, sharedJson, trimmedLibraries, trimmedSources],
    logLevel: "warning",
  });
  for (const name of readdirSync(outdir)) if (name.endsWith(".js")) minifyAgain(outdir, name);
}

/** oxc's minifier finds another 2 % after esbuild's. Licence comments and the source map stay. */
function minifyAgain(folder: string, name: string): void {
  const path = join(folder, name);
  const options = { module: true, sourcemap: true, codegen: { legalComments: "eof" } } as const;
  const { code, map, errors } = minifySync(name, readFileSync(path, "utf8"), options);
  if (errors.length > 0) throw new Error(`${name}: ${errors[0]?.message}`);
  writeFileSync(
    `${path}.map`,
    String(remapping([JSON.stringify(map), readFileSync(`${path}.map`, "utf8")], () => null)),
  );
  writeFileSync(path, `${code}\n//# sourceMappingURL=${name}.map\n`);
}

if (import.meta.main) {
  const outdir = `${root}.wrangler/worker`;
  // Another wrangler may be reading the folder, so each file is replaced in one step.
  const next = `${outdir}-${process.pid}`;
  await buildWorker("runtimes/cloudflare/index.ts", next);
  const names = readdirSync(next);
  mkdirSync(outdir, { recursive: true });
  for (const name of names) renameSync(join(next, name), join(outdir, name));
  for (const name of readdirSync(outdir)) if (!names.includes(name)) rmSync(join(outdir, name), { force: true });
  rmSync(next, { recursive: true });
}
