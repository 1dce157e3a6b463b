// Streams a snapshot into staged tables, on a platform that has table storage and little memory. The log gets only one
// small entry, at which the staged tables replace those in use (stored-state.ts).
import type { Timers } from "../../host/timers.ts";
import { RESERVE, rowBytes } from "../../state/storage/held-rows.ts";
import { checkSnapshotRecord } from "../../state/record-form.ts";
import { TABLE_BY_NAME } from "../../state/schema.ts";
import type { SnapshotRecord } from "../../state/snapshot.ts";
import type { StateMark } from "../../state/store-metadata.ts";
import type { StateStorage } from "../../state/storage/stored-tables.ts";
import { OperationalError } from "../../types/error.ts";
import { type Chunks, slicesOf } from "../../util/chunks.ts";
import type { AccessRewrite } from "../acl/rewrite-restored-access.ts";
import { withMargin } from "./index-margin.ts";
import { SnapshotDecoder } from "./snapshot-store.ts";

const MIB = 1024 * 1024;
/** The bytes that are stored between two turns of the event loop. */
const TURN_BYTES = 256 * 1024;
/** An upload that is silent for this long is given up, because it blocks other restores. */
const SILENCE_MS = 60_000;
/**
 * The history records a restore in memory, with every row of the tables that are held there. Above this size it leaves
 * the restore out, and starts again from the new store.
 */
const RECORDED_BYTES_MAX = 16 * MIB;
/** A frame is decoded as a whole. Only rows of the loaded tables can make one this large. */
const FRAME_BYTES_MAX = 24 * MIB;
/** Consul's state is converted in memory, where it takes several times its size. */
const CONSUL_BYTES_MAX = 12 * MIB;

/** A store whose rows have been written. */
export interface StreamedStore {
  /** Opens a store on those rows. */
  readonly mark: StateMark;
  readonly fitsRecorder: boolean;
}

const tooLarge = (why: string): OperationalError =>
  new OperationalError("payload-too-large", `The snapshot was not restored, and nothing has changed: ${why}`);

/** @throws OperationalError `payload-too-large` if this much of Consul's state cannot be converted in memory. */
export function checkConsulSize(bytes: number): void {
  if (bytes <= CONSUL_BYTES_MAX) return;
  throw tooLarge(
    `a Worker converts a snapshot of Consul in memory, up to ${CONSUL_BYTES_MAX / MIB} MiB uncompressed, and this one ` +
      `has ${Math.ceil(bytes / MIB)} MiB. Restore it to "proconsul agent -dev" on a machine, save a snapshot there, ` +
      "and restore that one here.",
  );
}

/**
 * Validates a snapshot and writes its rows to empty tables.
 * @throws OperationalError if it is damaged or incomplete, or its store would not fit in memory.
 */
export async function streamIntoTables(
  timers: Timers,
  snapshot: Chunks,
  storage: StateStorage,
  rewrite?: AccessRewrite,
): Promise<StreamedStore> {
  const heldBytes = storage.memory?.heldBytes ?? Infinity;
  let loadedBytes = 0;
  let frameBytes = 0;
  let turnBytes = 0;
  const decoder = new SnapshotDecoder((record) => {
    checkSnapshotRecord(record);
    frameBytes = 0;
    if ((loadedBytes += loadedSize(record)) <= heldBytes * RESERVE) return;
    throw tooLarge(
      `its catalog, sessions and config entries need more than the ${heldBytes / MIB} MiB of memory that a ` +
        "Worker has for them. Restore it to servers on machines.",
    );
  }, storage);
  decoder.rewrite = (record) => (rewrite === undefined ? withMargin(record) : rewrite.take(withMargin(record)));
  for await (const slice of unlessSilent(timers, slicesOf(snapshot, TURN_BYTES))) {
    if ((frameBytes += slice.length) > FRAME_BYTES_MAX)
      throw tooLarge(
        `it is damaged, or has a block of over ${FRAME_BYTES_MAX / MIB} MiB, which does not fit in a Worker's memory. ` +
          'If "proconsul snapshot inspect" accepts it, restore it to servers on machines.',
      );
    decoder.push(slice);
    if ((turnBytes += slice.length) < TURN_BYTES) continue;
    turnBytes = 0;
    await timers.sleep(0);
  }
  return {
    mark: decoder.finish(await rewrite?.finish()).store.mark(),
    fitsRecorder: loadedBytes <= RECORDED_BYTES_MAX,
  };
}

/** An estimate of the memory that a record takes once its table is in use. */
function loadedSize(record: SnapshotRecord): number {
  const table = TABLE_BY_NAME.get(record.table);
  return table === undefined || table.ownStorage !== undefined ? 0 : rowBytes((record as { record: object }).record);
}

/** @throws OperationalError `timeout` if the next chunk does not come. */
async function* unlessSilent(timers: Timers, chunks: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  const stalled = (): Error =>
    new OperationalError("timeout", "the upload of the snapshot stalled for a minute: try again");
  for (;;) {
    const next = await timers.within(SILENCE_MS, chunks.next(), stalled);
    if (next.done === true) return;
    yield next.value;
  }
}
