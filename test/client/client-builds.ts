// Bundles of the client, for tests that load several into one process.
import { execFileSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { build, type BuildOptions } from "esbuild";
import { RELEASES } from "../../scripts/releases.ts";
import { root } from "../support/suites.ts";
import { LAST_RELEASE } from "../system/upgrades/released.ts";

/** Writes the client to `outfile`, as if built from this commit, and returns that path. */
export async function bundleClient(outfile: string, commit: string, options: BuildOptions = {}): Promise<string> {
  await build({
    absWorkingDir: root,
    entryPoints: ["src/client/index.ts"],
    outfile,
    bundle: true,
    format: "esm",
    define: { PROCONSUL_COMMIT: JSON.stringify(commit) },
    logLevel: "warning",
    ...options,
  });
  return outfile;
}

/** Writes the last release's client into `dir`, and returns its path. This needs the repository's history. */
export function bundleLastClient(dir: string): Promise<string> {
  const commit = RELEASES[LAST_RELEASE];
  const sources = mkdtempSync(join(dir, "sources-"));
  const archive = execFileSync("git", ["archive", commit, "src", "tsconfig.json"], { cwd: root, maxBuffer: 1 << 30 });
  execFileSync("tar", ["-x", "-C", sources], { input: archive });
  return bundleClient(join(dir, "last.mjs"), commit.slice(0, 8), { absWorkingDir: sources });
}
