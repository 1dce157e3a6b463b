// Reads and writes Consul's snapshot files. Import it lazily, because few agents ever need consul/.
import { ownTurn } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import { packSnapshotFile, unpackSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { encodeSnapshot } from "../../server/snapshots/snapshot-store.ts";
import { OperationalError } from "../../types/error.ts";
import type { LeftOut } from "../../types/left-out.ts";
import { isConsulState } from "../../util/snapshot-tar.ts";
import type { Pause } from "../../util/interruptible-work.ts";
import { type ConsulState, readConsulState } from "./consul/snapshot-to-rows.ts";
import { type RowSource, writeConsulState, type WriteReport } from "./consul/rows-to-snapshot.ts";
import { TYPE, visitRecords } from "./consul/state-bin-layout.ts";

/** What a row takes while it is converted, beside its data. */
const ROW_BYTES = 1600;

/** @throws OperationalError if the file is damaged or is not Consul's. */
export async function readConsulSnapshotFile(file: Uint8Array, pause?: Pause): Promise<ConsulState> {
  const { meta, state } = await unpackSnapshotFile(file, pause);
  if (!isConsulState(state)) throw new OperationalError("refused", "the snapshot was not written by Consul");
  const read = await readConsulState(state, pause);
  return { ...read, index: Math.max(read.index, meta.Index) };
}

/** Builds a file for `consul snapshot restore`. See `writeConsulState` for `base`. */
export async function writeConsulSnapshotFile(
  source: RowSource,
  { wallMs, base, pause }: { wallMs: number; base?: ConsulState | undefined; pause?: Pause },
): Promise<WriteReport & { file: Uint8Array }> {
  const { state, ...report } = await writeConsulState(source, base, pause);
  return { file: await packSnapshotFile(state, source.index, wallMs, pause), ...report };
}

/** Estimates the memory for `convertConsulState` and for gathering its result. @throws as that function. */
export async function conversionBytes(timers: Timers, state: Uint8Array): Promise<number> {
  let total = 0;
  await visitRecords(
    state,
    // Most of a registration is its node once more, and the names of empty fields. Neither is kept.
    ({ type, bytes }) =>
      void (total += type === TYPE.Register ? (ROW_BYTES + bytes.length) / 2 : ROW_BYTES + 2 * bytes.length),
    () => ownTurn(timers),
  );
  return total;
}

/** Converts Consul's `state.bin` to ours. @throws OperationalError `invalid-request` if it is malformed. */
export async function convertConsulState(
  timers: Timers,
  state: Uint8Array,
): Promise<{ snapshot: AsyncIterable<Uint8Array>; leftOut: LeftOut[] }> {
  const pause: Pause = () => ownTurn(timers);
  const { index, rows, leftOut } = await readConsulState(state, pause);
  // A restore ignores the log position.
  const point = { index, term: 1, configuration: { servers: [] }, configurationIndex: 0 };
  return { snapshot: encodeSnapshot(timers, point, { records: () => rows.records(index) }), leftOut };
}
