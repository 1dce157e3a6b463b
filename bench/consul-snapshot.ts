// Measures how long it takes to write and read a Consul snapshot. A migration holds writes during both.
//
//   node bench/consul-snapshot.ts [keys]
import { readConsulSnapshotFile, writeConsulSnapshotFile } from "../src/features/migration/consul-snapshot.ts";
import { RowSet } from "../src/features/migration/consul/row-set.ts";
import { utf8 } from "../src/util/bytes.ts";

const keys = Number(process.argv[2] ?? 50_000);
const rows = new RowSet();
for (let at = 1; at <= keys; at++) {
  const Value = utf8(String(at).padEnd(100, "."));
  rows.add("kv", { LockIndex: 0, Key: `app/settings/${at}`, Flags: 0, Value, CreateIndex: at, ModifyIndex: at });
}
const records = [...rows.records(keys)];

async function timed<T>(what: string, work: () => Promise<T>): Promise<T> {
  const startMs = performance.now();
  const startCpu = process.cpuUsage();
  const result = await work();
  const { user, system } = process.cpuUsage(startCpu);
  console.log(
    `${what} ${keys} keys: ${Math.round(performance.now() - startMs)} ms, ${Math.round((user + system) / 1000)} ms of CPU`,
  );
  return result;
}

for (let round = 0; round < 3; round++) {
  const { file } = await timed("write", () =>
    writeConsulSnapshotFile({ index: keys, records: () => records }, { wallMs: 0 }),
  );
  await timed("read", () => readConsulSnapshotFile(file));
}
