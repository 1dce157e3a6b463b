// The pages of the manual, and the source that they describe.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const root: string = fileURLToPath(new URL("../../../", import.meta.url));

/** Reads a file by its path in the repository. */
export const read = (path: string): string => readFileSync(join(root, path), "utf8");

const filesIn = (folders: readonly string[], ending: string): string[] =>
  folders
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
    )
    .filter((path) => path.endsWith(ending));

/** The paths of all pages. */
export const pages: string[] = [
  ...readdirSync(root).filter((name) => name.endsWith(".md")),
  ...filesIn(["docs", "src", "runtimes", "test/sim"], ".md"),
  "examples/README.md",
];

/** The product's source without comment lines. Strings that are split with `+` are joined. */
export const source: string = filesIn(["src", "runtimes"], ".ts")
  .map(read)
  .join("\n")
  .replaceAll(/^ *(?:\/\/|\/?\*).*$/gm, "")
  .replaceAll(/["'`] \+\s+["'`]/g, "");

/** The first group of each match. */
export const captures = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, found]) => found as string);

/** What a link to a page can end in: its headings. */
export function anchorsOf(page: string): string[] {
  const text = read(page).replaceAll(/^```[^]*?^```/gm, "");
  return captures(text, /^#+ (.*)$/gm).map((heading) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}
