// Builds the web UI into one module, src/features/page/page-built.js, so that serving it needs no file system.
// The module is committed, so that a fresh clone has the page on every runtime without a bundler.
//
//   node scripts/page.ts [--check]       # --check also fails if the module was out of date
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const TARGET = `${root}src/features/page/page-built.js`;
const MAIN = "page/main.tsx";
const LATER = "page/later.ts";
const STYLE = "page/style/page.css";
const LICENCES =
  "/*! Includes Preact (c) Jason Miller, Preact Signals (c) Preact Team, and node-diff3 (c) Tony Garnock-Jones and LShift Ltd. All are under the MIT licence. */";

const written = (): string => (existsSync(TARGET) ? readFileSync(TARGET, "utf8") : "");

/** Builds the page. Several processes may do so at once. @returns the paths of its source files */
export async function buildPage(): Promise<string[]> {
  const { build } = await import("esbuild");
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [MAIN, LATER, STYLE],
    outdir: "page",
    entryNames: "page-[hash]",
    chunkNames: "page-[hash]",
    splitting: true,
    logOverride: { "ignored-bare-import": "silent" },
    write: false,
    metafile: true,
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2025",
    // Calls of `createElement` are shorter than those of the automatic runtime, which the tsconfig names for the types.
    tsconfigRaw: {},
    jsxFactory: "createElement",
    jsxFragment: "Fragment",
    inject: ["preact"],
    logLevel: "warning",
  });
  const outputs = Object.entries(metafile.outputs);
  // The entry only imports the chunk that holds the start, so the document names that chunk instead.
  const [entry] = outputs.find(([, { entryPoint }]) => entryPoint === MAIN)!;
  const [script, later, style] = [MAIN, LATER, STYLE].map((source) =>
    basename(outputs.find(([path, { inputs }]) => path !== entry && source in inputs)![0]),
  );
  const files: Record<string, string> = {};
  for (const { path, text } of outputFiles.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    const name = basename(path);
    if (name !== basename(entry)) files[name] = name === script ? `${LICENCES}\n${text}` : text;
  }
  const text = `// Written by scripts/page.ts.\n/* oxlint-disable */\nexport const built = ${JSON.stringify({ script, later, style, files })};\n`;
  // `wrangler dev` watches src, and would rebuild forever if every build touched the file.
  if (written() !== text) {
    writeFileSync(`${TARGET}.${process.pid}`, text);
    renameSync(`${TARGET}.${process.pid}`, TARGET);
  }
  return Object.keys(metafile.inputs);
}

if (import.meta.main) {
  const before = written();
  await buildPage();
  if (process.argv.includes("--check") && written() !== before) {
    console.error("src/features/page/page-built.js was out of date, and has been built again. Commit it.");
    process.exitCode = 1;
  }
}
