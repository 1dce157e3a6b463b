// The names and log positions of snapshot files. It imports no store, because a witness has none.
import { FrameReader } from "../../codec/snapshot-frame.ts";
import { decode } from "../../codec/value.ts";
import type { Blobs } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import { OperationalError } from "../../types/error.ts";

const PREFIX = "snapshots/";
const KEPT = 2;

/** Names sort in index order. */
export const nameOf = (point: SnapshotPoint): string =>
  `${PREFIX}${String(point.index).padStart(16, "0")}-${point.term}.snap`;

const NAME = /^snapshots\/(\d{16})-(\d{1,16})\.snap$/;

/** Parses the index and term from a snapshot's name. @throws OperationalError `invalid-request` for other names. */
export function placeOf(name: string): { index: number; term: number } {
  const [, index, term] = (typeof name === "string" ? NAME.exec(name) : null) ?? [];
  if (index === undefined || term === undefined)
    throw new OperationalError("invalid-request", "not the name of a snapshot");
  return { index: Number(index), term: Number(term) };
}

/** The names of all snapshots, oldest first. Somebody's copy, such as `….snap.gz`, is not one. */
export const snapshotNames = async (blobs: Blobs): Promise<string[]> =>
  (await blobs.list(PREFIX)).filter((name) => NAME.test(name));

/** The name of the newest snapshot, or null. */
export async function newestSnapshot(blobs: Blobs): Promise<string | null> {
  return (await snapshotNames(blobs)).at(-1) ?? null;
}

/** Deletes all snapshots of `index`. */
export async function deleteSnapshot(blobs: Blobs, index: number): Promise<void> {
  for (const name of await snapshotNames(blobs)) if (placeOf(name).index === index) await blobs.delete(name);
}

/** Deletes all but the newest two. */
export async function pruneSnapshots(blobs: Blobs): Promise<void> {
  const names = await snapshotNames(blobs);
  for (const old of names.slice(0, Math.max(0, names.length - KEPT))) await blobs.delete(old);
}

/** Like `SnapshotDecoder`, but only verifies the frames and reads the log position. */
export class PointDecoder {
  readonly #reader = new FrameReader();
  /** Null until the first frame has arrived. */
  point: SnapshotPoint | null = null;

  push(chunk: Uint8Array): void {
    for (const frame of this.#reader.push(chunk)) this.point ??= (decode(frame) as unknown[])[0] as SnapshotPoint;
  }

  finish(): { point: SnapshotPoint; store: null } {
    this.#reader.finish();
    if (this.point === null) throw new OperationalError("invalid-request", "the snapshot is empty");
    return { point: this.point, store: null };
  }
}

/** The log position of the newest snapshot, or null if there is none. Reads only the first frame. */
export async function loadPoint(blobs: Blobs): Promise<SnapshotPoint | null> {
  const name = await newestSnapshot(blobs);
  const chunks = name === null ? null : await blobs.open(name);
  if (chunks === null) return null;
  const decoder = new PointDecoder();
  for await (const chunk of chunks) {
    decoder.push(chunk);
    if (decoder.point !== null) return decoder.point;
  }
  return decoder.finish().point;
}
