// Finds out whether the log's path still leads to the file that is being written. An open file takes writes even after
// it has been deleted or replaced, but the next start would not find them. See ../DESIGN.md.
import { dirname } from "node:path";
import { OperationalError } from "../../../src/types/error.ts";
import { JOIN_AS_NEW } from "../../../src/types/join-as-new.ts";
import { equal } from "../../../src/util/bytes.ts";
import { errorCode, type FileSystem, type OpenFile } from "./file-system.ts";
import { segmentSequence } from "./log-segment.ts";

/**
 * `away`: the file exists, but its path leads to no log. `alike`: the path leads to another device, whose file has
 * the last record too. That is a new mount of the same files, or a copy that the next record will expose.
 */
export type Place = "same" | "alike" | "away" | "deleted" | "replaced" | "unknown";

/** The segment that is being written. */
export interface ActiveSegment {
  path: string;
  file: OpenFile;
  /** The end of its last durable record. */
  end: number;
}

/** Enough to hold the last record's trailer, where an older copy has zeros. */
const COMPARED_BYTES = 32;

/** Never rejects: an error proves nothing, so it gives `unknown`. */
export async function findPlace(fs: FileSystem, active: ActiveSegment): Promise<Place> {
  try {
    const named = await fs.identify?.(active.path).catch(nullIfMissing);
    const held = await active.file.identify?.();
    if (named === undefined || held === undefined) return "unknown";
    if (named === null) return held.nlink === 0n ? "deleted" : await placeWithoutFile(fs, active.path);
    if (named.dev === held.dev) return named.ino === held.ino ? "same" : "replaced";
    return held.nlink !== 0n && (await hasLastRecord(fs, active)) ? "alike" : "replaced";
  } catch {
    return "unknown";
  }
}

function nullIfMissing(error: unknown): null {
  if (errorCode(error) !== "ENOENT" && errorCode(error) !== "ENOTDIR") throw error;
  return null;
}

async function placeWithoutFile(fs: FileSystem, path: string): Promise<Place> {
  const names = (await fs.list(dirname(path)).catch(nullIfMissing)) ?? [];
  // It has come back just now.
  if (names.some((name) => path.endsWith(`/${name}`))) return "unknown";
  return names.some((name) => segmentSequence(name) !== null) ? "replaced" : "away";
}

async function hasLastRecord(fs: FileSystem, { path, file, end }: ActiveSegment): Promise<boolean> {
  const lastBytes = async (of: OpenFile): Promise<Uint8Array> => {
    const bytes = new Uint8Array(COMPARED_BYTES);
    await of.read(bytes, end - COMPARED_BYTES);
    return bytes;
  };
  const other = await fs.open(path, "read");
  try {
    return equal(await lastBytes(other), await lastBytes(file));
  } finally {
    await other.close();
  }
}

/** Why a server stops whose log in `dir` is lost, and what to do. */
export function lostLogError(dir: string, place: "deleted" | "replaced"): OperationalError {
  return new OperationalError(
    "storage-failed",
    `The Raft log in ${dir} was ${place} while this server was running, so a restart would not find new writes. ` +
      "If the original files still exist, put them back and start the server. A copy lacks the writes since it was made. " +
      `Without the originals, if other servers have the data, ${JOIN_AS_NEW}. ` +
      "Start a single server on the copy, or restore a backup",
  );
}

/** The warning for a log that is `away`. */
export const movedLogWarning = (dir: string): string =>
  `the Raft log is no longer in ${dir}. Writes still reach its files, but the log cannot be compacted, and a restart ` +
  "would not find it. Move or mount it back, or restart this server with data_dir set to the new place";
