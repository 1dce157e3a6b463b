// Packs and unpacks a whole snapshot file in memory: the archive of util/snapshot-archive.ts, compressed by gzip.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Pause } from "../../consul/records.ts";
import { OperationalError } from "../../types/error.ts";
import { concat } from "../../util/bytes.ts";
import { snapshotArchiveEnds, SnapshotArchiveReader, type SnapshotMeta } from "../../util/snapshot-archive.ts";

/** The size limit for the decompressed state, which guards against decompression bombs. */
const STATE_BYTES_MAX = 2 * 1024 * 1024 * 1024;
/** The bytes that are hashed between two pauses. */
const SLICE_BYTES = 1024 * 1024;

// The casts are needed because the types of compression streams and byte streams disagree about shared memory.
type Bytes = Uint8Array<ArrayBuffer>;
type ByteTransform = ReadableWritablePair<Bytes, Uint8Array>;

/** A stream that compresses. */
export const gzip = (): ByteTransform => new CompressionStream("gzip") as unknown as ByteTransform;
const gunzip = (): ByteTransform => new DecompressionStream("gzip") as unknown as ByteTransform;

function* slicesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) yield bytes.subarray(at, at + SLICE_BYTES);
}

/** Verifies a file and extracts `state.bin`. @throws OperationalError if it is incomplete or corrupt. */
export async function unpackArchive(
  file: Uint8Array,
  pause?: Pause,
): Promise<{ meta: SnapshotMeta; state: Uint8Array }> {
  const reader = new SnapshotArchiveReader();
  const pieces: Uint8Array[] = [];
  let pausedAt = 0;
  try {
    for await (const chunk of new Blob([file as Bytes]).stream().pipeThrough(gunzip())) {
      for (const slice of slicesOf(chunk)) {
        // The reader returns views into the chunk. They need no copy, because the chunk is not reused.
        pieces.push(...reader.push(slice));
        if (reader.stateBytes - pausedAt < SLICE_BYTES) continue;
        pausedAt = reader.stateBytes;
        await pause?.();
      }
      if (reader.stateBytes > STATE_BYTES_MAX)
        throw new OperationalError("payload-too-large", `the state is larger than ${STATE_BYTES_MAX} bytes`);
    }
    return { meta: reader.finish(), state: concat(pieces) };
  } catch (error) {
    if (error instanceof OperationalError && error.code === "payload-too-large") throw error;
    const why =
      error instanceof OperationalError ? error.message : "it is not a gzip file, or it is truncated or corrupt";
    throw new OperationalError("refused", `failed to read snapshot file: ${why}`, { cause: error });
  }
}

/** Builds the file for a state. */
export async function packArchive(
  state: Uint8Array,
  index: number,
  wallMs: number,
  pause?: Pause,
): Promise<Uint8Array> {
  const hash = sha256.create();
  for (const slice of slicesOf(state)) {
    hash.update(slice);
    await pause?.();
  }
  const meta = { Version: 1, ID: `1-${index}-${Math.floor(wallMs)}`, Index: index, Term: 1, Size: state.length };
  const { head, tail } = snapshotArchiveEnds(meta, hash.digest(), Math.floor(wallMs / 1000));
  const pieces = [concat(head), ...slicesOf(state), concat(tail)];
  // Some runtimes compress on the main thread.
  const archive = new ReadableStream<Uint8Array>({
    async pull(controller) {
      controller.enqueue(pieces.shift()!);
      if (pieces.length === 0) controller.close();
      else await pause?.();
    },
  });
  return new Uint8Array(await new Response(archive.pipeThrough(gzip())).arrayBuffer());
}
