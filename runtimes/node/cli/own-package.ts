// Makes an archive of the running package, so that a new project can depend on the same code. Every installer takes an
// archive as it is, while most refuse a git URL by default, and another machine may not reach that URL.
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import type { PackageSource } from "../../../src/cli/io.ts";
import { concat } from "../../../src/util/bytes.ts";
import { tarEnd, tarHeader, tarPadding } from "../../../src/util/tar.ts";
import { importUnbundled } from "../../import-unbundled.ts";

/** What installers add to a package's folder. */
const NOT_PACKED = /^(?:node_modules$|\.)/;

/**
 * Returns null if the program is not part of a package, as in a single executable.
 * @param file a file of the package
 * @throws Error if a file cannot be read, or the build fails
 */
export async function ownPackage(file: string = fileURLToPath(import.meta.url)): Promise<PackageSource | null> {
  let root = dirname(file);
  while (!existsSync(join(root, "package.json")) && root !== dirname(root)) root = dirname(root);
  if (!/"name":\s*"proconsul"/.test(textOf(join(root, "package.json")))) return null;
  // A clone has the sources, and so has a package that Bun has installed from git.
  const script = join(root, "scripts/archive.ts");
  if (existsSync(script)) {
    const { buildArchive } = (await importUnbundled(pathToFileURL(script).href)) as {
      buildArchive: () => Promise<Uint8Array>;
    };
    return { archive: await buildArchive() };
  }
  if (!existsSync(join(root, "dist/cloudflare.js"))) return null;
  const names = readdirSync(root).filter((name) => !NOT_PACKED.test(name));
  return { archive: packFiles(root, names) };
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** Returns an archive in npm's format. @param paths files and folders, relative to `root` */
export function packFiles(root: string, paths: readonly string[]): Uint8Array {
  const below = (path: string): string[] =>
    statSync(join(root, path)).isDirectory()
      ? readdirSync(join(root, path)).flatMap((name) => below(`${path}/${name}`))
      : [path.replaceAll(sep, "/")];
  const pieces = [...new Set(paths.flatMap(below))].sort().flatMap((path) => {
    const bytes = readFileSync(join(root, path));
    // Windows has no bit for executable files, so the content decides.
    const mode = bytes.toString("latin1", 0, 2) === "#!" ? 0o755 : 0o644;
    return [tarHeader(`package/${path}`, bytes.length, { mode }), bytes, tarPadding(bytes.length)];
  });
  return gzipSync(concat([...pieces, tarEnd()]));
}
