// Decides whether a restore fits in the leader's memory. The snapshot goes through the log in parts, one in each entry.
// Until the last part, a server holds the old store, the new store and those entries.
//
// Where that is tight, each frame (block) of the snapshot gets an entry of its own. A large value then stays inside its
// entry, and both stores can point to it there. That takes more rounds, so a machine with room does not do it.
import { FrameReader, FrameWriter } from "../../codec/snapshot-frame.ts";
import { pacer, STEP_BYTES } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import type { SnapshotRecord } from "../../state/snapshot.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import type { HostFacts } from "../../types/host-facts.ts";
import type { KVEntry } from "../../types/records.ts";
import { equal } from "../../util/bytes.ts";
import { type Chunks, type Parts, slicesOf } from "../../util/chunks.ts";
import { heapBytes, memoryShare } from "../../util/memory-budget.ts";
import { LARGE_BYTES } from "../../util/pieces.ts";
import { batchesOf } from "../acl/rewrite-restored-access.ts";

const MIB = 1024 * 1024;
/** A snapshot needs no closer look if this many times its size are free. Tiny keys take the most. */
const ROOMY_FACTOR = 10;
/** What a server takes at its start, beside its data. */
const START_BYTES = 48 * MIB;
/** What the history keeps of one write at most, and what a row takes there beside its key and value. */
const HISTORY_BYTES_MAX = 72 * MIB;
const HISTORY_ROW_BYTES = 40;
/** A larger frame is cut, so that heartbeats pass. */
const PART_BYTES_MAX = MIB;

/** What a platform says about the memory of its process. */
export type MemoryFacts = Pick<HostFacts, "resident" | "liveBytes"> | undefined;

/** The store that is being replaced, if its values are in memory. */
export type PresentKeys = Partial<Pick<StateStore, "kvGet" | "snapshot">>;

function freeBytes(host: MemoryFacts): number {
  const resident = host?.resident?.();
  return resident === undefined ? Infinity : resident.limit - resident.used;
}

/**
 * True if a snapshot of this size may not fit. A tiny one costs no more than a write, and restoring it may be the way
 * to empty a full server.
 */
export const isTight = (host: MemoryFacts, bytes: number): boolean =>
  bytes > MIB && ROOMY_FACTOR * bytes > freeBytes(host);

/** What a restore needs. */
export interface RestoreCost {
  /** On top of what the process holds. */
  readonly bytes: number;
  /** The part of that which only a restart needs, because a running server holds unchanged large values once. */
  readonly sharedBytes?: number;
  /** All that a restart before the next snapshot needs. It loads the old store and all entries at once. */
  readonly restartBytes?: number;
}

/** @throws OperationalError `refused` if the process cannot bear the cost, even without its garbage. */
export function checkRoom(host: MemoryFacts, { bytes, sharedBytes = 0, restartBytes = 0 }: RestoreCost): void {
  if (bytes <= Math.max(MIB, freeBytes(host))) return;
  const { used, limit } = host!.resident!();
  const unshared = (host!.liveBytes?.() ?? used) + bytes;
  const needed = Math.max(unshared - sharedBytes, Math.min(unshared, restartBytes));
  if (needed <= limit) return;
  throw new OperationalError(
    "refused",
    `This restore needs about ${Math.ceil(needed / MIB)} MiB of memory, and the server has ${Math.floor(limit / MIB)} MiB. ` +
      "Nothing was changed. Give every server more memory. To try anyway, which may get the servers killed, pass -force, " +
      "or ?force over HTTP",
  );
}

/** Like `checkRoom`, before a state of Consul is read. It is held whole beside its converted form. */
export const checkRoomToConvert = (host: MemoryFacts, stateBytes: number): void =>
  checkRoom(host, { bytes: 2 * stateBytes });

/** Counts the entries of `partsByFrame`, the new store and the history. @throws OperationalError if it is damaged. */
export async function restoreCost(timers: Timers, snapshot: Chunks, present: PresentKeys): Promise<RestoreCost> {
  const old = await presentCost(timers, present);
  let { historyBytes } = old;
  let bytes = 0;
  let frameBytes = 0;
  let sharedBytes = 0;
  for await (const [frame, batch] of batchesOf(timers, snapshot, new FrameReader(true))) {
    bytes += frame.length + heapBytes(batch);
    frameBytes += frame.length;
    for (const record of batch) historyBytes += historyGrowth(record, present);
    // A large value ends its frame.
    const key = largeKey(batch.at(-1));
    if (key?.Value.buffer !== frame.buffer || frame.length >= PART_BYTES_MAX) continue;
    bytes -= key.Value.length;
    if (twinOf(key, present) !== null) sharedBytes += key.Value.length;
  }
  const garbageBytes = memoryShare(timers, "garbage");
  // New buffers leave garbage and gaps behind. The history comes last, and fills them.
  bytes += Math.max(Math.min(garbageBytes, (frameBytes - sharedBytes) / 2), Math.min(HISTORY_BYTES_MAX, historyBytes));
  return {
    bytes,
    sharedBytes: Math.max(0, sharedBytes - garbageBytes),
    restartBytes: START_BYTES + old.storeBytes + bytes,
  };
}

/** What the present store takes, and what the history would take if all its keys were deleted. */
async function presentCost(
  timers: Timers,
  present: PresentKeys,
): Promise<{ storeBytes: number; historyBytes: number }> {
  const pace = pacer(timers);
  const cost = { storeBytes: 0, historyBytes: 0 };
  let pacedBytes = 0;
  for (const each of present.snapshot?.().records() ?? []) {
    cost.storeBytes += heapBytes(each);
    if (each.table === "kv") cost.historyBytes += historyRowBytes(each.record);
    if (cost.storeBytes - pacedBytes < STEP_BYTES) continue;
    pacedBytes = cost.storeBytes;
    await pace(STEP_BYTES);
  }
  return cost;
}

/** The history copies only small values. */
const historyRowBytes = ({ Key, Value }: KVEntry): number =>
  HISTORY_ROW_BYTES + Key.length + (Value.length < LARGE_BYTES ? Value.length : 0);

/** What a restored record adds to the history of `presentCost`. An unchanged key needs no row after all. */
function historyGrowth(record: SnapshotRecord, present: PresentKeys): number {
  const key = keyIn(record);
  // Encoded, a record of the catalog takes about a quarter.
  if (key === null) return heapBytes(record) / 4;
  return twinOf(key, present)?.ModifyIndex === key.ModifyIndex ? -historyRowBytes(key) : historyRowBytes(key);
}

/** The record need not be valid. */
function keyIn(record: SnapshotRecord | undefined): KVEntry | null {
  const key = record?.table === "kv" ? record.record : null;
  return typeof key?.Key === "string" && key.Value instanceof Uint8Array ? key : null;
}

function largeKey(record: SnapshotRecord | undefined): KVEntry | null {
  const key = keyIn(record);
  return key !== null && key.Value.length >= STEP_BYTES ? key : null;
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
