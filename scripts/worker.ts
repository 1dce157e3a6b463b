// Builds the Worker for wrangler to deploy or run. The output is split into modules that are compiled on first import.
// Wrangler's own build makes a single module, which is compiled in full on every cold start.
//
//   node scripts/worker.ts       # writes to .wrangler/worker, where wrangler.toml expects it
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildPage } from "./page.ts";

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
    logLevel: "warning",
  });
}

if (import.meta.main) {
  const outdir = `${root}.wrangler/worker`;
  rmSync(outdir, { recursive: true, force: true });
  await buildWorker("runtimes/cloudflare/index.ts", outdir);
}
