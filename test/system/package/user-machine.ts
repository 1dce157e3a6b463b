// A user's machine with exact versions of its installers: an empty home, and a PATH without the project's tools.
// If the tests run as root, its commands run as `nobody`.
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, realpathSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { runtimeProgram } from "../../support/runtime-program.ts";
import { succeed } from "./built-package.ts";
import { pinnedPackage } from "./old-runtime.ts";

const NPM_PROGRAMS = { npm: "bin/npm-cli.js", npx: "bin/npx-cli.js" };
/** Each installer's package, version and programs. Bun is the project's own. */
const PINNED = {
  "npm 11": ["npm", "11.19.1", NPM_PROGRAMS],
  "npm 12": ["npm", "12.2.3", NPM_PROGRAMS],
  pnpm: [`@pnpm/exe.linux-${process.arch}`, "12.32.0", { pnpm: "pnpm" }],
  yarn: ["@yarnpkg/cli-dist", "4.19.0", { yarn: "bin/yarn.js" }],
} as const;
export type Installer = keyof typeof PINNED | "bun";

/** Only a hang should reach this limit. `timeout` then kills all the processes of the line. */
const WITH_LIMIT = ["--signal=KILL", "20m"];
const NOBODY = 65534;
const IS_ROOT = process.getuid?.() === 0;

export interface UserMachine {
  readonly home: string;
  /** The words that run the words after them as the user. */
  readonly asUser: readonly string[];
  /** Types a line that must succeed. @param dir relative to the home @returns its output */
  type(line: string, dir?: string): Promise<string>;
  /** Gives the user the files that the test has put into the home. */
  handOver(): Promise<void>;
}

const labelOf = (name: Installer): string => name.split(" ")[0]!;

/** Returns the folder of an installer's package, which is downloaded once for each machine. */
export function fetchInstaller(name: keyof typeof PINNED): Promise<string> {
  const [packageName, version] = PINNED[name];
  return pinnedPackage(packageName, version, labelOf(name));
}

/** @param home an empty folder */
export async function userMachine(home: string, installers: readonly Installer[]): Promise<UserMachine> {
  const bin = join(home, "bin");
  for (const path of [bin, join(home, "tmp")]) mkdirSync(path);
  // Programs are copied, because the user may be unable to reach the project and root's cache.
  for (const name of new Set(["node", ...installers] as const)) {
    if (name === "node" || name === "bun") {
      cpSync(realpathSync(runtimeProgram(name)), join(bin, name));
      continue;
    }
    const [, , programs] = PINNED[name];
    const label = labelOf(name);
    cpSync(await fetchInstaller(name), join(home, "lib", label), { recursive: true });
    for (const [program, path] of Object.entries(programs))
      symlinkSync(join(home, "lib", label, path), join(bin, program));
  }
  const registry = (await succeed(["npm", "config", "get", "registry"], home)).trim();
  // With CI set, pnpm and Yarn would refuse to write a lock file.
  const unset = Object.keys(process.env).filter((name) => /^(?:CI$|GITHUB_|XDG_|npm_|BUN_|NODE_TEST)/i.test(name));
  const asUser = [
    ...(IS_ROOT ? ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"] : []),
    "env",
    ...[...unset, "NODE_COMPILE_CACHE"].map((name) => `--unset=${name}`),
    `HOME=${home}`,
    `TMPDIR=${home}/tmp`,
    `PATH=${bin}:/usr/bin:/bin`,
    ...["npm_config_registry", "pnpm_config_registry", "YARN_NPM_REGISTRY_SERVER"].map((name) => `${name}=${registry}`),
    ...["npm_config_audit", "npm_config_update_notifier", "pnpm_config_update_notifier", "YARN_ENABLE_TELEMETRY"].map(
      (name) => `${name}=false`,
    ),
  ];
  const handOver = async (): Promise<void> => {
    if (IS_ROOT) await succeed(["chown", "-hR", `${NOBODY}:${NOBODY}`, home], home);
  };
  await handOver();
  const type = async (line: string, dir = "."): Promise<string> => {
    const options = { cwd: join(home, dir), maxBuffer: 64 << 20 };
    try {
      return (await promisify(execFile)("timeout", [...WITH_LIMIT, ...asUser, "sh", "-ec", line], options)).stdout;
    } catch (error) {
      throw new Error(`${line} ended with ${error.code ?? error.signal}`, { cause: error });
    }
  };
  return { home, asUser, handOver, type };
}
