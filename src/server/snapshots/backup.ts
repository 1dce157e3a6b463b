// A backup for an operator: the archive of util/snapshot-archive.ts with the state in it. An archive says how long its
// files are before they come, so the state is encoded twice, from a view that writes do not move: once to know its length and
// sum, and once more as the client takes it. That needs no room on a disk that may be full. Where the state stands on storage
// it is staged in a blob, and read from there.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Blobs } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import { OperationalError } from "../../types/error.ts";
import { snapshotArchiveEnds } from "../../util/snapshot-archive.ts";

const PREFIX = "backups/";

export interface Backup {
  readonly point: SnapshotPoint;
  /** The bytes of the archive, uncompressed; to be read once. */
  archive(): AsyncGenerator<Uint8Array>;
  /** Forgets what was staged; to be called however the reading ends. */
  discard(): Promise<void>;
}

export interface BackupOptions {
  /** Where it is staged; null: nowhere. */
  blobs: Blobs | null;
  /** Names the staged blob: no other backup has it. */
  id: string;
  wallMs: number;
  point: SnapshotPoint;
  /** The bytes of the state, from `Server.backup`: the same each time. */
  chunks(): AsyncIterable<Uint8Array>;
}

/** Makes a backup. @throws OperationalError `disk-full` and whatever else the blobs throw. */
export async function stageBackup({ blobs, id, wallMs, point, chunks }: BackupOptions): Promise<Backup> {
  const name = `${PREFIX}${id}`;
  const file = blobs === null ? null : await blobs.create(name);
  const hash = sha256.create();
  let Size = 0;
  try {
    for await (const chunk of chunks()) {
      hash.update(chunk);
      Size += chunk.length;
      await file?.write(chunk);
    }
    await file?.commit();
  } catch (error) {
    await file?.abort();
    throw error;
  }
  const meta = { Version: 1, ID: `${point.term}-${point.index}-${wallMs}`, Index: point.index, Term: point.term, Size };
  const { head, tail } = snapshotArchiveEnds(meta, hash.digest(), Math.floor(wallMs / 1000));
  return {
    point,
    async *archive() {
      yield* head;
      const state = blobs === null ? chunks() : await blobs.open(name);
      if (state === null) throw new OperationalError("storage-failed", `the staged backup ${name} is gone`);
      yield* state;
      yield* tail;
    },
    discard: async () => blobs?.delete(name),
  };
}

/** Deletes what backups left that a crash or a power cut ended. */
export async function discardStaleBackups(blobs: Blobs): Promise<void> {
  for (const name of await blobs.list(PREFIX)) await blobs.delete(name);
}
