// Packs and unpacks a snapshot file: the tar of util/snapshot-tar.ts, compressed by gzip.
import type { GzipStreams } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { bulkSha256 } from "../../util/bulk-sha256.ts";
import { concat } from "../../util/bytes.ts";
import { type Chunks, gathered, slicesOf } from "../../util/chunks.ts";
import { SnapshotTarReader } from "../../util/snapshot-tar-reader.ts";
import { isConsulState, snapshotTarEnds, type SnapshotMeta } from "../../util/snapshot-tar.ts";
import type { Pause } from "../../util/interruptible-work.ts";
import { gunzipChunks, gzipChunks } from "./gzip-chunks.ts";

/** The size limit for the decompressed state, which guards against decompression bombs. */
const STATE_BYTES_MAX = 2 * 1024 * 1024 * 1024;
/** The bytes that are hashed between two pauses. */
const SLICE_BYTES = 256 * 1024;
/** Enough of a state to tell whose it is. */
const HEAD_BYTES = 16;

/** A file of which only the start has been read. */
export interface OpenSnapshotFile {
  /** The size of `state.bin`. */
  readonly size: number;
  readonly isConsul: boolean;
  /** The bytes of `state.bin`. They are verified only once the stream has ended without an error. */
  readonly state: AsyncIterable<Uint8Array>;
  /** Reads `state` into memory instead. */
  whole(): Promise<{ meta: SnapshotMeta; state: Uint8Array }>;
}

/** Starts to read a file. @throws OperationalError, now or later, if it is incomplete or corrupt. */
export async function openSnapshotFile(file: Chunks, pause?: Pause, gzip?: GzipStreams): Promise<OpenSnapshotFile> {
  const reader = new SnapshotTarReader();
  const rest = stateChunks(gzip?.decompress(file) ?? gunzipChunks(file), reader, pause);
  let head: Uint8Array = new Uint8Array(0);
  while (head.length < HEAD_BYTES) {
    const next = await rest.next();
    if (next.done === true) break;
    head = concat([head, next.value]);
  }
  const state = (async function* all() {
    yield head;
    yield* rest;
  })();
  const size = reader.stateSize;
  const whole: OpenSnapshotFile["whole"] = async () => {
    const bytes = new Uint8Array(size);
    let at = 0;
    for await (const chunk of state) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    return { meta: reader.finish(), state: bytes };
  };
  return { size, isConsul: isConsulState(head), state, whole };
}

/** Verifies a file and extracts `state.bin`. @throws OperationalError if it is incomplete or corrupt. */
export async function unpackSnapshotFile(
  file: Chunks,
  pause?: Pause,
): Promise<{ meta: SnapshotMeta; state: Uint8Array }> {
  return (await openSnapshotFile(file, pause)).whole();
}

async function* stateChunks(tar: Chunks, reader: SnapshotTarReader, pause?: Pause): AsyncGenerator<Uint8Array> {
  let sincePause = 0;
  try {
    for await (const slice of slicesOf(tar, SLICE_BYTES)) {
      // The reader returns views into the slice. They need no copy, because the slice is not reused.
      const pieces = reader.push(slice);
      if (reader.stateSize > STATE_BYTES_MAX)
        throw new OperationalError("payload-too-large", `the state is larger than ${STATE_BYTES_MAX} bytes`);
      yield* pieces;
      if ((sincePause += slice.length) < SLICE_BYTES) continue;
      sincePause = 0;
      await pause?.();
    }
    reader.finish();
  } catch (error) {
    if (error instanceof OperationalError && error.code === "payload-too-large") throw error;
    const why =
      error instanceof OperationalError ? error.message : "it is not a gzip file, or it is truncated or corrupt";
    throw new OperationalError("refused", `failed to read snapshot file: ${why}`, { cause: error });
  }
}

/** Builds the file for a state. */
export async function packSnapshotFile(
  state: Uint8Array,
  index: number,
  wallMs: number,
  pause?: Pause,
): Promise<Uint8Array> {
  // Some runtimes also compress on the main thread.
  async function* slices(): AsyncGenerator<Uint8Array> {
    for await (const slice of slicesOf(state, SLICE_BYTES)) {
      yield slice;
      await pause?.();
    }
  }
  const hash = bulkSha256();
  for await (const slice of slices()) hash.update(slice);
  const meta = { Version: 1, ID: `1-${index}-${Math.floor(wallMs)}`, Index: index, Term: 1, Size: state.length };
  const { head, tail } = snapshotTarEnds(meta, hash.digest(), Math.floor(wallMs / 1000));
  async function* tar(): AsyncGenerator<Uint8Array> {
    yield concat(head);
    yield* slices();
    yield concat(tail);
  }
  return gathered(gzipChunks(tar()));
}
