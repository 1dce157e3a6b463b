// Reads a folder's marks: an ID in a dot file, and the folder's place in a git repository. Two folders may give their
// stacks the same name, and the marks tell them apart.
// https://git-scm.com/docs/gitrepository-layout
import type { FolderMarks } from "../types.ts";
import { textOfFile } from "./file-values.ts";
import type { Problems } from "./problems.ts";
import type { FolderFiles } from "./walk.ts";

/** The file with a stack's ID. */
export const ID_FILE = ".proconsul-stack";
const TEXT_BYTES_MAX = 2 ** 20;
/** How many clones of local clones are followed. */
const CLONES_MAX = 4;

/** The content of a new `ID_FILE`. */
export const idFileOf = (id: string): string =>
  `# This tells the stack from others of its name. Commit it, and never copy it to another stack.\n${id}\n`;

/** Null if it is no small text file, or may not be read. */
async function smallText(files: FolderFiles, path: string): Promise<string | null> {
  try {
    const found = await files.stat(path);
    if (found === null || found.isDirectory || found.isSpecial || found.size > TEXT_BYTES_MAX) return null;
    return textOfFile(await files.readFile(path));
  } catch {
    return null;
  }
}

const isAbsolute = (path: string): boolean => /^(?:[a-z]:)?[/\\]/i.test(path);
const from = (dir: string, path: string): string => (isAbsolute(path) ? path : `${dir}/${path}`);

/** Null if `root` is not the top of a working tree. That of a worktree or a submodule has a file that points away. */
async function gitConfigAt(files: FolderFiles, root: string): Promise<string | null> {
  const pointer = /^gitdir: *(.+)/.exec((await smallText(files, `${root}/.git`)) ?? "")?.[1];
  const gitDir = pointer === undefined ? `${root}/.git` : from(root, pointer.trim());
  const common = await smallText(files, `${gitDir}/commondir`);
  return smallText(files, `${common === null ? gitDir : from(gitDir, common.trim())}/config`);
}

/** The URLs of the remotes, with that of "origin" first. */
function remotesIn(config: string): string[] {
  const urls: string[] = [];
  let remote: string | undefined;
  for (const line of config.split("\n").map((each) => each.trim())) {
    if (line.startsWith("[")) remote = /^\[remote "(.*)"\]/i.exec(line)?.[1];
    const url = /^url\s*=\s*"?([^"]+)/i.exec(line)?.[1]?.replaceAll("\\\\", "/");
    if (remote !== undefined && url !== undefined) urls[remote === "origin" ? "unshift" : "push"](url);
  }
  return urls;
}

/** A remote's host and path, which are the same over SSH and HTTPS. It has no credentials. Null for a local path. */
export function repositoryAt(url: string): string | null {
  if (isAbsolute(url) || url.startsWith("file:")) return null;
  const parts = /^[\w+.-]+:\/\/(?:.*@)?([^/]*?)(?::\d*)?\/(.*)/.exec(url) ?? /^(?:[^/]*@)?([^/:]+):(.*)/.exec(url);
  if (parts === null) return null;
  // Azure DevOps and Bitbucket's server put words of their own into one of the two forms.
  const path = parts[2]!
    .replace(/[?#].*/, "")
    .replace(/^\/?(?:v3\/|scm\/)?/, "")
    .replace("/_git/", "/");
  return `${parts[1]!.replace(/^(?:alt)?ssh\./, "")}/${path.replace(/(?:\.git)?\/?$/, "")}`.toLowerCase();
}

async function repositoriesOf(files: FolderFiles, root: string, config: string, depth: number): Promise<string[]> {
  const all: string[] = [];
  for (const url of remotesIn(config)) {
    const repository = repositoryAt(url);
    if (repository !== null) all.push(repository);
    else if (depth < CLONES_MAX && all.length === 0) {
      const source = from(root, url.replace(/^file:\/\//, ""));
      const inner = (await gitConfigAt(files, source)) ?? (await smallText(files, `${source}/config`));
      return repositoriesOf(files, source, inner ?? "", depth + 1);
    }
  }
  return all;
}

/** @param real the folder's absolute path. */
export async function marksOf(files: FolderFiles, dir: string, real: string, problems: Problems): Promise<FolderMarks> {
  const path = `${dir}/${ID_FILE}`;
  const id = (await smallText(files, path))?.replaceAll(/^#.*/gm, "").trim();
  const isValid = id !== undefined && /^[\w-]{1,64}$/.test(id);
  if (id !== undefined && !isValid)
    problems.add({ path, line: 0 }, 'expected one ID of at most 64 letters, digits, "-" and "_"');
  const marks = isValid ? { id } : {};
  const names = real.normalize("NFC").split(/[/\\]/);
  for (let count = names.length; count > 0; count--) {
    const root = names.slice(0, count).join("/");
    const config = await gitConfigAt(files, root);
    if (config === null) continue;
    const repositories = await repositoriesOf(files, root, config, 0);
    return { ...marks, locations: repositories.map((each) => `${each}//${names.slice(count).join("/")}`) };
  }
  return { ...marks, locations: [] };
}
