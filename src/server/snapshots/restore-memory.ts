// Decides whether a restore fits in the leader's memory. Until its last part, a server holds the old store, the new
// store and the entries. Where that is tight, each frame gets an entry of its own, so that both stores can keep a
// large value inside its entry. That takes more rounds, so a machine with room does not do it.
import { FrameReader, FrameWriter } from "../../codec/snapshot-frame.ts";
import { STEP_BYTES } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import type { SnapshotRecord } from "../../state/snapshot.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import type { HostFacts } from "../../types/host-facts.ts";
import type { KVEntry } from "../../types/records.ts";
import { equal } from "../../util/bytes.ts";
import { type Chunks, type Parts, slicesOf } from "../../util/chunks.ts";
import { heapBytes, memoryShare } from "../../util/memory-budget.ts";
import { batchesOf } from "../acl/rewrite-restored-access.ts";

const MIB = 1024 * 1024;
/** A snapshot needs no closer look if this many times its size are free. */
const ROOMY_FACTOR = 8;
/** A larger frame is cut, so that heartbeats pass. */
const PART_BYTES_MAX = MIB;

/** What a platform says about the memory of its process. */
export type MemoryFacts = Pick<HostFacts, "resident" | "liveBytes"> | undefined;

/** The store that is being replaced, if its values are in memory. */
export type PresentKeys = Partial<Pick<StateStore, "kvGet">>;

function freeBytes(host: MemoryFacts): number {
  const resident = host?.resident?.();
  return resident === undefined ? Infinity : resident.limit - resident.used;
}

/** True if a snapshot of this size may not fit. A tiny one is no more than a write, and may be a full server's cure. */
export const isTight = (host: MemoryFacts, bytes: number): boolean =>
  bytes > MIB && ROOMY_FACTOR * bytes > freeBytes(host);

/** @throws OperationalError `refused` if the process cannot take `bytes` more, even without its garbage. */
export function checkRoom(host: MemoryFacts, bytes: number): void {
  if (bytes <= Math.max(MIB, freeBytes(host))) return;
  const { used, limit } = host!.resident!();
  const needed = (host!.liveBytes?.() ?? used) + bytes;
  if (needed <= limit) return;
  throw new OperationalError(
    "refused",
    `This restore needs about ${Math.ceil(needed / MIB)} MiB of memory, and the server has ${Math.floor(limit / MIB)} MiB. ` +
      "Nothing was changed. Give every server more memory. To try anyway, which may get the servers killed, pass -force, " +
      "or ?force over HTTP",
  );
}

/** Like `checkRoom`, before a state of Consul is read. It is held whole beside its converted form. */
export const checkRoomToConvert = (host: MemoryFacts, stateBytes: number): void => checkRoom(host, 2 * stateBytes);

/**
 * What the entries of `partsByFrame` and the new store take together. Unchanged values count too, because a restart
 * loads the old snapshot and all entries at once. @throws OperationalError if the snapshot is damaged.
 */
export async function restoreBytes(timers: Timers, snapshot: Chunks, present: PresentKeys): Promise<number> {
  let bytes = 0;
  let newBytes = 0;
  for await (const [frame, batch] of batchesOf(timers, snapshot, new FrameReader(true))) {
    bytes += frame.length + heapBytes(batch);
    newBytes += frame.length;
    // A large value ends its frame.
    const key = largeKey(batch.at(-1));
    if (key?.Value.buffer !== frame.buffer || frame.length >= PART_BYTES_MAX) continue;
    bytes -= key.Value.length;
    if (twinOf(key, present) !== null) newBytes -= key.Value.length;
  }
  // New buffers leave garbage and gaps behind.
  return bytes + Math.min(memoryShare(timers, "garbage"), newBytes / 2);
}

/** The record need not be valid. */
function largeKey(record: SnapshotRecord | undefined): KVEntry | null {
  const key = record?.table === "kv" ? record.record : null;
  return typeof key?.Key === "string" && key.Value?.length >= STEP_BYTES ? key : null;
}

/** The present store's row, if it has the same value. */
function twinOf({ Key, Value }: KVEntry, present: PresentKeys): KVEntry | null {
  const twin = present.kvGet?.(Key).value;
  return twin && equal(twin.Value, Value) ? twin : null;
}

/** Lets a record that is only validated use the memory of the present store's equal value. */
export function borrowValue(record: SnapshotRecord, present: PresentKeys): void {
  const key = largeKey(record);
  if (key !== null) key.Value = (twinOf(key, present) ?? key).Value;
}

/** Frees the present store's copy of a value that lies in `part`. No reader can tell, because the bytes are equal. */
export function lendValue(record: SnapshotRecord, part: ArrayBufferLike, present: PresentKeys): void {
  const key = largeKey(record);
  if (key?.Value.buffer !== part) return;
  const twin = twinOf(key, present);
  if (twin !== null) twin.Value = key.Value;
}

/** Cuts a validated snapshot where its frames end. */
export async function* partsByFrame(snapshot: Chunks): Parts {
  const reader = new FrameReader(true);
  const writer = new FrameWriter();
  for await (const slice of slicesOf(snapshot, STEP_BYTES))
    for (const frame of reader.push(slice))
      for await (const data of slicesOf(writer.push(frame), PART_BYTES_MAX)) yield { data, isLast: false };
  reader.finish();
  yield { data: writer.finish(), isLast: true };
}
