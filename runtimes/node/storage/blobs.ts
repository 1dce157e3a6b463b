// Blobs as files in one directory, for Node, Bun and Deno. A blob is written to a temporary file, synced and renamed,
// and then the directory is synced. A crash therefore leaves either the old or the new contents.
//
// `/` in a name becomes `%2F`, so `a` and `a/b` can coexist and only one directory needs syncing. Names are
// case-insensitive if the file system is.
import { basename, resolve } from "node:path";
import type { BlobWriter, Blobs } from "../../../src/platform.ts";
import { assertBlobName, isBlobName } from "../../../src/host/memory-store.ts";
import { assert } from "../../../src/util/assert.ts";
import { diskSpace } from "../host/disk-space.ts";
import {
  errorCode,
  type FileSystem,
  nodeFileSystem,
  type OpenFile,
  readAll,
  storageError,
  writeAll,
} from "./file-system.ts";
import { removeLeftovers, temporaryName } from "./leftovers.ts";

/** Blobs are read in pieces. Each takes a trip to the thread pool, so they grow once a blob has proved large. */
const PIECE_BYTES = 256 * 1024;
const LARGE_PIECE_BYTES = 1024 * 1024;

/**
 * Opens the blobs in `dir`, creating it if needed, and removes partial files left by a crash.
 * @throws OperationalError `storage-failed` if the directory is unusable.
 */
export async function openBlobs(dir: string, options: { fileSystem?: FileSystem } = {}): Promise<Blobs> {
  const fs = options.fileSystem ?? nodeFileSystem;
  try {
    await fs.makeDirectory(dir);
    await removeLeftovers(fs, dir, await fs.list(dir));
  } catch (error) {
    throw storageError(`Cannot open ${dir}`, error);
  }
  return new FileBlobs(fs, dir);
}

class FileBlobs implements Blobs {
  readonly #fs: FileSystem;
  readonly #dir: string;
  #temporaries = 0;
  /** The latest pending change for each name. Changes to a blob take effect in call order. */
  readonly #changes = new Map<string, Promise<void>>();

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
  }

  async read(name: string): Promise<Uint8Array<ArrayBuffer> | null> {
    const path = this.#path(name);
    const file = await this.#openToRead(path);
    if (file === null) return null;
    try {
      return await readAll(file);
    } catch (error) {
      throw storageError(`Cannot read ${path}`, error);
    } finally {
      await file.close();
    }
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const path = this.#path(name);
    // The caller may reuse its buffer while this write is queued.
    const own = this.#changes.has(name) ? bytes.slice() : bytes;
    await this.#change(name, async () => {
      const temporary = this.#temporary(path);
      try {
        const file = await this.#fs.open(temporary, "create");
        try {
          await writeAll(file, own, 0);
          await file.datasync();
        } finally {
          await file.close();
        }
        await this.#publish(temporary, path);
      } catch (error) {
        await this.#fs.unlink(temporary).catch(() => {});
        throw storageError(`Cannot write ${path}`, error);
      }
    });
  }

  async list(prefix: string): Promise<string[]> {
    let files: string[];
    try {
      files = await this.#fs.list(this.#dir);
    } catch (error) {
      throw storageError(`Cannot list ${this.#dir}`, error);
    }
    const names = files.map((file) => file.replaceAll("%2F", "/"));
    return names.filter((name) => name.startsWith(prefix) && isBlobName(name)).sort();
  }

  async delete(name: string): Promise<void> {
    const path = this.#path(name);
    await this.#change(name, async () => {
      try {
        await this.#fs.unlink(path);
        await this.#fs.syncDirectory(this.#dir);
      } catch (error) {
        if (errorCode(error) !== "ENOENT") throw storageError(`Cannot delete ${path}`, error);
      }
    });
  }

  /** Streams the blob as it was when opened, despite later changes. The file is closed when iteration ends. */
  async open(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    const path = this.#path(name);
    const file = await this.#openToRead(path);
    return file === null ? null : pieces(file, path);
  }

  async create(name: string): Promise<BlobWriter> {
    const path = this.#path(name);
    const temporary = this.#temporary(path);
    let file: OpenFile;
    try {
      file = await this.#fs.open(temporary, "create");
    } catch (error) {
      throw storageError(`Cannot write ${path}`, error);
    }
    const discard = async (): Promise<void> => {
      await file.close().catch(() => {});
      await this.#fs.unlink(temporary).catch(() => {});
    };
    const publish = async (): Promise<void> => {
      await file.close();
      await this.#change(name, () => this.#publish(temporary, path));
    };
    return new FileBlobWriter(file, path, publish, discard);
  }

  async freeBytes(): Promise<number | null> {
    if (this.#fs !== nodeFileSystem) return null;
    const space = await diskSpace(this.#dir);
    // Some file systems have no fixed size, and report zeros.
    return space !== null && space.blocks > 0 ? space.bsize * space.bavail : null;
  }

  /** Absolute, because the reader of a log is seldom in the agent's working directory. */
  pathOf(name: string): string {
    return resolve(this.#path(name));
  }

  #path(name: string): string {
    assertBlobName(name);
    return `${this.#dir}/${name.replaceAll("/", "%2F")}`;
  }

  #temporary(path: string): string {
    this.#temporaries += 1;
    return `${this.#dir}/${temporaryName(basename(path), this.#temporaries)}`;
  }

  async #publish(temporary: string, path: string): Promise<void> {
    await this.#fs.rename(temporary, path);
    await this.#fs.syncDirectory(this.#dir);
  }

  async #openToRead(path: string): Promise<OpenFile | null> {
    try {
      return await this.#fs.open(path, "read");
    } catch (error) {
      if (errorCode(error) === "ENOENT") return null;
      throw storageError(`Cannot read ${path}`, error);
    }
  }

  async #change(name: string, change: () => Promise<void>): Promise<void> {
    const before = this.#changes.get(name);
    const mine = before === undefined ? change() : before.then(change, change);
    this.#changes.set(name, mine);
    try {
      await mine;
    } finally {
      if (this.#changes.get(name) === mine) this.#changes.delete(name);
    }
  }
}

class FileBlobWriter implements BlobWriter {
  readonly keepsNoChunks = true;
  readonly #file: OpenFile;
  readonly #path: string;
  readonly #publish: () => Promise<void>;
  readonly #discard: () => Promise<void>;
  #length = 0;
  #isDone = false;
  /** Serializes writes, even if the caller does not await them. */
  #last: Promise<void> = Promise.resolve();

  constructor(file: OpenFile, path: string, publish: () => Promise<void>, discard: () => Promise<void>) {
    this.#file = file;
    this.#path = path;
    this.#publish = publish;
    this.#discard = discard;
  }

  async write(chunk: Uint8Array): Promise<void> {
    assert(!this.#isDone, "write to a blob that was committed or aborted");
    const position = this.#length;
    this.#length += chunk.length;
    const write = this.#last.then(() => writeAll(this.#file, chunk, position));
    this.#last = write;
    // A failed write also fails `commit`, so it must not cause an unhandled rejection.
    write.catch(() => {});
    try {
      await write;
    } catch (error) {
      throw storageError(`Cannot write ${this.#path}`, error);
    }
  }

  async commit(): Promise<void> {
    assert(!this.#isDone, "commit of a blob that was committed or aborted");
    this.#isDone = true;
    try {
      await this.#last;
      await this.#file.datasync();
      await this.#publish();
    } catch (error) {
      await this.#discard();
      throw storageError(`Cannot write ${this.#path}`, error);
    }
  }

  /** Does nothing after `commit`, so it is safe to call in a `finally`. */
  async abort(): Promise<void> {
    if (this.#isDone) return;
    this.#isDone = true;
    await this.#last.catch(() => {});
    await this.#discard();
  }
}

async function* pieces(file: OpenFile, path: string): AsyncGenerator<Uint8Array> {
  try {
    for (let position = 0; ;) {
      const piece = new Uint8Array(position < LARGE_PIECE_BYTES ? PIECE_BYTES : LARGE_PIECE_BYTES);
      const count = await file.read(piece, position);
      if (count === 0) return;
      position += count;
      yield count === piece.length ? piece : piece.subarray(0, count);
    }
  } catch (error) {
    throw storageError(`Cannot read ${path}`, error);
  } finally {
    await file.close();
  }
}
