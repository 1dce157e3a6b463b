// Plants a bug by rewriting modules in src as Node loads them. This affects only the current process, and is not part
// of the package. Call `plant` before importing anything from src.
import { registerHooks } from "node:module";
import { readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Bug } from "./bug.ts";

const root = new URL("../../../", import.meta.url);

/** Applies one edit to a file's source. @throws Error unless the search text occurs exactly once. */
export function mutate(bug: Bug, edit: Bug["edits"][number], source: string): string {
  const parts = source.split(edit.find);
  if (parts.length !== 2)
    throw new Error(`${bug.name}: what is to be replaced in ${edit.file} is there ${parts.length - 1} times, not once`);
  return parts.join(edit.replace);
}

/** The texts of all files that the bug changes, by path. */
export function mutated(bug: Bug): Map<string, string> {
  const texts = new Map<string, string>();
  for (const edit of bug.edits) {
    const source = texts.get(edit.file) ?? readFileSync(new URL(edit.file, root), "utf8");
    texts.set(edit.file, mutate(bug, edit, source));
  }
  return texts;
}

/** Plants the bug in modules loaded from now on. */
export function plant(bug: Bug): void {
  const texts = new Map([...mutated(bug)].map(([file, text]) => [new URL(file, root).href, text]));
  registerHooks({
    load(url, context, nextLoad) {
      const source = texts.get(url);
      return source === undefined
        ? nextLoad(url, context)
        : { format: "module-typescript", source, shortCircuit: true };
    },
  });
}

/** Converts a repository path to a module URL. */
export function moduleUrl(file: string): string {
  return pathToFileURL(fileURLToPath(new URL(file, root))).href;
}
