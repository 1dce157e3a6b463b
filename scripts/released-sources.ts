// Shared by the scripts that archive a release: extracts its sources from git and writes the compressed build.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";

const root = fileURLToPath(new URL("..", import.meta.url));

/**
 * Builds the commit given on the command line, and writes the result to the file given there.
 * @param paths the paths to extract from the commit
 * @param build builds the output in a folder that has those sources and the current node_modules
 */
export async function keep(paths: readonly string[], build: (dir: string) => Promise<Uint8Array>): Promise<void> {
  const [commit, target] = process.argv.slice(2);
  if (commit === undefined || target === undefined) {
    console.error(`usage: node ${process.argv[1]} <commit> <file>`);
    process.exit(2);
  }
  const dir = mkdtempSync(join(tmpdir(), "proconsul-release-"));
  try {
    const sources = execFileSync("git", ["archive", commit, ...paths], { cwd: root, maxBuffer: 1 << 30 });
    execFileSync("tar", ["-x", "-C", dir], { input: sources });
    symlinkSync(join(root, "node_modules"), join(dir, "node_modules"));
    const bytes = await build(dir);
    const compressed = brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_SIZE_HINT]: bytes.length } });
    writeFileSync(join(root, target), compressed);
    console.log(`${target}: ${bytes.length} bytes, ${compressed.length} compressed`);
  } finally {
    rmSync(dir, { recursive: true });
  }
}
