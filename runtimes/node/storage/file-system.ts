// The file operations behind the log and the blobs. They form an interface so that tests can simulate a disk that
// fails, fills up, tears writes or loses power. The real implementation uses `node:fs` on Node, Bun and Deno.
import fs from "node:fs";
import { dirname } from "node:path";
import { OperationalError } from "../../../src/types/error.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { onDisk } from "../host/thread-pool.ts";
import { refillSpare, withSpare } from "../sockets/spare-descriptors.ts";
import { SANDBOX_API, type SandboxFile, WRITES_FILES_ON_LOOP } from "../workarounds.ts";

/** A file's device, its inode, its kind, and how many names it has. */
export type FileIdentity = Pick<fs.BigIntStats, "dev" | "ino" | "nlink" | "isDirectory">;

/** An open file with positional I/O only. Any method may fail with a `code` such as `EIO` or `ENOSPC`. */
export interface OpenFile {
  size(): Promise<number>;
  identify?(): Promise<FileIdentity>;
  /** Reads up to `into.length` bytes at `position`. Returns the count, which is 0 at the end of the file. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Writes at `position`. Returns the number of bytes written, which may be fewer than given. */
  write(bytes: Uint8Array, position: number): Promise<number>;
  /** Like `write`, but synchronous. It is optional, and saves a promise for at most `ON_LOOP_BYTES`. */
  writeNow?(bytes: Uint8Array, position: number): number;
  /** Makes the file's data and size survive a power cut. */
  datasync(): Promise<void>;
  close(): Promise<void>;
}

export interface FileSystem {
  /** Durably creates a directory and its parents, if missing. Fails with `ENOTDIR` if the path is a file. */
  makeDirectory(path: string): Promise<void>;
  /** Names in a directory, in no order. */
  list(path: string): Promise<string[]>;
  /** `read` and `write` need an existing file; `create` creates or truncates it. All modes allow reading. */
  open(path: string, mode: "read" | "write" | "create"): Promise<OpenFile>;
  /** Follows links. A simulated disk may lack it. */
  identify?(path: string): Promise<FileIdentity>;
  /** Atomically replaces `to`. */
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Makes creations, renames and deletions in a directory survive a power cut. */
  syncDirectory(path: string): Promise<void>;
}

/** The real file system. Each operation waits for a turn at the thread pool, and no write blocks the event loop. */
export const nodeFileSystem: FileSystem = {
  makeDirectory: (path) => onDisk(() => urgentFileSystem.makeDirectory(path)),
  list: (path) => onDisk(() => urgentFileSystem.list(path)),
  async open(path, mode) {
    const file = await onDisk(() => openFile(path, mode));
    if (WRITES_FILES_ON_LOOP && mode !== "read") await onDisk(() => file.openWriter(path));
    return {
      size: () => onDisk(() => file.size()),
      read: (into, position) => onDisk(() => file.read(into, position)),
      write: (bytes, position) => onDisk(() => file.writeOffLoop(bytes, position)),
      datasync: () => onDisk(() => file.datasync()),
      close: () => onDisk(() => file.close()),
    };
  },
  identify: (path) => onDisk(() => urgentFileSystem.identify(path)),
  rename: (from, to) => onDisk(() => urgentFileSystem.rename(from, to)),
  unlink: (path) => onDisk(() => urgentFileSystem.unlink(path)),
  syncDirectory: (path) => onDisk(() => urgentFileSystem.syncDirectory(path)),
};

/** The same without turns. It is for the Raft log, which does one thing at a time, and must not wait for a snapshot. */
export const urgentFileSystem: Required<FileSystem> = {
  async makeDirectory(path) {
    const make = (): Promise<void> => fs.promises.mkdir(path, { mode: 0o700 });
    try {
      await make().catch(async (error: unknown) => {
        if (errorCode(error) !== "ENOENT" || dirname(path) === path) throw error;
        await this.makeDirectory(dirname(path));
        // Retry only once. Where creation is forbidden, as in an automount, some systems always return `ENOENT`.
        await make();
      });
    } catch (error) {
      // `mkdir` errors vary for a root or a read-only disk. All that matters is whether the directory exists.
      const stats = await fs.promises.stat(path).catch(() => null);
      if (stats === null) throw error;
      if (!stats.isDirectory())
        throw Object.assign(new Error(`ENOTDIR: not a directory, ${path}`), { code: "ENOTDIR" });
    }
    // Sync the parent even if the directory existed, since its creator may have been killed before syncing. If the
    // parent is unreadable, the parent's owner created the directory, and the sync is skipped.
    await this.syncDirectory(dirname(path)).catch((error: unknown) => {
      // Deno may have the permission for the data directory alone.
      if ((error as Error).name === "NotCapable") return;
      if (errorCode(error) !== "EACCES" && errorCode(error) !== "EPERM") throw error;
    });
  },
  list: (path) =>
    withSpare(
      () => fs.promises.readdir(path),
      () => fs.readdirSync(path),
    ),
  open: openFile,
  identify: (path) => fs.promises.stat(path, { bigint: true }),
  rename: (from, to) => fs.promises.rename(from, to),
  unlink: (path) => fs.promises.unlink(path),
  async syncDirectory(path) {
    // Windows cannot open a directory for this; NTFS journals its directories by itself.
    if (process.platform === "win32") return;
    const fd = await openDescriptor(path, "r");
    try {
      await new Promise<void>((resolve, reject) => fs.fsync(fd, settle(resolve, reject)));
    } catch (error) {
      // These codes mean that the file system cannot sync directories, so nothing more can be done.
      if (errorCode(error) !== "EINVAL" && errorCode(error) !== "ENOTSUP") throw error;
    } finally {
      fs.closeSync(fd);
      refillSpare();
    }
  },
};

async function openFile(path: string, mode: "read" | "write" | "create"): Promise<NodeFile> {
  const flags = mode === "read" ? "r" : mode === "write" ? "r+" : "w+";
  return new NodeFile(await openDescriptor(path, flags));
}

const openDescriptor = (path: string, flags: string): Promise<number> =>
  withSpare(
    () => new Promise((resolve, reject) => fs.open(path, flags, 0o600, settle(resolve, reject))),
    () => fs.openSync(path, flags, 0o600),
  );

/** The largest write that may block the event loop. */
export const ON_LOOP_BYTES: number = 64 * 1024;

/** Uses descriptors and callbacks, which cost less per call than `FileHandle`. */
class NodeFile implements OpenFile {
  #fd: number;
  #writer: SandboxFile | undefined;

  constructor(fd: number) {
    this.#fd = fd;
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) =>
      fs.fstat(this.#fd, (error, stats) => (error ? reject(error) : resolve(stats.size))),
    );
  }

  identify(): Promise<FileIdentity> {
    return new Promise((resolve, reject) => fs.fstat(this.#fd, { bigint: true }, settle(resolve, reject)));
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return new Promise((resolve, reject) => fs.read(this.#fd, into, 0, into.length, position, settle(resolve, reject)));
  }

  /** Small writes are synchronous: copying to the page cache is faster than handing off to a thread. */
  async write(bytes: Uint8Array, position: number): Promise<number> {
    if (bytes.length <= ON_LOOP_BYTES) return this.writeNow(bytes, position);
    return await this.writeOffLoop(bytes, position);
  }

  /** Opens the file once more, for `WRITES_FILES_ON_LOOP`. Writes must then not overlap. */
  async openWriter(path: string): Promise<void> {
    this.#writer = await SANDBOX_API?.open(path, { write: true }).catch(() => undefined);
  }

  async writeOffLoop(bytes: Uint8Array, position: number): Promise<number> {
    if (this.#writer !== undefined) {
      this.#writer.seekSync(position, 0);
      // A failed write is repeated below, for an error with Node's code and words.
      const written = await this.#writer.write(bytes).catch(() => null);
      if (written !== null) return written;
    }
    return await new Promise((resolve, reject) =>
      fs.write(this.#fd, bytes, 0, bytes.length, position, settle(resolve, reject)),
    );
  }

  writeNow(bytes: Uint8Array, position: number): number {
    return fs.writeSync(this.#fd, bytes, 0, bytes.length, position);
  }

  datasync(): Promise<void> {
    return new Promise((resolve, reject) => fs.fdatasync(this.#fd, settle(resolve, reject)));
  }

  /** Further calls do nothing, since the descriptor may have been reused by then. */
  close(): Promise<void> {
    const fd = this.#fd;
    this.#fd = -1;
    if (fd === -1) return Promise.resolve();
    this.#writer?.close();
    return new Promise<void>((resolve, reject) => fs.close(fd, settle(resolve, reject))).finally(refillSpare);
  }
}

function settle<T>(
  resolve: (value: T) => void,
  reject: (error: Error) => void,
): (error: Error | null | undefined, value?: T) => void {
  return (error, value) => (error ? reject(error) : resolve(value as T));
}

/** Writes all of `bytes`, however many calls it takes. */
export async function writeAll(file: OpenFile, bytes: Uint8Array, position: number): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const written = await file.write(done === 0 ? bytes : bytes.subarray(done), position + done);
    if (written <= 0) throw shortWrite();
    done += written;
  }
}

function shortWrite(): Error {
  return Object.assign(new Error("EIO: the file took no more bytes"), { code: "EIO" });
}

/** The whole file. */
export async function readAll(file: OpenFile): Promise<Uint8Array<ArrayBuffer>> {
  return await readInto(file, new Uint8Array(await file.size()), 0);
}

/** Fills `bytes` from `position`. The result is shorter if the file ends first. */
export async function readInto(
  file: OpenFile,
  bytes: Uint8Array<ArrayBuffer>,
  position: number,
): Promise<Uint8Array<ArrayBuffer>> {
  let done = 0;
  while (done < bytes.length) {
    const count = await file.read(bytes.subarray(done), position + done);
    if (count === 0) return bytes.subarray(0, done);
    done += count;
  }
  return bytes;
}

/** The `code` of a failed file operation, such as `ENOENT`, or "". */
export function errorCode(error: unknown): string {
  const code = error instanceof Error ? (error as { code?: unknown }).code : undefined;
  return typeof code === "string" ? code : "";
}

/** True if the disk is full or the user's quota is exceeded. */
export function isDiskFull(error: unknown): boolean {
  const code = errorCode(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

/** Wraps an error as `disk-full` or `storage-failed`, prefixed with `what`. An `OperationalError` is unchanged. */
export function storageError(what: string, error: unknown): OperationalError {
  if (error instanceof OperationalError) return error;
  const code = isDiskFull(error) ? "disk-full" : "storage-failed";
  return new OperationalError(code, `${what}: ${messageOf(error)}`, { cause: error });
}
