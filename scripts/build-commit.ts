// Finds the commit that a build is made from. The bundlers define it as `PROCONSUL_COMMIT`, which src/version.ts reads.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

/** `git archive` puts the commit here (see .gitattributes). npm gets such an archive from GitHub, instead of a clone. */
const ARCHIVED: string = "$Format:%H$";
const DIGITS = 8;

/** Returns a short hash, with ".modified" if tracked files have changed, or "" if the commit is unknown. */
export function buildCommit(root: string = fileURLToPath(new URL("..", import.meta.url))): string {
  // scripts/archive.ts builds in a copy, which has no repository.
  const given = process.env["PROCONSUL_BUILD_COMMIT"];
  if (given !== undefined) return given;
  if (!existsSync(join(root, ".git"))) return short(ARCHIVED);
  // A hook's variables name the hook's own repository.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("GIT_")));
  // With the folder named, git never looks in the folders above.
  const git = (...words: string[]): string =>
    spawnSync("git", ["--git-dir=.git", "--no-optional-locks", ...words], { cwd: root, env, encoding: "utf8" })
      .stdout ?? "";
  const commit = short(git("rev-parse", "--verify", "HEAD"));
  // In npm's own clone for an install from git, only the install has changed files.
  if (commit === "" || process.env["_PACOTE_NO_PREPARE_"] !== undefined) return commit;
  return git("status", "--porcelain", "--untracked-files=no") === "" ? commit : `${commit}.modified`;
}

const short = (hash: string): string => (/^[0-9a-f]{40}/.test(hash) ? hash.slice(0, DIGITS) : "");
