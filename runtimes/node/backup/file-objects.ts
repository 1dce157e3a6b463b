// An archive in a directory. Each object is a file that appears whole and synced, or not at all.
import { link, mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ObjectStorage } from "../../../src/types/object-storage.ts";
import { StorageLink, type StorageTransfer } from "../../storage/storage-link.ts";
import { onArchiveDisk } from "../host/thread-pool.ts";
import { unneededSignal } from "./unneeded-signal.ts";

const READ_BYTES = 256 * 1024;
/** The server of a network mount may take minutes to fail over, and the mount then goes on. */
const SILENCE_MS = 300_000;

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function nullIfMissing(error: unknown): null {
  if (codeOf(error) !== "ENOENT") throw error;
  return null;
}

const exists = async (path: string): Promise<boolean> => (await stat(path).catch(nullIfMissing)) !== null;

/** The objects under a directory, which is created by the first write. */
export function fileObjects(
  root: string,
  received?: (bytes: number) => void,
  silenceMs: number = SILENCE_MS,
): ObjectStorage {
  const inTurn = turns(new StorageLink(silenceMs, received));
  return {
    get(name, ahead) {
      const signal = ahead && unneededSignal(ahead);
      return inTurn((transfer) => read(join(root, name), transfer, signal).catch(nullIfMissing));
    },
    has: (name) => inTurn(() => exists(join(root, name))),
    set: (name, bytes) => inTurn(() => write(join(root, name), bytes, rename), bytes.length),
    create: (name, bytes) => inTurn(() => write(join(root, name), bytes, placeIfFree), bytes.length),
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

/**
 * Runs one request at a time. A network mount that hangs would otherwise take all the threads that the Raft log needs.
 * A request that has stalled cannot be cancelled, so all others fail until it has ended.
 */
function turns(
  link: StorageLink,
): <T>(act: (transfer: StorageTransfer) => Promise<T>, writtenBytes?: number) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let stall: Error | null = null;
  const waiting = new Set<(error: Error) => void>();
  const fail = (error: Error): void => {
    stall = error;
    for (const reject of waiting) reject(error);
    waiting.clear();
  };
  return (act, bytes = 0) =>
    new Promise((resolve, reject) => {
      if (stall !== null) return reject(stall);
      waiting.add(reject);
      const run = async (): Promise<void> => {
        if (!waiting.has(reject)) return;
        const transfer = link.watch(fail, { bytes });
        await onArchiveDisk(() => act(transfer)).then(resolve, reject);
        transfer.end();
        waiting.delete(reject);
        stall = null;
      };
      last = last.then(run);
    });
}

/** Reads in steps, so that a slow network mount shows its progress. */
async function read(path: string, transfer: StorageTransfer, signal?: AbortSignal): Promise<Uint8Array> {
  signal?.throwIfAborted();
  const file = await open(path, "r");
  try {
    const bytes = new Uint8Array((await file.stat()).size);
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await file.read(bytes, at, Math.min(READ_BYTES, bytes.length - at), at);
      if (bytesRead === 0) return bytes.subarray(0, at);
      at += bytesRead;
      transfer.received(bytesRead);
      signal?.throwIfAborted();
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
