// Creates dist/ when the package is installed from git. npm and Bun run this as the "prepare" script. It also runs
// after `npm ci` in a clone, and then does nothing. It is JavaScript because Node refuses TypeScript in node_modules.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { sep } from "node:path";

const { npm_package_resolved: packed, npm_execpath: manager = "" } = process.env;

if (existsSync("dist")) {
  // `npm pack` has just built it.
} else if (packed !== undefined) {
  // npm is packing its own clone, which has the build tools installed.
  run("npm run build", [], { shell: true });
} else if (process.cwd().split(sep).includes("node_modules") && /bun[^/\\]*$/.test(manager)) {
  // Bun has put the sources into node_modules, without the build tools.
  run(manager, ["scripts/link-sources.ts"], {});
}

/** @param {string} program @param {string[]} args @param {import("node:child_process").SpawnSyncOptions} options */
function run(program, args, options) {
  const { status } = spawnSync(program, args, { ...options, stdio: "inherit" });
  process.exitCode = status ?? 1;
}
