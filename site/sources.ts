// Decides which files of the repository are on the site: the manual, and whatever its links lead to.
import { existsSync, globSync, readdirSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { readFile } from "../scripts/manual/contents.ts";

/** The top of the repository, from which all paths here start. */
export const ROOT: string = fileURLToPath(new URL("..", import.meta.url));

/** True if browsers show the file as an image. */
export const isPicture = (path: string): boolean => /\.(?:png|jpe?g|gif|svg|webp)$/.test(path);

/** True if a folder has this path. */
export const isFolder = (path: string): boolean =>
  statSync(join(ROOT, path), { throwIfNoEntry: false })?.isDirectory() === true;

/** The path that a link on a page leads to, or null if it leads to another site or stays on the page. */
export function targetOf(page: string, link: string): string | null {
  if (/^(?:[a-z]+:|#|\/\/)/.test(link)) return null;
  const path = posix.join(posix.dirname(page), decodeURI(link.split("#")[0]!));
  const readme = posix.join(path, "README.md");
  return existsSync(join(ROOT, readme)) ? readme : path;
}

/** The name under which VitePress gets a file or a folder. */
export function pageOf(path: string): string {
  if (isPicture(path)) return path;
  if (isFolder(path)) return posix.join(path, "index.md");
  return path.endsWith(".md") ? path.replace(/(?<=^|\/)README\.md$/, "index.md") : `${path}.md`;
}

/** A page's text. A folder becomes a list, and other files become code blocks, since browsers would download them. */
export function markdownOf(path: string): string {
  if (path.endsWith(".md")) return readFile(path);
  const title = `# \`${path}\`\n\n`;
  if (isFolder(path)) {
    const names = readdirSync(join(ROOT, path)).filter((name) => !/^(?:\.|node_modules$)/.test(name));
    return title + names.map((name) => `- [\`${name}\`](${name})\n`).join("");
  }
  const language = /\.(tsx?|json|ya?ml|hcl|toml)$/.exec(path)?.[1] ?? "text";
  const fence = "`".repeat(8);
  return `${title}${fence}${language}\n${readFile(path).trimEnd()}\n${fence}\n`;
}

/** All files and folders on the site. @throws Error if a link leads to nothing in the repository */
export function findSources(): string[] {
  const manual = globSync(["README.md", "docs/**/*.md"], { cwd: ROOT });
  const found = new Set(manual.map((path) => path.replaceAll("\\", "/")));
  for (const path of found) {
    if (isPicture(path)) continue;
    const prose = markdownOf(path).replaceAll(/^ *(`{3,})[^]*?^ *\1$|`[^`\n]*`/gm, "");
    for (const [link] of prose.matchAll(/(?<=\]\(|<img src=")[^)"\s]+/g)) {
      const target = targetOf(pageOf(path), link);
      if (target === null) continue;
      if (target.startsWith("..") || !existsSync(join(ROOT, target)))
        throw new Error(`${path} links to ${link}, which is not in the repository`);
      found.add(target);
    }
  }
  return [...found];
}
