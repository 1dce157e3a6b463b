// Creates dist/ when the package is installed from git. It is JavaScript because Node refuses TypeScript in
// node_modules.
//
// It runs as "postprepare", which npm and Bun run in an install from git. npm never runs "prepare" for a packed
// archive either, but warns about it to everybody who installs one.
import { execFileSync, execSync } from "node:child_process";
import { existsSync } from "node:fs";
import { sep } from "node:path";

const { npm_execpath: manager = "", _PACOTE_NO_PREPARE_: fetchedFromGit } = process.env;

if (!existsSync("dist")) {
  // npm is about to pack its own clone, which has the build tools installed.
  if (fetchedFromGit !== undefined) execSync("npm run build", { stdio: "inherit" });
  // Bun puts the sources into node_modules, without the build tools.
  else if (/bun[^/\\]*$/.test(manager) && process.cwd().split(sep).includes("node_modules"))
    for (const script of ["link-sources", "copy-packaging"])
      execFileSync(manager, [`scripts/${script}.ts`], { stdio: "inherit" });
}
