// Damages a recorded Consul snapshot. Each result must be refused with a clear error, or must convert to a state that
// every server can load and that can be written for Consul again.
import { decode, encode } from "../../../src/codec/value.ts";
import { type ConsulState, readConsulState } from "../../../src/features/migration/consul/snapshot-to-rows.ts";
import { visitRecords } from "../../../src/features/migration/consul/state-bin-layout.ts";
import { writeConsulState } from "../../../src/features/migration/consul/rows-to-snapshot.ts";
import { unpackSnapshotFile } from "../../../src/server/snapshots/pack-snapshot-file.ts";
import { checkSnapshotRecord } from "../../../src/state/record-form.ts";
import type { SnapshotRecord } from "../../../src/state/snapshot.ts";
import { StateStore } from "../../../src/state/store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { recordedFile, stateOf } from "../../features/migration/consul/recorded.ts";
import type { Finding } from "./trial.ts";

const ODD = [
  null,
  true,
  0,
  -1,
  0.5,
  Number.NaN,
  2 ** 53 - 1,
  2n ** 64n - 1n,
  "",
  "\0",
  "__proto__",
  "${",
  [],
  [null],
  {},
  { a: 1 },
];

/** Returns a copy with one value replaced, at a random depth. */
function withOddValue(value: unknown, random: Random): unknown {
  const names = typeof value === "object" && value !== null && !(value instanceof Uint8Array) ? Object.keys(value) : [];
  if (names.length === 0 || random.below(10) === 0) return ODD[random.below(ODD.length)];
  const name = names[random.below(names.length)]!;
  const odd = withOddValue((value as Record<string, unknown>)[name], random);
  return Object.assign(Array.isArray(value) ? [] : {}, value, { [name]: odd });
}

function damaged(all: readonly [number, unknown][], random: Random): Uint8Array {
  const records = all.filter(() => random.below(4) === 0);
  const [type, value] = records.splice(random.below(records.length), 1)[0] ?? all[0]!;
  const way = random.below(6);
  records.push([way === 0 ? random.below(45) : type, way > 2 ? withOddValue(value, random) : value]);
  const state = stateOf(records);
  if (way === 1) return state.subarray(0, random.below(state.length));
  if (way === 2) for (let left = 3; left > 0; left--) state[random.below(state.length)] = random.below(256);
  return state;
}

async function use(state: ConsulState): Promise<void> {
  const records = decode(encode([...state.rows.records(state.index)])) as SnapshotRecord[];
  for (const record of records) checkSnapshotRecord(record);
  const store = StateStore.restore(records);
  await readConsulState((await writeConsulState(store.snapshot(), state)).state);
  for (const { Node: node } of store.nodes().value)
    store.apply(store.lastIndex + 1, { type: "catalog.deregister", node, serviceId: "", checkId: "" });
}

export async function snapshotTrial(seed: number, inputs: number): Promise<{ findings: Finding[]; refused: number }> {
  const all: [number, unknown][] = [];
  await visitRecords((await unpackSnapshotFile(recordedFile)).state, ({ type, value }) => all.push([type, value]));
  const random = new Random(seed);
  const findings: Finding[] = [];
  let refused = 0;
  for (let at = 0; at < inputs; at++) {
    await readConsulState(damaged(all, random))
      .then(use, (error: unknown) => {
        if (!(error instanceof OperationalError)) throw error;
        refused++;
      })
      .catch((error: Error) => findings.push({ what: String(error.stack), input: `Consul snapshot ${at}` }));
  }
  return { findings, refused };
}
