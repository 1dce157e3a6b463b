// A folder in memory, for the tests of reading and writing one.
import assert from "node:assert/strict";
import { type FolderFiles, type FolderOptions, readFolder } from "../../../src/features/stack/folder/read.ts";
import { utf8 } from "../../../src/util/bytes.ts";

export type Contents = Record<string, string | Uint8Array> | Map<string, Uint8Array>;

/** The folder is "infra". `exported` is the default export of its module, if it has one. */
export function memoryFolder(contents: Contents, exported?: unknown): FolderFiles {
  const files = new Map<string, Uint8Array>();
  const folders = new Map<string, Set<string>>([["infra", new Set()]]);
  for (const [path, content] of contents instanceof Map ? contents : Object.entries(contents)) {
    files.set(`infra/${path}`, typeof content === "string" ? utf8(content) : content);
    let dir = "infra";
    for (const name of path.split("/")) {
      folders.set(dir, (folders.get(dir) ?? new Set<string>()).add(name));
      dir += `/${name}`;
    }
  }
  return {
    readFile: async (path) => files.get(path)!,
    listDir: async (path) => [...folders.get(path)!].sort(),
    async stat(path) {
      if (folders.has(path)) return { isDirectory: true, size: 0 };
      return files.has(path) ? { isDirectory: false, size: files.get(path)!.length } : null;
    },
    importModule: async () => ({ default: exported }),
  };
}

type Options = Partial<FolderOptions> & { exported?: unknown };

const read = (contents: Contents, { exported, ...options }: Options) =>
  readFolder(memoryFolder(contents, exported), "infra", { env: "", variables: {}, ...options });

/** The records of a folder without problems, without their places. */
export async function recordsIn(contents: Contents, options: Options = {}) {
  const { stack, problems } = await read(contents, options);
  assert.deepEqual(problems, []);
  return stack.records.map(({ place: _place, ...record }) => record);
}

/** The problems of a folder, as lines. */
export async function problemsIn(contents: Contents, options: Options = {}): Promise<string[]> {
  const { problems } = await read(contents, options);
  return problems.map(({ path, line, message }) => `${path.replace("infra/", "")}:${line}: ${message}`);
}
