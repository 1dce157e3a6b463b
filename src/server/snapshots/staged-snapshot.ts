// Builds a snapshot in the file format of util/snapshot-tar.ts. The tar needs each file's length up front, so
// an immutable view of the state is encoded twice: once for the length and checksum, and again while streaming. This
// works even on a full disk. If the state lives in table storage, it is staged in a blob and streamed from there,
// unless a quota forbids that.
import { lendChunk } from "../../host/lend-chunk.ts";
import type { Blobs } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import { isOverQuota, OperationalError } from "../../types/error.ts";
import { bulkSha256 } from "../../util/bulk-sha256.ts";
import { reusedRoom, type Allocate } from "../../util/byte-pool.ts";
import { snapshotTarEnds } from "../../util/snapshot-tar.ts";
import { blobPath } from "../../host/blob-path.ts";

/** Blobs that one request needs. They are deleted at each start. */
export const STAGED_PREFIX = "backups/";

export interface StagedSnapshot {
  readonly point: SnapshotPoint;
  /** Streams the uncompressed tar. Read it only once. */
  tar(): AsyncGenerator<Uint8Array>;
  /** Deletes the staged blob. Always call it, even if reading fails. */
  discard(): Promise<void>;
}

export interface StagingOptions {
  /** Where to stage the snapshot, or null to skip staging. */
  blobs: Blobs | null;
  /** A unique name for the staged blob. */
  id: string;
  wallMs: number;
  point: SnapshotPoint;
  /** The encoded state, from `Server.snapshot`. Every call must yield the same bytes. */
  chunks(room?: Allocate): AsyncIterable<Uint8Array>;
}

/** Creates a snapshot. @throws OperationalError from blob storage, such as `disk-full`. */
export function stageSnapshot(options: StagingOptions): Promise<StagedSnapshot> {
  return stage(options).catch((error: unknown) => {
    if (!isOverQuota(error) || options.blobs === null) throw error;
    return stage({ ...options, blobs: null });
  });
}

/** A blob that a quota keeps from being deleted is left to a later start. */
const deleteStaged = (blobs: Blobs, name: string): Promise<void> =>
  blobs.delete(name).catch((error: unknown) => (isOverQuota(error) ? undefined : Promise.reject(error)));

async function stage({ blobs, id, wallMs, point, chunks }: StagingOptions): Promise<StagedSnapshot> {
  const name = `${STAGED_PREFIX}${id}`;
  const file = blobs === null ? null : await blobs.create(name);
  const hash = bulkSha256();
  let Size = 0;
  try {
    for await (const chunk of chunks(reusedRoom())) {
      hash.update(chunk);
      Size += chunk.length;
      if (file !== null) await lendChunk(file, chunk);
    }
    await file?.commit();
  } catch (error) {
    await file?.abort();
    throw error;
  }
  const meta = { Version: 1, ID: `${point.term}-${point.index}-${wallMs}`, Index: point.index, Term: point.term, Size };
  const { head, tail } = snapshotTarEnds(meta, hash.digest(), Math.floor(wallMs / 1000));
  return {
    point,
    async *tar() {
      yield* head;
      const state = blobs === null ? chunks() : await blobs.open(name);
      if (state === null)
        throw new OperationalError("storage-failed", `the staged backup ${blobPath(blobs!, name)} is gone`);
      yield* state;
      yield* tail;
    },
    discard: async () => (blobs === null ? undefined : deleteStaged(blobs, name)),
  };
}

/** Deletes staged snapshots left behind by a crash or power loss. */
export async function discardStagedSnapshots(blobs: Blobs): Promise<void> {
  for (const name of await blobs.list(STAGED_PREFIX)) await deleteStaged(blobs, name);
}
