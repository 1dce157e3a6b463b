// Finishes an install. From git, it creates dist/. In a clone, it adds the packages of tools/.
// It is JavaScript because Node refuses TypeScript in node_modules.
//
// It runs as "postprepare", which npm and Bun run in an install from git. npm never runs "prepare" for a packed
// archive either, but warns about it to everybody who installs one.
//
//   node scripts/prepare.mjs bun        adds only that package of tools/, after `npm ci --ignore-scripts`
import { execFileSync, execSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { sep } from "node:path";
import { exitOnOldRuntime } from "../src/client/old-runtime.mjs";

const { env } = process;
const { npm_execpath: manager = "", npm_command: command } = env;

if (env.PROCONSUL_PREPARING === undefined) prepare();

function prepare() {
  const tool = process.argv[2];
  if (tool !== undefined) return install(`${tool}@${lockedVersion(tool)}`);
  if (env._PACOTE_NO_PREPARE_ !== undefined) return buildForNpm();
  if (/bun[^/\\]*$/.test(manager)) return linkForBun();
  // npm sets NODE_ENV for --omit=dev.
  const wantsTools = env.NODE_ENV !== "production" && existsSync("tools/package.json");
  if (wantsTools && /npm-cli/.test(manager) && (command === "ci" || command === "install")) installTools();
}

/** With musl, Deno's installer fails. */
function installTools() {
  exitOnOldRuntime();
  if (process.platform !== "linux" || process.report.getReport().header.glibcVersionRuntime !== undefined)
    return install("--workspaces --include-workspace-root");
  console.error("The tests' tools need glibc, so they are left out. You can still run, build and pack Proconsul.");
}

function lockedVersion(name) {
  const locked = JSON.parse(readFileSync("package-lock.json", "utf8")).packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`Name a package of tools/package.json, not "${name}".`);
  return locked.version;
}

/** npm is about to pack its own clone, where it has installed what the build needs. */
function buildForNpm() {
  if (existsSync("dist")) return;
  exitOnOldRuntime();
  execSync("npm run build", { stdio: "inherit" });
}

/** From git, Bun puts the sources into node_modules, without the build tools. In a clone, it installs tools/ itself. */
function linkForBun() {
  if (existsSync("dist") || !process.cwd().split(sep).includes("node_modules")) return;
  execFileSync(manager, ["scripts/link-sources.ts"], { stdio: "inherit" });
}

/** That install runs this script again, which must then do nothing. */
function install(words) {
  const options = { stdio: "inherit", env: { ...env, PROCONSUL_PREPARING: "1" } };
  execSync(`npm install --no-save --no-audit --no-fund --include=dev ${words}`, options);
}
