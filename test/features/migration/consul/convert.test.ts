import assert from "node:assert/strict";
import { test } from "node:test";
import { readConsulSnapshotFile, writeConsulSnapshotFile } from "../../../../src/features/migration/consul-snapshot.ts";
import { packEntry, unpackEntry } from "../../../../src/features/migration/consul/config-entries.ts";
import { Packer, Unpacker } from "../../../../src/features/migration/consul/msgpack.ts";
import { type ConsulState, readConsulState } from "../../../../src/features/migration/consul/snapshot-to-rows.ts";
import { TYPE, visitRecords } from "../../../../src/features/migration/consul/state-bin-layout.ts";
import { writeConsulState } from "../../../../src/features/migration/consul/rows-to-snapshot.ts";
import { leftOutLines } from "../../../../src/util/print-left-out.ts";
import { recordedFile, stateOf } from "./recorded.ts";

const sourceOf = ({ index, rows }: ConsulState) => ({ index, records: () => rows.records(index) });
const read = (...records: [number, unknown][]) => readConsulState(stateOf(records));
const entry = (Kind: string, fields: object): [number, unknown] => [
  TYPE.ConfigEntry,
  packEntry({ Kind, Name: "web", CreateIndex: 2, ModifyIndex: 3, ...fields }),
];
const plain = (value: unknown) => JSON.parse(JSON.stringify(value));

async function valuesOf(state: Uint8Array, wanted: number) {
  const values: unknown[] = [];
  await visitRecords(state, ({ type, value }) => type === wanted && values.push(value));
  return values;
}

test("the MessagePack codec handles the boundary values of each encoding", () => {
  const cases: [unknown, string][] = [
    [127, "7f"],
    [65_535, "cdffff"],
    [65_536, "ce00010000"],
    [2 ** 32, "cf0000000100000000"],
    [2n ** 64n - 1n, "cfffffffffffffffff"],
    [-2, "d3fffffffffffffffe"],
    [1.5, "cb3ff8000000000000"],
    ["ü", "a2c3bc"],
    ["a".repeat(32), `da0020${"61".repeat(32)}`],
    ["a".repeat(65_536), `db00010000${"61".repeat(65_536)}`],
    [Array.from({ length: 16 }, () => null), `dc0010${"c0".repeat(16)}`],
  ];
  for (const [value, encoded] of cases) {
    const { bytes } = new Packer().value(value);
    assert.equal(bytes.toHex(), encoded);
    assert.deepEqual(new Unpacker(bytes).value(), value);
  }
  assert.throws(() => new Unpacker(new Uint8Array(100_000).fill(0x91)).value(), /nested too deeply/);
  assert.throws(() => new Unpacker(Uint8Array.of(0xdd, 255, 255, 255, 255)).value(), /ends too early/);
});

test("converting a recorded Consul snapshot to our rows and back keeps every row", async () => {
  const first = await readConsulSnapshotFile(recordedFile);
  for (const base of [first, undefined]) {
    const { file, leftOut, oldestConsul } = await writeConsulSnapshotFile(sourceOf(first), { wallMs: 0, base });
    const second = await readConsulSnapshotFile(file);
    assert.deepEqual([...sourceOf(second).records()], [...sourceOf(first).records()]);
    assert.deepEqual([leftOut, oldestConsul], [[], base ? "1.7" : "1.9"]);
    assert.deepEqual(second.leftOut, base?.leftOut ?? []);
    const serial = "connect-ca-builtin-serial";
    assert.equal(second.tableIndexes.get(serial), base?.tableIndexes.get(serial));
  }
});

test("a Consul snapshot's Enterprise autopilot settings are imported", async () => {
  const convert = async (RedundancyZoneTag: string) => {
    const record = { MinQuorum: 3, RedundancyZoneTag, DisableUpgradeMigration: false, UpgradeVersionTag: "" };
    const { rows, leftOut } = await readConsulState(stateOf([[TYPE.Autopilot, record]]));
    const [header] = rows.records(1);
    return [plain(header).version, rows.of("autopilot").get("")?.RedundancyZoneTag, leftOut.map(({ What }) => What)];
  };
  assert.deepEqual(await convert(""), [1, undefined, []]);
  assert.deepEqual(await convert("zone"), [3, "zone", []]);
});

test("Consul records that cannot be imported are reported and preserved for a migration back", async () => {
  const state = await read(
    [TYPE.Peering, "opaque"],
    [77, {}],
    [TYPE.Register, { Node: "far", PeerName: "east" }],
    [TYPE.KVS, { Key: "a", Namespace: "team" }],
    [TYPE.KVS, { Key: Uint8Array.of(0x61, 0xff) }],
    [TYPE.ACLToken, { AccessorID: "old", SecretID: "secret", Rules: 'key "" { policy = "deny" }' }],
    entry("sameness-group", {}),
    entry("service-defaults", { Future: { On: true }, Unset: { On: false }, Namespace: "default" }),
    [TYPE.KVS, { Key: "a", Namespace: "default", Session: "gone" }],
    [TYPE.KVS, { Key: "a\ufffd", ModifyIndex: 20 }],
    [TYPE.Tombstone, { Key: "a", ModifyIndex: 4 }],
    [TYPE.ACLPolicy, { ID: "p", Name: "odd", Rules: "{{" }],
    [TYPE.ACLAuthMethod, { Name: "aws", Type: "aws-iam" }],
  );
  assert.deepEqual(leftOutLines(state.leftOut), [
    "peerings: 1",
    "records of the unknown type 77: 1",
    'catalog records imported from peers: 1 ("far")',
    'records in other namespaces or partitions: 1 ("a")',
    'keys whose names are not UTF-8: 1 ("a\ufffd")',
    'legacy ACL tokens: 1 ("old")',
    'sameness-group entries: 1 ("web")',
    'values of ConfigEntry.Future: 1 ("web")',
    'locks of missing sessions: 1 ("a")',
    'policies with unsupported rules (their tokens are refused): 1 ("odd")',
    'logins with unsupported auth methods: 1 ("aws")',
  ]);
  const { index, rows, foreign } = state;
  assert.deepEqual(
    [index, [...rows.of("kv").keys()], rows.tombstones.size, foreign.length],
    [20, ["a", "a\ufffd"], 0, 7],
  );
  assert.deepEqual((await readConsulState((await writeConsulState(sourceOf(state), state)).state)).foreign, foreign);
});

test("a snapshot exported for an old Consul omits unsupported records without loosening any intention", async () => {
  const state = await read(
    [TYPE.ACLRole, { ID: "r", NodeIdentities: [{ NodeName: "n", Datacenter: "dc1" }] }],
    entry("mesh", {}),
    entry("service-intentions", {
      Sources: [
        { Name: "a", Permissions: [{ Action: "allow" }] },
        { Name: "b", Peer: "east", Action: "allow" },
      ],
    }),
  );
  const written = await writeConsulState(sourceOf(state), await readConsulSnapshotFile(recordedFile));
  assert.deepEqual(
    written.leftOut.flatMap(({ Names }) => Names),
    ["r", "mesh", "a => web", "b => web"],
  );
  for (const type of [TYPE.ConfigEntry, TYPE.SystemMetadata]) assert.deepEqual(await valuesOf(written.state, type), []);
  const [only, ...others] = plain(await valuesOf(written.state, TYPE.Intention));
  assert.deepEqual([only.SourceName, only.Action, others], ["a", "deny", []]);
});

test("fields that recent Consul versions added are converted in both directions", async () => {
  const TemplatedPolicies = [{ TemplateName: "builtin/service", TemplateVariables: { Name: "web" } }];
  const state = await read(
    [TYPE.ACLRole, { ID: "r", TemplatedPolicies }],
    [TYPE.ACLAuthMethod, { Name: "ci", MaxTokenTTL: 60e9 }],
    entry("service-resolver", { RequestTimeout: "3s" }),
  );
  assert.deepEqual(
    state.leftOut.flatMap(({ Names }) => Names),
    ["ci"],
  );
  assert.deepEqual(state.rows.of("aclRoles").get("r")?.TemplatedPolicies?.[0]?.TemplateVariables, { name: "web" });
  assert.equal(state.rows.of("aclAuthMethods").get("ci")?.MaxTokenTTL, 60_000);
  const written = (await writeConsulState(sourceOf(state))).state;
  assert.deepEqual(plain(await valuesOf(written, TYPE.ACLRole))[0].TemplatedPolicies, TemplatedPolicies);
  assert.equal(plain(await valuesOf(written, TYPE.ACLAuthMethod))[0].MaxTokenTTL, 60e9);
  assert.equal(unpackEntry((await valuesOf(written, TYPE.ConfigEntry))[0]).fields["RequestTimeout"], 3e9);
});

test("the MessagePack decoder refuses a value that expands into millions of objects", () => {
  const list = new Uint8Array(5 + 2 ** 22).fill(0xc0);
  list.set([0xdd, 0, 0x40, 0, 0]);
  assert.throws(() => void new Unpacker(list).value(), /too many items/);
});

test("a snapshot for Consul counts expiring keys without naming them, and an imported key is lasting", async () => {
  const key = { LockIndex: 0, Flags: 0, Value: Uint8Array.of(1), CreateIndex: 2, ModifyIndex: 2 };
  const imported = await read([TYPE.KVS, { ...key, Key: "setting", ExpiresAtMs: 5 }]);
  assert.equal(imported.rows.of("kv").get("setting")!.ExpiresAtMs, undefined);
  for (const Key of ["code/1", "code/2"]) imported.rows.add("kv", { ...key, Key, ExpiresAtMs: 5 });
  const { state, leftOut } = await writeConsulState(sourceOf(imported));
  assert.deepEqual(leftOutLines(leftOut), ["expiring keys: 2"]);
  assert.deepEqual([...(await readConsulState(state)).rows.of("kv").keys()], ["setting"]);
});

test("a session that has outlived its node keeps its lock in a snapshot for Consul, as an ordinary one", async () => {
  const source = await read();
  const indexes = { CreateIndex: 2, ModifyIndex: 2 };
  const session = { ID: "s", Name: "", Node: "gone", LockDelay: 0, TTL: "15s", NodeChecks: [], ServiceChecks: null };
  source.rows.add("sessions", { ...session, Behavior: "release", OutlivesNode: true, StrictTTL: true, ...indexes });
  source.rows.add("kv", { Key: "lock", Session: "s", LockIndex: 1, Flags: 0, Value: Uint8Array.of(1), ...indexes });
  const { state, leftOut } = await writeConsulState(sourceOf(source));
  assert.deepEqual(leftOut, []);
  assert.doesNotMatch(JSON.stringify(await valuesOf(state, TYPE.Session)), /OutlivesNode|StrictTTL/);
  assert.equal((await readConsulState(state)).rows.of("kv").get("lock")!.Session, "s");
});
