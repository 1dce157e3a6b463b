// Builds the Worker for wrangler to deploy or run. The output is split into modules that are compiled on first import.
// Wrangler's own build makes a single module, which is compiled in full on every cold start.
//
//   node scripts/worker.ts       # writes to .wrangler/worker, where wrangler.toml expects it
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { buildPage } from "./page.ts";
import { sharedJson } from "./shared-json.ts";
import { trimmedLibraries } from "./worker-libraries.ts";
import { shrink } from "./worker-modules.ts";
import { afterStart, trimmedSources } from "./worker-plugins.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Writes index.js and what it imports into an empty folder. */
export async function buildWorker(main: string, outdir: string, plugins: readonly Plugin[] = []): Promise<void> {
  await buildPage();
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: { index: main },
    outdir,
    bundle: true,
    splitting: true,
    minifyIdentifiers: true,
    write: false,
    sourcemap: "external",
    format: "esm",
    target: "es2024",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*"],
    plugins: [...plugins, afterStart, sharedJson, trimmedLibraries, trimmedSources],
    logLevel: "warning",
  });
  const texts = new Map(outputFiles.map(({ path, text }) => [basename(path), text]));
  const modules = [...texts].flatMap(([name, code]) =>
    name.endsWith(".js") ? [{ name, code, map: texts.get(`${name}.map`)! }] : [],
  );
  mkdirSync(outdir, { recursive: true });
  for (const { name, code, map } of shrink(modules)) {
    writeFileSync(join(outdir, name), code);
    writeFileSync(join(outdir, `${name}.map`), map);
  }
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
