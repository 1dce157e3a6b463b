// Keeps secrets out of git, since people make them inside their repositories. It changes no file that git tracks.
import {
  appendFileSync,
  existsSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { ifAvailable } from "../host/system-answers.ts";

const FILE = ".gitignore";
const HEAD = "# Written by Proconsul, to keep secrets out of git.\n";

/** What an agent or `init` puts into a data directory. `*` stands for any text. */
const DATA_FILES: readonly string[] = (
  "raft *%2F* *.tmp agent.lock* set-aside-* node-id cluster-id cluster-servers founders founding recovery witness " +
  "claimed-by fence join-as-new server_metadata.json acl-tokens.json acl-bootstrap-reset auto-certificate.json " +
  "auto-config.json backup-cursor exposed-ports.json own-alerts.json init-settings.json agent-authority.pem " +
  "agent-certificate.json machine-key.pem rotation.json may-found awaits-admission watch-token.json backup.key " +
  "recall-members.json replaced-servers.json rebuilt-at own-address management.token *-unfinished " +
  "connect-ca-*.secret taken-over upgrade-checked"
).split(" ");

const OWN_NAME = new RegExp(
  `^(?:${DATA_FILES.map((name) => name.split("*").map(RegExp.escape).join(".*")).join("|")})$`,
);

/** Makes git ignore a data directory. If it also holds somebody's own files, only ours are named. */
export function ignoreDataDir(dir: string): void {
  const isOurs = ifAvailable(() => readdirSync(dir).every((name) => OWN_NAME.test(name)));
  ignoreIn(dir, isOurs ? ["*"] : DATA_FILES);
}

/** Makes git ignore the names in a folder. It never throws, because a full or read-only disk has its own errors. */
export function ignoreIn(dir: string, patterns: readonly string[]): void {
  const path = join(dir, FILE);
  const present = ifAvailable(() => readFileSync(path, "utf8"));
  if (present !== null && !present.startsWith(HEAD)) return excludeIn(dir, patterns);
  if (present?.includes("\n/*\n")) return;
  ifAvailable(() => {
    const lines = missing(present ?? "", [FILE, ...patterns], "/");
    if (lines === "") return;
    // The agent's user may own the directory, so root must not write through a link that it finds there.
    if (present !== null) rmSync(path);
    writeFileSync(path, (present ?? HEAD) + lines, { flag: "wx", mode: 0o600 });
    const { uid, gid } = statSync(dir);
    if (process.getuid?.() === 0) lchownSync(path, uid, gid);
  });
}

/** Makes git ignore one file, without adding another beside it. */
export const ignoreFile = (path: string): void => excludeIn(dirname(path), [literal(basename(path))]);

/** Names them in the untracked list of the repository around the folder, if there is one: gitignore(5). */
function excludeIn(dir: string, patterns: readonly string[]): void {
  ifAvailable(() => {
    const folder = realpathSync(dir);
    let top = folder;
    for (; !existsSync(join(top, ".git")); top = dirname(top)) if (top === dirname(top)) return;
    // As git does, root distrusts another user's repository, whose links could lead anywhere.
    if (process.getuid?.() === 0 && statSync(top).uid !== 0) return;
    const list = join(gitDirOf(join(top, ".git")), "info", "exclude");
    const below = relative(top, folder).split(sep).filter(Boolean).map(literal);
    const lines = missing(ifAvailable(() => readFileSync(list, "utf8")) ?? "", patterns, ["", ...below, ""].join("/"));
    if (lines === "") return;
    mkdirSync(dirname(list), { recursive: true });
    appendFileSync(list, `\n${HEAD}${lines}`);
  });
}

/** A name as a pattern that matches only itself. A line break cannot be escaped. */
const literal = (name: string): string => name.replaceAll(/[\\*?[ ]/g, "\\$&").replaceAll(/[\r\n]/g, "?");

function missing(text: string, patterns: readonly string[], prefix: string): string {
  const present = new Set(text.split("\n"));
  return patterns
    .filter((pattern) => !present.has(prefix + pattern))
    .map((pattern) => `${prefix}${pattern}\n`)
    .join("");
}

/** In a submodule or a linked work tree, `.git` is a file that names the folder. */
function gitDirOf(dotGit: string): string {
  if (statSync(dotGit).isDirectory()) return dotGit;
  const own = resolve(dirname(dotGit), readFileSync(dotGit, "utf8").replace("gitdir:", "").trim());
  return resolve(own, ifAvailable(() => readFileSync(join(own, "commondir"), "utf8").trim()) ?? "");
}
