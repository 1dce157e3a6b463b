// The last steps of `npm run build`, after tsup: it makes the files in dist/ smaller, and adds `proconsul/cloudflare`.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { minifySync } from "oxc-minify";
import { libraryData, libraryEntries } from "../tsup.config.ts";
import { withShortImports } from "./short-imports.ts";
import { buildWorker } from "./worker.ts";
import { wrapLines } from "./wrap-lines.ts";

const dist = fileURLToPath(new URL("../dist", import.meta.url));
/** Node prints the line of an uncaught error, so lines stay short. */
const LINE_CHARS = 200;
/** Functions and classes keep their names, so that stack traces can be read. */
const MANGLE = { toplevel: true, keepNames: { function: true, class: true } };

function minified(name: string): string {
  const options = { module: true, compress: false, mangle: MANGLE, codegen: { legalComments: "eof" } } as const;
  const { code, errors } = minifySync(name, readFileSync(join(dist, name), "utf8"), options);
  if (errors.length > 0) throw new Error(`${name}: ${errors[0]?.message}`);
  return code;
}

/** It is the same build as a clone deploys, which leaves out what a Worker never runs. */
async function addWorker(): Promise<void> {
  const folder = join(dist, "cloudflare");
  await buildWorker(libraryEntries.cloudflare!, folder, [libraryData("..")]);
  for (const name of readdirSync(folder)) {
    const path = join(folder, name);
    if (name.endsWith(".map")) rmSync(path);
    else writeFileSync(path, readFileSync(path, "utf8").replace(/^\/\/# sourceMappingURL=.*\n/m, ""));
  }
  const index = '"./cloudflare/index.js"';
  writeFileSync(join(dist, "cloudflare.js"), `export * from ${index};\nexport { default } from ${index};\n`);
}

function indentWithTabs(name: string): void {
  const path = join(dist, name);
  writeFileSync(
    path,
    readFileSync(path, "utf8").replaceAll(/^(?: {4})+/gm, (spaces) => "\t".repeat(spaces.length / 4)),
  );
}

const names = readdirSync(dist, { recursive: true, encoding: "utf8" }).map((name) => name.replaceAll("\\", "/"));
const modules = new Map(names.filter((name) => name.endsWith(".js")).map((name) => [name, minified(name)]));
for (const [name, code] of withShortImports(modules)) writeFileSync(join(dist, name), wrapLines(code, LINE_CHARS));
for (const name of names) if (name.endsWith(".d.ts")) indentWithTabs(name);
await addWorker();
