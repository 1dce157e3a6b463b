// Finds out whether a folder belongs to a workspace of npm, pnpm, Bun or Yarn.
import { readFileSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { parse } from "yaml";

/** The folder need not exist. Only the start of each pattern is compared, so a doubtful case counts as a member. */
export function isInWorkspace(dir: string): boolean {
  const project = resolve(dir);
  for (let below = project; below !== dirname(below); below = dirname(below)) {
    const root = dirname(below);
    const path = relative(root, project).replaceAll(sep, "/");
    if ([...patternsIn(root), ...pnpmPatternsIn(root)].some((pattern) => mayMatch(pattern, path))) return true;
  }
  return false;
}

function mayMatch(pattern: string, path: string): boolean {
  const plain = pattern.replace(/^\.\//, "").replace(/\/$/, "");
  const wildcard = plain.search(/[*?[{]/);
  return wildcard < 0 ? path === plain : path.startsWith(plain.slice(0, wildcard));
}

function pnpmPatternsIn(root: string): string[] {
  try {
    const { packages } = parse(readFileSync(join(root, "pnpm-workspace.yaml"), "utf8")) as { packages: string[] };
    return packages.map(String);
  } catch {
    return [];
  }
}

function patternsIn(root: string): string[] {
  try {
    const { workspaces = [] } = JSON.parse(readFileSync(join(root, "package.json"), "utf8").trimStart()) as {
      workspaces?: string[] | { packages: string[] };
    };
    return (Array.isArray(workspaces) ? workspaces : workspaces.packages).map(String);
  } catch {
    // A package manager finds no workspace in a missing or broken file either.
    return [];
  }
}
