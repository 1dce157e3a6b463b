// Turns a snapshot that has been validated into the one that the leader logs. All servers apply that as it is.
import { FrameReader, FrameWriter } from "../../codec/snapshot-frame.ts";
import { decode, encode } from "../../codec/value.ts";
import { pacer, STEP_BYTES } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import type { SnapshotRecord } from "../../state/snapshot.ts";
import { type Chunks, slicesOf } from "../../util/chunks.ts";
import type { AccessRewrite } from "../acl/rewrite-restored-access.ts";
import { withMargin } from "./index-margin.ts";

/** The records in one frame of the rewritten end. */
const FRAME_RECORDS = 256;

/**
 * The bytes of the snapshot, with the tokens and other access that `access` decides. Its index is raised too, so that
 * new servers do not repeat the fencing tokens of the old ones.
 */
export async function* rewritten(timers: Timers, snapshot: Chunks, access?: AccessRewrite): AsyncGenerator<Uint8Array> {
  const reader = new FrameReader(true);
  const writer = new FrameWriter();
  const pace = pacer(timers);
  const take = (record: SnapshotRecord): SnapshotRecord | null =>
    access === undefined ? withMargin(record) : access.take(withMargin(record));
  /** The first item is the log position, and the second is the header. */
  let items = 0;
  for await (const slice of slicesOf(snapshot, STEP_BYTES)) {
    for (const frame of reader.push(slice)) {
      const batch = access === undefined && items > 1 ? [] : (decode(frame, { lasting: true }) as SnapshotRecord[]);
      const kept = batch.map((record) => (items++ === 0 ? record : take(record)));
      if (kept.every((record, at) => record === batch[at])) yield writer.push(frame);
      else if (kept.some((record) => record !== null)) yield writer.push(encode(kept.filter((each) => each !== null)));
    }
    await pace(slice.length);
  }
  reader.finish();
  const last = (await access?.finish()) ?? [];
  for (let at = 0; at < last.length; at += FRAME_RECORDS) yield writer.push(encode(last.slice(at, at + FRAME_RECORDS)));
  yield writer.finish();
}
