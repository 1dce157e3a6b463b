// Makes a fresh clone ready to run. It installs the agent's dependencies, without the development tools, using the
// runtime that runs it. It is JavaScript, so that a Node that is too old can read it and say so.
//
//   node scripts/setup.mjs
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { exitOnOldRuntime } from "../src/client/old-runtime.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const modules = join(root, "node_modules");
/** Lists the versions that this script installed. Any other node_modules belongs to the user. */
const RECEIPT = ".proconsul-setup.json";

/** Installs the packages that a fresh clone lacks. If that fails, it prints why and exits with 1. */
export function setUp() {
  if (isReady()) return;
  try {
    installAll();
  } catch (error) {
    // The caller explains Deno's permissions.
    if (error.name === "NotCapable") throw error;
    console.error(`Cannot install Proconsul's dependencies: ${error.message}`);
    process.exit(1);
  }
}

function installAll() {
  if (existsSync(join(modules, "typescript")))
    throw new Error("node_modules has the development tools, but lacks a package. Run `npm ci`.");
  // The finished folder is moved into place, so an interrupted or concurrent start never sees half of it.
  const folder = mkdtempSync(join(root, ".setup-"));
  try {
    install(folder, wanted());
    if (!isReady()) replaceModules(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function isReady() {
  if (existsSync(join(modules, RECEIPT))) {
    const installed = readJson(join(modules, RECEIPT));
    return Object.entries(wanted()).every(([name, version]) => installed[name] === version);
  }
  // Hono is a peer, so that an app shares its own. The sources need it too.
  const names = [...Object.keys(readJson(join(root, "package.json")).dependencies), "hono"];
  return names.every((name) => isInstalled(name, root));
}

/** A workspace keeps its packages in a folder above. */
function isInstalled(name, folder) {
  if (existsSync(join(folder, "node_modules", name, "package.json"))) return true;
  return folder !== dirname(folder) && isInstalled(name, dirname(folder));
}

/** The exact versions from package-lock.json, by name. Bun and Deno have lock files of their own format. */
function wanted() {
  const { packages } = readJson(join(root, "package-lock.json"));
  const versions = {};
  for (const [path, { dev, link, version }] of Object.entries(packages))
    if (!dev && !link && path.lastIndexOf("node_modules/") === 0)
      versions[path.slice("node_modules/".length)] = version;
  return versions;
}

function install(folder, dependencies) {
  console.error("Installing Proconsul's dependencies into node_modules. This happens once.");
  installPackages(folder, dependencies);
  writeFileSync(join(folder, "node_modules", RECEIPT), JSON.stringify(dependencies));
}

/** Installs these versions into an empty folder, with this runtime's installer. @throws Error with its output */
function installPackages(folder, dependencies) {
  const { status, error, stderr } = runInstaller(...prepareInstall(folder, dependencies));
  if (status !== 0) throw new Error(`${error?.message ?? stderr.trim()}\nCheck the network, then start again.`);
}

function runInstaller(program, args, options) {
  if (!process.versions.deno)
    return spawnSync(program, args, { ...options, encoding: "utf8", stdio: ["ignore", "ignore", "pipe"] });
  // Deno's spawnSync hides a missing permission.
  const { code, stderr } = new globalThis.Deno.Command(program, { args, cwd: options.cwd }).outputSync();
  return { status: code, stderr: new TextDecoder().decode(stderr) };
}

/** Makes an empty folder ask for these versions. Returns the arguments of `spawn` for this runtime's installer. */
export function prepareInstall(cwd, dependencies) {
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ private: true, dependencies }));
  if (existsSync(join(root, ".npmrc"))) writeFileSync(join(cwd, ".npmrc"), readFileSync(join(root, ".npmrc")));
  // As `node` in a script, Bun would take `install` for a file.
  if (process.versions.bun) return [process.execPath, ["install"], { cwd, argv0: "bun" }];
  if (process.versions.deno) return [process.execPath, ["install", "--no-lock"], { cwd }];
  const flags = "--prefix=. --global=false --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error";
  return [`npm install ${flags}`, [], { cwd, shell: true }];
}

function replaceModules(folder) {
  try {
    if (existsSync(modules)) renameSync(modules, join(folder, "old"));
    renameSync(join(folder, "node_modules"), modules);
  } catch (error) {
    // Another start may have been quicker.
    if (!isReady()) throw error;
  }
}

function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

// A Node that is too old lacks `import.meta.main`.
if (process.argv[1]?.endsWith("setup.mjs")) {
  exitOnOldRuntime();
  setUp();
}
