// Opens the data of a server that does not run, and keeps any agent from starting on it meanwhile.
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { StoppedServer } from "../../../src/cli/io.ts";
import { openBlobs } from "./blobs.ts";
import { acquireDataDir } from "./data-dir-lock.ts";
import { segmentSequence } from "./log-segment.ts";
import { openLogStore } from "./log-store.ts";

/** Null if there is no Raft log. @throws OperationalError if an agent uses the directory, or the log is damaged. */
export async function openStoppedServer(dataDir: string): Promise<StoppedServer | null> {
  const raftDir = join(dataDir, "raft");
  const names = await readdir(raftDir).catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? [] : Promise.reject(error),
  );
  // Loading would create a log.
  if (names.every((name) => segmentSequence(name) === null)) return null;
  const lock = await readableByAll(() => acquireDataDir(dataDir));
  const close = (): Promise<void> => readableByAll(() => lock.release());
  try {
    const store = await openLogStore(raftDir);
    const log = await store.load().finally(() => store.close());
    return { log, blobs: await openBlobs(dataDir), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The lock file stays behind, and the agent's user must be able to read one that root has written. */
async function readableByAll<T>(write: () => Promise<T>): Promise<T> {
  const umask = process.umask(0o022);
  return write().finally(() => process.umask(umask));
}
