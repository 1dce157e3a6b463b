// Keeps the store that the last restore replaced, for `undo restore`. It is an ordinary snapshot with token secrets, so
// it is not part of the journal: no query reads it, and no other server can fetch it.
import { pacer, pushInTurns } from "../../../host/async-turns.ts";
import type { Blobs } from "../../../platform.ts";
import type { SnapshotPoint } from "../../../raft/types.ts";
import { SnapshotDecoder, writeSnapshot } from "../../../server/snapshots/snapshot-store.ts";
import type { StateSnapshot } from "../../../state/snapshot.ts";
import type { Chunks } from "../../../util/chunks.ts";
import type { JournalHost } from "./host.ts";
import { inRange, type JournalPoint } from "./rows.ts";
import type { Forgetting } from "./segment.ts";

const PREFIX = "replaced/";
const NAME = /^replaced\/\d+-\d+$/;
const KEPT_MS = 7 * 86_400_000;

async function listReplaced(blobs: Blobs): Promise<(JournalPoint & { name: string })[]> {
  const names = (await blobs.list(PREFIX)).filter((name) => NAME.test(name));
  return names.map((name) => {
    const [index, atMs] = name.slice(PREFIX.length).split("-");
    return { name, index: Number(index), atMs: Number(atMs) };
  });
}

/** Saves the store from before `restore`, in place of any older one. */
export async function saveReplaced(
  { platform: { blobs }, timers }: JournalHost,
  restore: JournalPoint,
  point: SnapshotPoint,
  view: StateSnapshot,
): Promise<void> {
  for (const { name } of await listReplaced(blobs)) await blobs.delete(name);
  const file = await blobs.create(`${PREFIX}${restore.index}-${Math.floor(restore.atMs)}`);
  await writeSnapshot(file, timers, point, view);
}

/** The snapshot that the restore at this index replaced, or null. It stays on disk, and can be read many times. */
export async function readReplaced(blobs: Blobs, index: number): Promise<Chunks | null> {
  const found = (await listReplaced(blobs)).find((each) => each.index === index);
  if (found === undefined) return null;
  const file = {
    length: 0,
    async *[Symbol.asyncIterator]() {
      yield* (await blobs.open(found.name)) ?? [];
    },
  };
  for await (const chunk of file) file.length += chunk.length;
  return file.length === 0 ? null : file;
}

/** Deletes the snapshot after a week, or after `journal.keep` if that is shorter. */
export async function expireReplaced({ platform, journal }: JournalHost, nowMs: number): Promise<void> {
  for (const { name, atMs } of await listReplaced(platform.blobs))
    if (journal.keepMs === 0 || nowMs - atMs >= Math.min(KEPT_MS, journal.keepMs)) await platform.blobs.delete(name);
}

/** Deletes the snapshot if it has a key that was forgotten after the restore. */
export async function forgetReplaced({ platform, timers }: JournalHost, forgets: readonly Forgetting[]): Promise<void> {
  const { blobs } = platform;
  for (const { name, index } of await listReplaced(blobs)) {
    const later = forgets.filter((range) => range.index > index);
    if (later.length === 0) continue;
    let isAffected = false;
    const decoder = new SnapshotDecoder((row) => {
      isAffected ||= row.table === "kv" && later.some((range) => inRange(range, row.record.Key));
    });
    const chunks = await blobs.open(name);
    if (chunks !== null) await pushInTurns(decoder, chunks, pacer(timers));
    if (isAffected) await blobs.delete(name);
  }
}
