// The programs in the manual whose blocks name their file in their first line.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Texts by their path in a project. */
export type Files = Record<string, string>;

export function sectionOf(heading: string, page: string): string {
  const text = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8");
  return text.split("\n## ").find((each) => each.startsWith(`${heading}\n`)) ?? "";
}

export function filesUnder(heading: string, page = "frameworks"): Files {
  const blocks = [...sectionOf(heading, page).matchAll(/```\w+\n((?:\/\/|<!--) (\S+)[^]*?)```/g)];
  assert.ok(blocks.length > 0, `the manual has no files under "${heading}"`);
  return Object.fromEntries(blocks.map(([, text, path]) => [path, text]));
}

export function writeFiles(project: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), text);
  }
}
