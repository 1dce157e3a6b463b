// Reads the files that `snapshot save` writes. Each is a gzipped archive (util/snapshot-archive.ts) of the store's
// records, framed as in server/snapshots/snapshot-store.ts.
import { FrameReader } from "../codec/frame.ts";
import { decode, encode } from "../codec/value.ts";
import type { SnapshotRecord } from "../state/snapshot.ts";
import { equal } from "../util/bytes.ts";
import type { SnapshotMeta } from "../util/snapshot-archive.ts";
import { SnapshotArchiveReader } from "../util/snapshot-archive.ts";
import { CliError } from "./command.ts";

/** The first bytes of our `state.bin`. They distinguish it from Consul's. */
const STATE_MAGIC = new TextEncoder().encode("PCSNAP");

/** Passes bytes through unchanged. The stream fails at the end unless they form a complete snapshot. */
export function verifying(verified: (meta: SnapshotMeta) => void): TransformStream<Uint8Array, Uint8Array> {
  // The types of compression streams and byte streams disagree about shared memory.
  const gunzip = new DecompressionStream("gzip") as unknown as TransformStream<Uint8Array, Uint8Array>;
  const input = gunzip.writable.getWriter();
  const meta = readArchive(gunzip.readable, () => {});
  // `flush` awaits this. An earlier failure must not become an unhandled rejection.
  meta.catch(() => {});
  return new TransformStream({
    async transform(chunk, controller) {
      await input.write(chunk).catch(() => {});
      controller.enqueue(chunk);
    },
    async flush() {
      await input.close().catch(() => {});
      verified(await meta);
    },
  });
}

/** A summary of a snapshot file. */
export interface SnapshotContent {
  meta: SnapshotMeta;
  stateBytes: number;
  /** False if another program wrote the records, which are then skipped. */
  readable: boolean;
}

/**
 * Reads a whole snapshot file and calls `record` with each record and its size in bytes.
 * @throws CliError if the file is damaged or not a snapshot.
 */
export async function readSnapshot(
  file: Uint8Array,
  record: (record: SnapshotRecord, bytes: number) => void,
): Promise<SnapshotContent> {
  const frames = new FrameReader();
  let first = true;
  let start = new Uint8Array(0);
  let readable = true;
  let stateBytes = 0;
  const take = (piece: Uint8Array): void => {
    stateBytes += piece.length;
    if (start.length < STATE_MAGIC.length) {
      const joined = new Uint8Array(start.length + piece.length);
      joined.set(start);
      joined.set(piece, start.length);
      start = joined;
      if (start.length < STATE_MAGIC.length) return;
      readable = equal(start.subarray(0, STATE_MAGIC.length), STATE_MAGIC);
      piece = start;
    }
    if (!readable) return;
    for (const payload of frames.push(piece)) {
      for (const item of decode(payload) as unknown[]) {
        // The first item is the snapshot's log position, not a record.
        if (!first) record(item as SnapshotRecord, encode(item).length);
        first = false;
      }
    }
  };
  const input = new Blob([file as BlobPart])
    .stream()
    .pipeThrough(
      new DecompressionStream("gzip") as unknown as ReadableWritablePair<Uint8Array, Uint8Array<ArrayBuffer>>,
    );
  const meta = await readArchive(input, take);
  if (readable) frames.finish();
  return { meta, stateBytes, readable };
}

/** @throws OperationalError if the archive is incomplete, or CliError if it is not gzip. */
async function readArchive(
  input: ReadableStream<Uint8Array>,
  state: (piece: Uint8Array) => void,
): Promise<SnapshotMeta> {
  const archive = new SnapshotArchiveReader();
  const reader = input.getReader();
  for (;;) {
    const { done, value } = await reader.read().catch((error: unknown) => {
      throw new CliError("not a snapshot: it is not compressed by gzip, or it is truncated or damaged", {
        cause: error,
      });
    });
    if (done) return archive.finish();
    for (const piece of archive.push(value)) state(piece);
  }
}
