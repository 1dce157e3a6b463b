// Packs and unpacks a whole snapshot file in memory: the archive of util/snapshot-archive.ts, compressed by gzip.
import { OperationalError } from "../../types/error.ts";
import { concat } from "../../util/bytes.ts";
import { packSnapshotArchive, SnapshotArchiveReader, type SnapshotMeta } from "../../util/snapshot-archive.ts";

/** The size limit for the decompressed state, which guards against decompression bombs. */
const STATE_BYTES_MAX = 2 * 1024 * 1024 * 1024;

// The casts are needed because the types of compression streams and byte streams disagree about shared memory.
type Bytes = Uint8Array<ArrayBuffer>;
type ByteTransform = ReadableWritablePair<Bytes, Uint8Array>;

/** A stream that compresses. */
export const gzip = (): ByteTransform => new CompressionStream("gzip") as unknown as ByteTransform;
const gunzip = (): ByteTransform => new DecompressionStream("gzip") as unknown as ByteTransform;

/** Verifies a file and extracts `state.bin`. @throws OperationalError if it is incomplete or corrupt. */
export async function unpackArchive(file: Uint8Array): Promise<{ meta: SnapshotMeta; state: Uint8Array }> {
  const reader = new SnapshotArchiveReader();
  const pieces: Uint8Array[] = [];
  try {
    for await (const chunk of new Blob([file as Bytes]).stream().pipeThrough(gunzip())) {
      // The reader returns views into the chunk. They need no copy, because the chunk is not reused.
      pieces.push(...reader.push(chunk));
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
export async function packArchive(state: Uint8Array, index: number, wallMs: number): Promise<Uint8Array> {
  const meta = { Version: 1, ID: `1-${index}-${Math.floor(wallMs)}`, Index: index, Term: 1 };
  const archive = new Blob(packSnapshotArchive(meta, [state], Math.floor(wallMs / 1000)) as Bytes[]);
  return new Uint8Array(await new Response(archive.stream().pipeThrough(gzip())).arrayBuffer());
}
