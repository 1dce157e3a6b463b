// Reads the paths given to `-config-file`, `-config-dir` or `validate` into sources for merge.ts. It is a generator so
// that synchronous and asynchronous callers can share it.
import { withoutSecret } from "../util/shown-path.ts";
import type { ConfigFormat } from "./agent-flags.ts";
import { fileText } from "./file-text.ts";
import { configFormat, type ConfigSource, orderConfigDir } from "./merge.ts";

/** A file system operation for the caller to perform. */
export interface FileQuestion {
  type: "stat" | "list" | "read";
  path: string;
}

/** The result of a `FileQuestion`. `stat` returns null for a missing path. */
export type FileAnswer = "file" | "directory" | null | readonly string[] | Uint8Array;

/** The contents of the files in order, and warnings about skipped files. */
export interface ConfigFiles {
  sources: ConfigSource[];
  warnings: string[];
}

type Reading<T> = Generator<FileQuestion, T, FileAnswer>;

/**
 * Reads each path. Directories are read in name order, without recursion. The caller throws file system errors into the
 * generator.
 * @param forced the format of all files, regardless of extension.
 * @throws Error naming the file and the problem.
 */
export function* readConfigPaths(paths: readonly string[], forced: ConfigFormat | null): Reading<ConfigFiles> {
  const found: ConfigFiles = { sources: [], warnings: [] };
  for (const path of paths) {
    if ((yield { type: "stat", path }) !== "directory") {
      found.sources.push(yield* sourceAt(path, forced));
      continue;
    }
    const names: string[] = [];
    const lost = new Set<string>();
    for (const name of (yield* attempt({ type: "list", path })) as readonly string[]) {
      const kind = yield { type: "stat", path: `${path}/${name}` };
      if (kind !== "directory") names.push(name);
      if (kind === null) lost.add(name);
    }
    const { files, warnings } = orderConfigDir(path, names, forced);
    found.warnings.push(...warnings);
    for (const name of files) {
      if (lost.has(name))
        throw new Error(`config: ${path}/${name} is a link to a missing file: fix the link or delete it`);
      found.sources.push(yield* sourceAt(`${path}/${name}`, forced));
    }
  }
  return found;
}

function* sourceAt(path: string, forced: ConfigFormat | null): Reading<ConfigSource> {
  const bytes = (yield* attempt({ type: "read", path })) as Uint8Array;
  const format = configFormat(path, forced);
  try {
    // HCL's parser reads JSON, too.
    return {
      name: path,
      format: format ?? "hcl",
      text: fileText(bytes),
      ...(format === null ? { guessed: true } : {}),
    };
  } catch (error) {
    throw new Error(`failed to parse ${path}: ${(error as Error).message}`, { cause: error });
  }
}

function* attempt(question: FileQuestion): Reading<FileAnswer> {
  try {
    return yield question;
  } catch (error) {
    const message = `config: Open failed on ${question.path}. ${(error as Error).message}`;
    throw new Error(withoutSecret(message, question.path, error), { cause: error });
  }
}
