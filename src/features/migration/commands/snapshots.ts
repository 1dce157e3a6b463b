// Lets the `snapshot` commands read and write Consul's format.
import type { ConsulSnapshots, Invocation } from "../../../cli/command.ts";
import { failed } from "../../../cli/error-text.ts";
import { fetchSnapshot, openSnapshot, recordsOf, warnLeftOut } from "../../../cli/snapshot-file.ts";
import { unpackSnapshotFile } from "../../../server/snapshots/pack-snapshot-file.ts";
import { isConsulState } from "../../../util/snapshot-tar.ts";
import { readConsulSnapshotFile, writeConsulSnapshotFile } from "../consul-snapshot.ts";
import { readConsulState } from "../consul/snapshot-to-rows.ts";
import { TYPE, typeName, visitRecords } from "../consul/state-bin-layout.ts";

/** Handed to the command line by features/commands.ts. */
export const consulSnapshots: ConsulSnapshots = {
  save,
  async read(state) {
    const { rows, index, leftOut } = await readConsulState(state);
    return { records: rows.records(index), leftOut };
  },
  async measure(state, count) {
    await visitRecords(state, ({ type, value, bytes }) =>
      count(typeName(type), bytes.length, type === TYPE.KVS ? (value as { Key?: unknown } | null)?.Key : null),
    );
  },
};

/** Fetches a snapshot and converts it here, so that the servers do no extra work. */
async function save(call: Invocation): Promise<Uint8Array> {
  const basePath = call.flags.string("base");
  const readBase = async () => readConsulSnapshotFile(await openSnapshot(call, basePath)).catch(failed("-base"));
  const base = basePath === "" ? undefined : await readBase();
  const fetched = await fetchSnapshot(call, await call.client());
  const { state } = await unpackSnapshotFile(fetched);
  if (isConsulState(state)) return fetched;
  const records = [...recordsOf(state)];
  // After a restore, the store's index can be ahead of the log's index in meta.json.
  const { index } = records.find((record) => record.table === "header")!;
  const source = { index, records: () => records };
  const { file, leftOut, oldestConsul } = await writeConsulSnapshotFile(source, { wallMs: call.io.wall(), base });
  warnLeftOut(call, leftOut);
  if (base === undefined)
    call.warn(`This file needs Consul ${oldestConsul} or later. Restoring it can crash an older one: see -base.`);
  return file;
}
