// The programs in docs/frameworks.md. Each block names its file in its first line.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Texts by their path in a project. */
export type Files = Record<string, string>;

export function filesUnder(heading: string): Files {
  const page = readFileSync(new URL("../../../docs/frameworks.md", import.meta.url), "utf8");
  const section = page.split("\n## ").find((each) => each.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(/```\w+\n((?:\/\/|<!--) (\S+)[^]*?)```/g)];
  assert.ok(blocks.length > 0, `the manual has no files under "${heading}"`);
  return Object.fromEntries(blocks.map(([, text, path]) => [path, text]));
}

export function writeFiles(project: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), text);
  }
}
