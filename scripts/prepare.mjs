// npm and Bun run this as the "prepare" script. In a clone, it builds the web page. In an install from git, it also
// creates dist/. It is JavaScript because Node refuses TypeScript in node_modules.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";

/** The development dependencies that scripts/page.ts needs. */
const PAGE_TOOLS = ["esbuild", "preact", "@preact/signals", "node-diff3"];
const PAGE = "src/http/page-built.js";

const { npm_package_resolved: packed, npm_execpath: manager = "" } = process.env;
const isBun = /bun[^/\\]*$/.test(manager);
const runtime = isBun ? manager : "node";

if (packed !== undefined) {
  // npm is packing its own clone, which has the build tools installed.
  if (!existsSync("dist")) run("npm run build", [], { shell: true });
} else {
  // Bun puts the sources into node_modules, without the build tools.
  if (isBun && !existsSync("dist") && process.cwd().split(sep).includes("node_modules"))
    run(manager, ["scripts/link-sources.ts"]);
  try {
    if (PAGE_TOOLS.every((name) => existsSync(`node_modules/${name}`))) run(runtime, ["scripts/page.ts"]);
    else buildPageWithTemporaryTools();
  } catch (error) {
    console.error(`The web page was not built, but the agent works without it: ${error.message}`);
  }
}

/** Downloads the tools into a temporary folder, so that users of the package do not depend on them. */
function buildPageWithTemporaryTools() {
  const { type, sideEffects, devDependencies } = readJson("package.json");
  const locked = existsSync("package-lock.json") ? readJson("package-lock.json").packages : {};
  const dependencies = Object.fromEntries(
    PAGE_TOOLS.map((name) => [name, locked[`node_modules/${name}`]?.version ?? devDependencies[name]]),
  );
  const cwd = mkdtempSync(join(tmpdir(), "proconsul-page-"));
  try {
    for (const path of ["page", "src", "scripts/page.ts", "tsconfig.json", "package-lock.json", ".npmrc"])
      if (existsSync(path)) cpSync(path, join(cwd, path), { recursive: true });
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ type, sideEffects, dependencies }));
    // esbuild's executable is an optional dependency.
    const npmFlags = "--prefix=. --global=false --include=optional --prefer-offline --no-audit --no-fund";
    if (isBun) run(manager, ["install", "--ignore-scripts"], { cwd });
    else run(`npm install --ignore-scripts ${npmFlags}`, [], { cwd, shell: true });
    run(runtime, ["scripts/page.ts"], { cwd });
    cpSync(join(cwd, PAGE), PAGE);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/** @param {string} path */
function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

/** @param {string} program @param {string[]} args @param {import("node:child_process").ExecFileSyncOptions} [options] */
function run(program, args, options) {
  execFileSync(program, args, { ...options, stdio: "inherit" });
}
