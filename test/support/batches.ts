// Joins test files into one module. Otherwise Node and Deno load, compile and optimize the sources again for every file,
// which takes longer than most files' tests.
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";

/** A module to run, and its name in the report. */
export interface Batch {
  title: string;
  path: string;
}

export const alone = (file: string): Batch => ({ title: file, path: file });

/** The tests of the runtimes often wait. Those of a live migration replace the gzip streams of their process. */
const APART = /^test\/(?:runtimes(?=\/)|features\/migration\/live(?=\/.*\.node\.test\.ts$))/;

/** Sorts files by the process that they share, which is named after a folder. */
export const groupsOf = (files: readonly string[]): Map<string, string[]> =>
  Map.groupBy(files, (file) => APART.exec(file)?.[0] ?? "test");

/**
 * A file that cannot load fails as a test of its own. No test starts until all files have loaded, because Node runs the
 * `after` hooks as soon as it has no test left.
 */
const joined = (files: readonly string[]): string => `import { before, test } from "node:test";
const loaded = Promise.withResolvers();
before(() => loaded.promise);
for (const url of ${JSON.stringify(files.map((file) => pathToFileURL(file)))})
  await import(url).catch((error) => void test("loading " + url, () => Promise.reject(error)));
loaded.resolve();
`;

/** Writes the joined modules into `scratch`. @param kind says in their titles what the files are */
export function batchesOf(groups: ReadonlyMap<string, string[]>, scratch: string, kind: string): Batch[] {
  return [...groups].map(([folder, group]) => {
    if (group.length === 1) return alone(group[0]!);
    const path = join(scratch, `${folder.replaceAll("/", "-")}-${kind}.mjs`);
    writeFileSync(path, joined(group));
    return { title: `${folder} (${group.length} ${kind} files)`, path };
  });
}

/** True if a test file says so in a comment, or if it or a helper that it imports can start another program. */
export function needsOwnProcess(file: string, seen: Set<string> = new Set()): boolean {
  if (seen.has(file) || !file.startsWith("test")) return false;
  seen.add(file);
  const text = readFileSync(file, "utf8");
  if (text.includes("// It needs a process of its own.")) return true;
  const imported = text.matchAll(/^import (?!type )[^";]*"([^"]+)"/gm);
  return [...imported].some(([, name = ""]) =>
    name.startsWith(".")
      ? needsOwnProcess(join(dirname(file), name), seen)
      : /^(?:node:child_process|miniflare|esbuild)$/.test(name),
  );
}
