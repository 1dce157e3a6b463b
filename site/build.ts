// Builds the manual's site with VitePress. `npm run site` installs this folder's packages first.
//
//   npm run site                                              writes build/site, for the top of a host
//   npm run site -- --url https://example.org/proconsul/      for that address
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { build } from "vitepress";
import { llmsText } from "../scripts/manual/llms.ts";
import { findSources, isFolder, isPicture, markdownOf, pageOf, ROOT } from "./sources.ts";

const { values } = parseArgs({ options: { url: { type: "string" } } });
const url = values.url ? new URL(values.url.replace(/\/?$/, "/")) : undefined;
const outDir = join(ROOT, "build/site");
const sources = findSources();

// VitePress builds every page in one folder, so the pages are gathered in a temporary one.
const pages = realpathSync(mkdtempSync(join(tmpdir(), "proconsul-site-")));
process.on("exit", () => rmSync(pages, { recursive: true, force: true }));
symlinkSync(join(import.meta.dirname, "node_modules"), join(pages, "node_modules"), "junction");
for (const path of sources) {
  const target = join(pages, pageOf(path));
  mkdirSync(dirname(target), { recursive: true });
  if (isPicture(path)) cpSync(join(ROOT, path), target);
  else writeFileSync(target, markdownOf(path));
}
process.env["PROCONSUL_SITE_PAGES"] = pages;
process.env["PROCONSUL_SITE_BASE"] = url?.pathname ?? "/";
rmSync(outDir, { recursive: true, force: true });
await build(import.meta.dirname);

// llms.txt links to the Markdown itself, whose own links must resolve too.
for (const path of sources) if (!isFolder(path)) cpSync(join(ROOT, path), join(outDir, path));
writeFileSync(join(outDir, "llms.txt"), llmsText(url?.href));
console.log(outDir);
