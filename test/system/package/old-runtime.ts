// Installs an exact version of a runtime or an installer from npm, once for each machine. A failed install fails the test.
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { RuntimeName } from "../../support/process.ts";
import { succeed } from "./built-package.ts";

const { arch } = process;
/** The package that has the executable for Linux, and its path there. These need no install script. */
const PACKAGES: Record<RuntimeName, [name: string, path: string]> = {
  node: [`node-linux-${arch}`, "bin/node"],
  bun: [`@oven/bun-linux-${arch === "arm64" ? "aarch64" : arch}`, "bin/bun"],
  deno: [`@deno/linux-${arch}-glibc`, "deno"],
};

/** Returns the words that run a file on that version. */
export async function oldRuntime(runtime: RuntimeName, version: string): Promise<string[]> {
  const [name, path] = PACKAGES[runtime];
  const program = join(await pinnedPackage(name, version, runtime), path);
  return runtime === "deno" ? [program, "run", "-A"] : [program];
}

/** Returns the folder of that version of a package, which must work without its install scripts. */
export async function pinnedPackage(name: string, version: string, label: string): Promise<string> {
  const dir = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "proconsul-tests", `${label}-${version}`);
  const installed = join(dir, "node_modules", name);
  if (!existsSync(dir)) {
    mkdirSync(join(dir, ".."), { recursive: true });
    // Another test file may be installing the same version.
    const made = mkdtempSync(`${dir}-`);
    try {
      const flags = "--prefix=. --ignore-scripts --prefer-offline --no-audit --no-fund".split(" ");
      await succeed(["npm", "install", ...flags, `${name}@${version}`], made);
      renameSync(made, dir);
    } catch (error) {
      rmSync(made, { recursive: true, force: true });
      if (!existsSync(installed)) throw error;
    }
  }
  return installed;
}
