// Lists and reads a folder's files within limits. Links are followed, and those that lead out of it are noted.
import type { CliIo } from "../../../cli/io.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { isHidden, isIgnored } from "./file-names.ts";
import type { Problems } from "./problems.ts";

/** What it takes to read a folder. */
export type FolderFiles = Pick<CliIo, "readFile" | "listDir" | "stat" | "realPath" | "importModule">;

/** The most files and folders, ignored ones included. */
export const ENTRIES_MAX = 500_000;
/** The most levels of folders below `keys`, `config` and the like. */
export const LEVELS_MAX = 32;
/** The size of the largest file. */
export const FILE_BYTES_MAX: number = 64 * 2 ** 20;
/** The size of all files together. */
export const FOLDER_BYTES_MAX: number = 512 * 2 ** 20;

/** Keeps the disk busy, and stays far below any limit on open files. */
const AT_ONCE = 32;

/** A file or a folder. */
export interface FolderEntry {
  readonly path: string;
  readonly name: string;
  readonly isDirectory: boolean;
  readonly size: number;
}

/** A file's content. `name` is its path below the folder that was walked. */
export interface FoundFile {
  readonly path: string;
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** The path of a folder's entry. */
const below = (dir: string, name: string): string => (/[/\\]$/.test(dir) ? dir + name : `${dir}/${name}`);

async function inBatches<T, R>(items: readonly T[], each: (item: T) => Promise<R | null>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += AT_ONCE)
    for (const result of await Promise.all(items.slice(at, at + AT_ONCE).map(each)))
      if (result !== null) results.push(result);
  return results;
}

/** One reading of a folder. What cannot be read becomes a problem, and is left out. */
export class FolderWalk {
  readonly #files: FolderFiles;
  readonly #problems: Problems;
  readonly #root: Promise<string>;
  #entries = 0;
  #bytes = 0;

  constructor(files: FolderFiles, problems: Problems, dir: string) {
    this.#files = files;
    this.#problems = problems;
    this.#root = this.realPath(dir);
  }

  /** The path with its links resolved, as far as that is possible. */
  async realPath(path: string): Promise<string> {
    return (await this.#files.realPath?.(path).catch(() => null)) ?? path;
  }

  /** A dot file such as .env counts as outside, because it is no part of the stack. */
  async #isOutside(path: string): Promise<boolean> {
    const namesIn = (each: string): string[] => each.split(/[/\\]/).filter(Boolean);
    const root = namesIn(await this.#root);
    const names = namesIn(await this.realPath(path));
    return root.some((name, at) => name !== names[at]) || names.slice(root.length).some(isHidden);
  }

  #refuse(path: string, message: string): null {
    this.#problems.add({ path, line: 0 }, message);
    return null;
  }

  /** What a folder holds, without ignored files. */
  async list(dir: string): Promise<FolderEntry[]> {
    if (this.#entries > ENTRIES_MAX) return [];
    const names = (await this.#files.listDir(dir).catch((error) => this.#refuse(dir, messageOf(error)))) ?? [];
    if ((this.#entries += names.length) > ENTRIES_MAX) {
      this.#refuse(dir, `a stack may have at most ${ENTRIES_MAX} files and folders: split it into several`);
      return [];
    }
    return inBatches(names, async (name) => {
      if (isHidden(name)) return null;
      const path = below(dir, name);
      const info = await this.#files.stat(path);
      if (!info?.isDirectory && isIgnored(name)) return null;
      if (info === null) return this.#refuse(path, "cannot be opened: expected a file, a folder or a link to one");
      // Reading a pipe would wait for ever.
      if (info.isSpecial) return this.#refuse(path, "is a pipe, a socket or a device: expected a file or a folder");
      // macOS may store an accent apart from its letter.
      return { path, name: name.normalize("NFC"), isDirectory: info.isDirectory, size: info.size };
    });
  }

  /** Null if the file cannot be read, or is too large. */
  async read({ path, name, size }: FolderEntry): Promise<FoundFile | null> {
    if (size > FILE_BYTES_MAX) return this.#refuse(path, `a file may have at most ${FILE_BYTES_MAX / 2 ** 20} MiB`);
    if (this.#bytes > FOLDER_BYTES_MAX) return null;
    if ((this.#bytes += size) > FOLDER_BYTES_MAX)
      return this.#refuse(path, `a stack may have at most ${FOLDER_BYTES_MAX / 2 ** 20} MiB: split it into several`);
    const bytes = await this.#files.readFile(path).catch((error) => this.#refuse(path, messageOf(error)));
    if (bytes !== null && (await this.#isOutside(path))) this.#problems.outside.add(path);
    return bytes && { path, name, bytes };
  }

  /** The files below a folder, at any depth. */
  async filesBelow(dir: string): Promise<FoundFile[]> {
    const entries: FolderEntry[] = [];
    await this.#descend(dir, "", [], entries);
    return inBatches(entries, (entry) => this.read(entry));
  }

  async #descend(dir: string, prefix: string, above: readonly string[], found: FolderEntry[]): Promise<null> {
    if (this.#entries > ENTRIES_MAX) return null;
    const real = await this.realPath(dir);
    if (above.includes(real)) return this.#refuse(dir, "is a link to a folder that contains it: remove the link");
    if (above.length > LEVELS_MAX) return this.#refuse(dir, `folders may be nested at most ${LEVELS_MAX} deep`);
    for (const entry of await this.list(dir))
      if (entry.isDirectory) await this.#descend(entry.path, `${prefix}${entry.name}/`, [...above, real], found);
      else found.push({ ...entry, name: prefix + entry.name });
    return null;
  }
}
