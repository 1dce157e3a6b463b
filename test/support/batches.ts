// Joins the portable test files of each folder into one module. Node and Deno load the sources again for every file,
// which takes longer than most files' tests.
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";

/** A module to run, and its name in the report. */
export interface Batch {
  title: string;
  path: string;
}

/** A hook at the top of a file would also run for the tests of the other files. */
const HAS_HOOK = /^(?:before|after)(?:Each)?\(/m;

export const alone = (file: string): Batch => ({ title: file, path: file });

/** Writes the joined modules into `scratch`. */
export function batchesOf(files: readonly string[], scratch: string): Batch[] {
  const groups = Map.groupBy(files, (file) => (HAS_HOOK.test(readFileSync(file, "utf8")) ? file : dirname(file)));
  return [...groups].map(([folder, group]) => {
    if (group.length === 1) return alone(group[0]!);
    const path = join(scratch, `${folder.replaceAll("/", "-")}.mjs`);
    writeFileSync(path, group.map((file) => `import ${JSON.stringify(pathToFileURL(file))};\n`).join(""));
    return { title: `${folder} (${group.length} files)`, path };
  });
}
