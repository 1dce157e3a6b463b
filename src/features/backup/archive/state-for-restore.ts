// Turns a store that was replayed from an archive into the snapshot that a restore sends to the servers.
import { FrameWriter } from "../../../codec/snapshot-frame.ts";
import { encode } from "../../../codec/value.ts";
import type { SnapshotPoint } from "../../../raft/types.ts";
import { INDEX_MARGIN } from "../../../server/snapshots/index-margin.ts";
import type { StateSnapshot } from "../../../state/snapshot.ts";
import { concat } from "../../../util/bytes.ts";
import type { Archive } from "./archive-and-encryption.ts";
import { ArchiveDamaged, asDamage } from "./format.ts";
import { endOf, type ArchiveSurvey } from "./list-contents.ts";

const FRAME_BYTES = 256 * 1024;

/** The index at which a restored datacenter continues: well above every index in the archive. */
export async function indexAfterRestore(
  archive: Archive,
  found: ArchiveSurvey,
  restoredIndex: number,
): Promise<number> {
  let highest = restoredIndex;
  for (const { start } of found.records) highest = Math.max(highest, start.index);
  const continued = new Set(found.runs.map(({ parent }) => parent));
  for (const run of found.runs.filter((each) => !continued.has(each))) {
    const end = await endOf(archive, found, run).catch(asDamage);
    // The shipper starts a new run before the log is this long.
    const bound = run.record.start.index + 2 * INDEX_MARGIN;
    highest = Math.max(highest, end instanceof ArchiveDamaged ? bound : end.position.index);
  }
  return highest + INDEX_MARGIN;
}

/** Encodes a view as the `state.bin` of a snapshot file, with a higher index. A restore ignores the log position. */
export function stateToRestore(
  view: StateSnapshot,
  index: number,
  point: SnapshotPoint = { index, term: 1, configuration: { servers: [] }, configurationIndex: 1 },
): Uint8Array {
  const writer = new FrameWriter();
  const frames: Uint8Array[] = [];
  let batch: unknown[] = [point];
  let bytes = 0;
  for (const record of view.records()) {
    batch.push(record.table === "header" ? { ...record, index } : record);
    bytes += 256 + (record.table === "kv" ? record.record.Value.length : 0);
    if (bytes < FRAME_BYTES && record.table !== "end") continue;
    frames.push(writer.push(encode(batch)));
    batch = [];
    bytes = 0;
  }
  return concat([...frames, writer.finish()]);
}
