// An archive in a directory. Each object is a file that appears whole and synced, or not at all.
import { link, mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ObjectStorage } from "../../../src/types/object-storage.ts";

const READ_BYTES = 256 * 1024;

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function nullIfMissing(error: unknown): null {
  if (codeOf(error) !== "ENOENT") throw error;
  return null;
}

const exists = async (path: string): Promise<boolean> => (await stat(path).catch(nullIfMissing)) !== null;

/** The objects under a directory, which is created by the first write. */
export function fileObjects(root: string, received: (bytes: number) => void = () => {}): ObjectStorage {
  // One request at a time. A network mount that hangs would otherwise take all the threads that the Raft log needs.
  let last: Promise<unknown> = Promise.resolve();
  const inTurn = <T>(act: () => Promise<T>): Promise<T> => {
    const result = last.then(act);
    last = result.catch(() => {});
    return result;
  };
  return {
    get: (name) => inTurn(() => read(join(root, name), received).catch(nullIfMissing)),
    has: (name) => inTurn(() => exists(join(root, name))),
    set: (name, bytes) => inTurn(() => write(join(root, name), bytes, rename)),
    create: (name, bytes) => inTurn(() => write(join(root, name), bytes, placeIfFree)),
    async list(folder) {
      const entries = await inTurn(() => readdir(join(root, folder), { withFileTypes: true }).catch(nullIfMissing));
      return (entries ?? []).map((entry) => entry.name + (entry.isDirectory() ? "/" : ""));
    },
    async delete(names) {
      for (const name of names) await inTurn(() => rm(join(root, name), { force: true }));
      // This fails unless the directory is empty.
      for (const folder of new Set(names.map(dirname))) await inTurn(() => rmdir(join(root, folder))).catch(() => {});
    },
  };
}

/** Reads in steps, so that a slow network mount shows its progress. */
async function read(path: string, received: (bytes: number) => void): Promise<Uint8Array> {
  const file = await open(path, "r");
  try {
    const bytes = new Uint8Array((await file.stat()).size);
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await file.read(bytes, at, Math.min(READ_BYTES, bytes.length - at), at);
      if (bytesRead === 0) return bytes.subarray(0, at);
      at += bytesRead;
      received(bytesRead);
    }
    return bytes;
  } finally {
    await file.close();
  }
}

async function write<T>(path: string, bytes: Uint8Array, place: (from: string, to: string) => Promise<T>): Promise<T> {
  await makeDirectory(dirname(path));
  const temporary = `${path}.${crypto.randomUUID()}.tmp`;
  try {
    const file = await open(temporary, "wx", 0o600);
    await file
      .writeFile(bytes)
      .then(() => file.sync())
      .finally(() => file.close());
    const result = await place(temporary, path);
    await syncDirectory(dirname(path));
    return result;
  } finally {
    await rm(temporary, { force: true });
  }
}

async function placeIfFree(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
  } catch (error) {
    if (codeOf(error) === "EEXIST" || (await exists(to))) return false;
    // Some network file systems have no hard links.
    await rename(from, to);
  }
  return true;
}

async function makeDirectory(path: string): Promise<void> {
  if (await exists(path)) return;
  if (dirname(path) !== path) await makeDirectory(dirname(path));
  await mkdir(path, { recursive: true, mode: 0o700 });
  await syncDirectory(dirname(path));
}

async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } catch (error) {
    // Not every file system can sync a directory.
    if (codeOf(error) !== "EINVAL" && codeOf(error) !== "ENOTSUP") throw error;
  } finally {
    await directory.close();
  }
}
