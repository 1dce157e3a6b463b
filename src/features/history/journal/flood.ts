// Saves a segment cheaply during a "flood": a burst of large values that fills a segment within seconds. Compressing
// them would cost more than all the rest of their writes, and a full journal soon drops them anyway.
//
// So the file is written uncompressed, and its "outline" stays in memory: its rows without the large values. To drop
// those values later, the journal writes the outline and need not read the file. See "Large values" in DESIGN.md.
import { lendChunk } from "../../../host/lend-chunk.ts";
import type { Blobs } from "../../../platform.ts";
import { isTight } from "../../../server/snapshots/restore-memory.ts";
import { concat, lengthOf } from "../../../util/bytes.ts";
import { listOf } from "../../../util/pieces.ts";
import { BlockWriter, isValuePiece, readHeads } from "./block.ts";
import { type JournalHost, pause } from "./host.ts";
import { addLightened, isLarge } from "./large-values.ts";
import { borrowed, type Outline, type Segment, segmentBytes, type SegmentContent, tailBytes } from "./segment.ts";

/** Large values are a flood if they take this share of a segment, and would fill a whole one within this time. */
const FLOOD_SHARE = 3 / 4;
const FLOOD_MS = 16_000;
/** An outline takes at most this share of its file, which bounds the memory of all. */
const OUTLINE_SHARE = 1 / 16;
const CHUNK_BYTES = 1024 * 1024;
/** From this length, a write of its own costs less than a copy. */
const UNCOPIED_BYTES = 256 * 1024;

function sizesOf({ blocks }: SegmentContent): { all: number; large: number } {
  const large = lengthOf(blocks.flatMap(([, bodies]) => listOf(bodies).filter(isValuePiece)));
  return { all: lengthOf(blocks.flat(2)), large };
}

/** True if the unsaved segment is part of a flood. So is one huge write, such as a restore, however long the calm. */
export function isFlood(host: JournalHost, { from, to }: Segment, content: SegmentContent): boolean {
  const { all, large } = sizesOf(content);
  const segments = Math.min(2, (to.atMs - from.atMs) / FLOOD_MS);
  return large >= Math.max(all * FLOOD_SHARE, tailBytes(host) / 4, segments * segmentBytes(host));
}

/** True if one huge write, such as a restore, leaves no memory for compression, which makes four copies of its rows. */
export function lacksRoomToCompress(host: JournalHost, content: SegmentContent): boolean {
  const { all } = sizesOf(content);
  return all > segmentBytes(host) + CHUNK_BYTES && isTight(host.platform.host, all);
}

/** The outline of unsaved content, unless it would be too large. */
export async function outlineOf(host: JournalHost, content: SegmentContent): Promise<Outline | undefined> {
  const { all, large } = sizesOf(content);
  if (all - large > all * OUTLINE_SHARE) return undefined;
  const blocks = content.blocks.toReversed();
  const writer = new BlockWriter();
  for (const [heads, bodies] of blocks) {
    const rows = await readHeads(heads, () => pause(host));
    await borrowed(lengthOf(listOf(bodies)), (room) => {
      // Nothing reads the large values, so their places stay unfilled.
      let offset = 0;
      for (const [at, piece] of listOf(bodies).entries()) {
        if (!isValuePiece(piece, at)) room.set(piece, offset);
        offset += piece.length;
      }
      addLightened(writer, rows, room, isLarge);
    });
  }
  const [heads, bodies] = writer.take();
  return {
    content: { ...content, blocks: [[concat(blocks.map((block) => block[0])), []]] },
    // A view into the shared pool would keep its neighbours alive.
    light: [heads.slice(), concat(listOf(bodies))],
  };
}

/** Writes a blob without joining its pieces in new memory. */
export async function writePieces(blobs: Blobs, name: string, pieces: readonly Uint8Array[]): Promise<void> {
  const file = await blobs.create(name);
  try {
    await borrowed(CHUNK_BYTES, async (chunk) => {
      let used = 0;
      for (const piece of pieces) {
        const isCopied = piece.length < UNCOPIED_BYTES;
        if (!isCopied || used + piece.length > chunk.length) {
          await lendChunk(file, chunk.subarray(0, used));
          used = 0;
        }
        if (isCopied) {
          chunk.set(piece, used);
          used += piece.length;
        } else await file.write(piece);
      }
      await lendChunk(file, chunk.subarray(0, used));
    });
    await file.commit();
  } catch (error) {
    await file.abort();
    throw error;
  }
}
