// Finds out where the running package came from, so that a new project can depend on the same code.
import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import type { PackageSource } from "../../src/cli/io.ts";
import { concat } from "../../src/util/bytes.ts";
import { packTar } from "../../src/util/tar.ts";

/** Dependencies, and what only an install from git with Bun has. Its `dist` links to the sources, so those stay. */
const NOT_PACKED = /^(?:node_modules$|test$|bench$|\.)/;

/**
 * Returns null if the program is not part of a package, as in a single executable.
 * @param file a file of the package
 * @throws Error if git or a file cannot be read
 */
export async function ownPackage(file: string = fileURLToPath(import.meta.url)): Promise<PackageSource | null> {
  let root = dirname(file);
  while (!existsSync(join(root, "package.json")) && root !== dirname(root)) root = dirname(root);
  if (!/"name":\s*"proconsul"/.test(textOf(join(root, "package.json")))) return null;
  if (existsSync(join(root, ".git"))) return cloneSource(root);
  const url = lockedUrl(root);
  if (url !== undefined) return located(url);
  return existsSync(join(root, "dist/cloudflare.js")) ? { archive: packed(root) } : null;
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** The URL that npm or Bun has recorded for an installed package. A local archive may be gone, so it does not count. */
function lockedUrl(root: string): string | undefined {
  const project = root.split(`${sep}node_modules${sep}`)[0] as string;
  if (project === root) return undefined;
  const { packages } = JSON.parse(textOf(join(project, "node_modules/.package-lock.json")) || "{}") as {
    packages?: Record<string, { resolved?: string }>;
  };
  const url =
    packages?.[relative(project, root).replaceAll(sep, "/")]?.resolved ??
    /"proconsul": \["proconsul@([^"]+)"/.exec(textOf(join(project, "bun.lock")))?.[1];
  return /^(?:git[+:]|github:|https?:)/.test(url ?? "") ? url : undefined;
}

/** A clone's commit: at its origin if that has it, so that other machines can install the project too. */
async function cloneSource(root: string): Promise<PackageSource> {
  const git = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)("git", ["-C", root, ...words])).stdout.trim();
  const commit = await git("rev-parse", "HEAD");
  const isPushed = (await git("for-each-ref", "--count=1", "--contains", commit, "refs/remotes/origin")) !== "";
  // Git also takes `user@host:path` for SSH.
  const origin = isPushed ? (await git("remote", "get-url", "origin")).replace(/^([\w.-]+@[\w.-]+):/, "ssh://$1:") : "";
  const source = located(`git+${/^(?:https?|ssh):\/\//.test(origin) ? origin : pathToFileURL(root).href}#${commit}`);
  if ((await git("status", "--porcelain", "--untracked-files=no")) === "") return source;
  const uncommitted = "The clone has changes that are not committed. The project does not get them.";
  return { ...source, warning: `${source.warning ?? ""}\n${uncommitted}`.trim() };
}

/** Leaves out a password or token in the URL, because package.json gets committed. */
function located(url: string): { url: string; warning?: string } {
  if (!url.startsWith("git+file:")) return { url: url.replace(/^((?:git\+)?https?:\/\/)[^/]*@/, "$1") };
  return { url, warning: `The project depends on ${url}, which only this machine has.` };
}

/** Packs an installed package again, in npm's format. */
function packed(root: string): Uint8Array {
  const below = (path: string): string[] =>
    statSync(join(root, path)).isDirectory()
      ? readdirSync(join(root, path)).flatMap((name) => below(`${path}/${name}`))
      : [path];
  const paths = readdirSync(root)
    .filter((name) => !NOT_PACKED.test(name))
    .flatMap(below);
  const files = paths.sort().map((path) => ({ name: `package/${path}`, bytes: readFileSync(join(root, path)) }));
  return gzipSync(concat(packTar(files, { mode: 0o644 })));
}
