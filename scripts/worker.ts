// Builds the Worker for wrangler to deploy or run. The output is split into modules that are compiled on first import.
// Wrangler's own build makes a single module, which is compiled in full on every cold start.
//
//   node scripts/worker.ts               # writes to .wrangler/worker, where wrangler.toml expects it
//   node scripts/worker.ts --package     # writes `proconsul/cloudflare` to dist
import { mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type BuildOptions, type Plugin } from "esbuild";
import { buildCommit } from "./build-commit.ts";
import { loadedAfter } from "./loaded-after.ts";
import { buildPage } from "./page.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** A datacenter's object loads all of these at its start. */
const AT_START = [
  "runtimes/cloudflare/datacenter/datacenter-object.ts",
  "src/agent/serving/server-role.ts",
  "src/features/ca/server.ts",
  "src/features/history/server.ts",
];
/** The modules that only this object imports dynamically. */
const OF_OBJECT = /^src\/.*\.ts$|\/datacenter\/(?:datacenter-object|backup-archive)\.ts$/;

const OPTIONS: BuildOptions = {
  absWorkingDir: root,
  bundle: true,
  splitting: true,
  minify: true,
  format: "esm",
  target: "es2025",
  conditions: ["workerd", "worker", "browser"],
  external: ["cloudflare:*"],
  define: { PROCONSUL_COMMIT: JSON.stringify(buildCommit()) },
  plugins: [loadedAfter(AT_START, OF_OBJECT)],
  logLevel: "warning",
};

/** Writes index.js and what it imports into an empty folder. */
export async function buildWorker(main: string, outdir: string): Promise<void> {
  await buildPage();
  await build({ ...OPTIONS, entryPoints: { index: main }, outdir, sourcemap: "linked" });
}

/** Bundlers cannot drop Hono's unused classes from a file, but they leave out a whole file that nothing uses. */
const mountableApart: Plugin = {
  name: "mountable-apart",
  setup: (plugin) =>
    plugin.onResolve({ filter: /\/mountable\.ts$/ }, () => ({ path: "./cloudflare-hono.js", external: true })),
};

/** Projects from `new worker` name the folder of the chunks in their Wrangler settings, so it must not move. */
async function buildForPackage(): Promise<void> {
  const entryPoints = { cloudflare: "runtimes/cloudflare/library.ts" };
  const plugins = [mountableApart, ...(OPTIONS.plugins ?? [])];
  await build({ ...OPTIONS, plugins, entryPoints, outdir: "dist", chunkNames: "cloudflare/[name]-[hash]" });
  await build({
    ...OPTIONS,
    plugins: [],
    entryPoints: { "cloudflare-hono": "runtimes/hono/mountable.ts" },
    outdir: "dist",
  });
}

async function buildForClone(): Promise<void> {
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

if (import.meta.main) await (process.argv.includes("--package") ? buildForPackage() : buildForClone());
