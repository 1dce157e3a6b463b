// Reads a Consul agent's data directory for `agent -take-over`. Nothing here writes to it.
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { CONSUL_FILES, CONSUL_FOLDERS, CONSUL_POOL_LOG, takeOver } from "../../../src/features/migration/take-over.ts";
import type { Blobs } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { errorCode } from "./file-system.ts";

/** Consul names its files by a hash of the ID. Other names are unfinished writes or folders. */
const HASHED_NAME = /^[\da-f]{32,64}$/;

/** The data directory of the Consul agent that this agent replaces. */
export class ConsulDataDir {
  readonly #dir: string;

  /** Create it before anything is written to `ownDir`. @throws OperationalError if that would change `dir`. */
  constructor(dir: string, ownDir: string) {
    this.#dir = dir;
    if (ownDir !== "" && join(realPath(ownDir), sep).startsWith(join(realPath(dir), sep)))
      throw this.#refused(
        "data_dir must be outside it, so that Consul can be started again: add -data-dir <a new directory>",
      );
  }

  /** Copies the agent's state, and returns lines for the log. @throws OperationalError */
  async copyTo(blobs: Blobs): Promise<string[]> {
    try {
      const summary = await takeOver(this.#files(), blobs);
      if (summary === null) return [];
      const lines = [`Took over from Consul in ${this.#dir}: ${summary}`];
      if (existsSync(join(this.#dir, "raft")))
        lines.push('That agent was a server. Its keys, catalog and ACLs move with "snapshot restore" or "migrate".');
      return lines;
    } catch (error) {
      throw this.#refused((error as Error).message);
    }
  }

  #files(): Map<string, Uint8Array> {
    const listed = CONSUL_FOLDERS.flatMap((folder) =>
      (ifPresent(() => readdirSync(join(this.#dir, folder))) ?? [])
        .filter((name) => HASHED_NAME.test(name))
        .map((name) => folder + name),
    );
    const files = new Map<string, Uint8Array>();
    for (const path of [...CONSUL_FILES, CONSUL_POOL_LOG, ...listed]) {
      const bytes = ifPresent(() => readFileSync(join(this.#dir, path)));
      if (bytes !== null) files.set(path, bytes);
    }
    return files;
  }

  #refused(why: string): OperationalError {
    return new OperationalError("refused", `-take-over=${this.#dir}: ${why}`);
  }
}

/** Unlike `existsSync`, this does not mistake a lack of permission for a missing file. */
function ifPresent<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (errorCode(error) === "ENOENT") return null;
    throw error;
  }
}

/** Resolves symbolic links in the part of a path that exists. */
function realPath(path: string): string {
  const full = resolve(path);
  if (existsSync(full)) return realpathSync(full);
  return dirname(full) === full ? full : join(realPath(dirname(full)), basename(full));
}
