// Finishes an install. From git, it creates dist/. In a clone, it adds the packages of tools/.
// It is JavaScript because an old Node must read it, and because Node refuses TypeScript in node_modules.
//
// It runs as "postprepare", which npm and Bun run in an install from git. npm never runs "prepare" for a packed
// archive either, but warns about it to everybody who installs one.
import { execFileSync, execSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { sep } from "node:path";
import { isOldNode, NODE_PACKAGE } from "./setup.mjs";

const { env } = process;
const { npm_execpath: manager = "", npm_command: command } = env;

if (env.PROCONSUL_PREPARING === undefined) prepare();

function prepare() {
  if (env._PACOTE_NO_PREPARE_ !== undefined) return buildForNpm();
  if (/bun[^/\\]*$/.test(manager)) return linkForBun();
  // npm sets NODE_ENV for --omit=dev.
  const wantsTools = env.NODE_ENV !== "production" && existsSync("tools/package.json");
  if (wantsTools && /npm-cli/.test(manager) && (command === "ci" || command === "install"))
    install("--workspaces --include-workspace-root");
}

/** npm is about to pack its own clone, where it has installed what the build needs. */
function buildForNpm() {
  if (existsSync("dist")) return;
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  if (isOldNode()) install(`--ignore-scripts ${NODE_PACKAGE}@${packages["node_modules/node"].version}`);
  execSync("npm run build", { stdio: "inherit" });
}

/** From git, Bun puts the sources into node_modules, without the build tools. In a clone, it installs tools/ itself. */
function linkForBun() {
  if (existsSync("dist") || !process.cwd().split(sep).includes("node_modules")) return;
  for (const script of ["link-sources", "copy-packaging"])
    execFileSync(manager, [`scripts/${script}.ts`], { stdio: "inherit" });
}

/** That install runs this script again, which must then do nothing. */
function install(words) {
  const options = { stdio: "inherit", env: { ...env, PROCONSUL_PREPARING: "1" } };
  execSync(`npm install --no-save --no-audit --no-fund --include=dev ${words}`, options);
}
