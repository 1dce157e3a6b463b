import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { createTables } from "../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../runtimes/cloudflare/storage/tables.ts";
import { decode, encode } from "../../src/codec/value.ts";
import { NO_MIGRATION } from "../../src/features/migration/live/leader-task.ts";
import { type Change, topicsOf } from "../../src/state/change.ts";
import type { Command } from "../../src/state/command.ts";
import { linkKey } from "../../src/state/commands/federation.ts";
import { checkSnapshotRecord } from "../../src/state/record-form.ts";
import { RowTable } from "../../src/state/storage/row-table.ts";
import { type ListedTable, STATE_TABLES, TABLES } from "../../src/state/schema.ts";
import type { SnapshotRecord } from "../../src/state/snapshot.ts";
import { StateRestorer, StateStore } from "../../src/state/store.ts";
import type { StateStorage } from "../../src/state/storage/stored-tables.ts";
import { Tables } from "../../src/state/tables.ts";
import { wholeOf } from "../../src/state/topic.ts";
import { topicExists } from "../../src/state/topic-exists.ts";
import { FORMAT_VERSIONS } from "../../src/version.ts";
import { FakeStorage } from "../runtimes/cloudflare/fake-storage.ts";
import { loadRelease } from "../system/upgrades/released.ts";
import { ACL_COMMANDS } from "./acl-fixtures.ts";
import { ALERT_COMMANDS } from "./alert-fixtures.ts";
import { CA_SET } from "./ca-fixtures.ts";
import { canonical, check, kv, Log, query, register, service, session } from "./fixtures.ts";
import { INVITATION_COMMANDS } from "./invitation-fixtures.ts";
import { BEFORE_FORMAT_4_COMMANDS, FORMAT_4_COMMANDS } from "./format-4-fixtures.ts";
import { URL_COMMANDS } from "./url-fixtures.ts";

const rule = { From: "dc2", Prefix: "a/", ToPrefix: "a/", Mode: "two-way" } as const;
const FORMAT_1: Command[] = [
  register("N", { service: service("Web", { Connect: { Native: true } }), checks: [check("C", { ServiceID: "Web" })] }),
  { type: "session.create", session: session("S", "N", { NodeChecks: ["C"] }) },
  { type: "query.set", query: query("Q", "Name") },
  { type: "config.set", entry: { Kind: "mesh", Name: "M" }, cas: null },
  {
    type: "coordinate.update",
    updates: [{ Node: "N", Segment: "", Coord: { Vec: [1], Error: 0, Adjustment: 0, Height: 0 } }],
  },
  {
    type: "autopilot.set",
    config: {
      CleanupDeadServers: true,
      LastContactThreshold: 1,
      MaxTrailingLogs: 1,
      MinQuorum: 0,
      ServerStabilizationTime: 1,
    },
    cas: null,
  },
  { type: "federation.set", datacenter: "dc1", rules: [rule] },
  {
    type: "kv.replicate",
    link: linkKey(rule),
    on: 0,
    position: { Identity: "i", Phase: "follow", Index: 1, After: "", Via: [] },
    versions: [],
  },
  { type: "kv.lock", key: "a/Key", value: new Uint8Array([1]), flags: 0, session: "S" },
  kv.set("a/gone"),
  { type: "kv.delete", key: "a/gone" },
];
/** Puts a row into every table. Append a command for each new table. */
const COMMANDS: Command[] = [
  ...FORMAT_1,
  { type: "level.set", level: 5 },
  { ...kv.set("once"), atMs: 1, idempotency: { id: "a", request: "r", sequence: 0, startMs: 1 } },
  { type: "idempotency.expire", limit: 9, atMs: 70_000 },
  { type: "level.set", level: FORMAT_VERSIONS.max },
  { type: "config.set", entry: { Kind: "mesh", Name: "own" }, cas: null },
  { type: "acl.note-initial-token", hash: "h" },
  URL_COMMANDS["url.register"],
  ...Object.values(ACL_COMMANDS).filter(({ type }) => !type.endsWith("-delete")),
  CA_SET,
  { type: "migration.set", epoch: 0, record: { ...NO_MIGRATION, Phase: "done" }, minIndex: 0, raisesIndexes: false },
  { type: "virtual-ip.start", cidr: "240.0.0.0/4" },
  { type: "timeline.start", id: "0123456789ab" },
  INVITATION_COMMANDS["invitation.create"],
  INVITATION_COMMANDS["invitation.use"],
  ALERT_COMMANDS["alert.record"],
  ...BEFORE_FORMAT_4_COMMANDS,
  ...Object.values(FORMAT_4_COMMANDS),
  ...[1, 70_000].map((atMs) => ({
    ...kv.set("once"),
    atMs,
    idempotency: { id: `${atMs}`, request: "r", sequence: 0, startMs: atMs + 2, owner: "o" },
  })),
  { type: "idempotency.expire", limit: 9, atMs: 70_000 },
  register("holder"),
  { type: "session.create", session: session("ended", "holder", { LockDelay: 15e9 }) },
  { type: "kv.lock", key: "delayed", value: new Uint8Array(), flags: 0, session: "ended" },
  { type: "session.destroy", id: "ended" },
];

const log = new Log();
const changes = COMMANDS.flatMap((command) => log.apply(command).changes);

function firstChange({ name }: ListedTable): Change {
  const change = changes.find(({ table }) => table === name);
  assert.ok(change, `add a command that writes to ${name} to COMMANDS`);
  return change;
}

function newStorage(): StateStorage & { dump(): unknown[][] } {
  const fake = new FakeStorage();
  createTables(fake.sql);
  const dump = () => [...fake.sql.exec("SELECT * FROM state ORDER BY t, k").raw()];
  return { tables: new SqlTables(fake), encode, decode, dump };
}

const tablesAt = (formatVersion: number, storage: StateStorage | null = null) =>
  Object.assign(new Tables(storage), { formatVersion });
const recordsOf = (store: StateStore) => [...store.snapshot().records()];

test("every state table is registered, with a unique name and position", () => {
  const files = readdirSync(new URL("../../src/state/tables/", import.meta.url));
  const listed = TABLES.map(({ name }) => `${name.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}.ts`);
  assert.deepEqual(files.sort(), [...listed, "index.ts"].sort());
  assert.deepEqual(
    TABLES.map(({ position }) => position),
    TABLES.map((_, at) => at + 1),
  );
  const names = [...STATE_TABLES, "header", "end", "mark", ...Object.keys(new Tables())];
  assert.deepEqual(names, [...new Set(names)]);
});

for (const table of TABLES) {
  test(`the ${table.name} table's key function and validation accept the rows that commands write`, () => {
    const { key, after } = firstChange(table);
    assert.equal(table.key(after!), key);
    checkSnapshotRecord({ table: table.name, record: after } as SnapshotRecord);
    for (const field of Object.keys(after!)) {
      const broken = { table: table.name, record: { ...after, [field]: Symbol() } } as SnapshotRecord;
      assert.throws(() => checkSnapshotRecord(broken), new RegExp(`field record.${field} `));
    }
  });

  test(`a write to the ${table.name} table updates the hash, storage and topics, and can be undone`, () => {
    const change = firstChange(table);
    const storage = newStorage();
    const tables = tablesAt(table.formatVersion, storage);
    const emptyHash = tables.hash.toString();
    const earlier = tables.open(table).snapshot();
    const topics = topicsOf(change);
    assert.deepEqual(topics, [...new Set(topics)]);

    tables.write(change);
    assert.notEqual(tables.hash.toString(), emptyHash);
    assert.deepEqual([...earlier.scan()], []);
    const reopened = tablesAt(table.formatVersion, storage).open(table);
    assert.equal(canonical([...reopened.snapshot().scan()]), canonical([[change.key, change.after]]));
    for (const kind of Object.keys(table.topicExists ?? {}))
      assert.ok(
        topics.some((topic) => topic.startsWith(`${kind}:`) && topicExists(tables, topic)),
        kind,
      );

    tables.unwrite(change);
    assert.equal(tables.hash.toString(), emptyHash);
    assert.deepEqual([...tables.open(table).snapshot().scan()], []);
    assert.deepEqual(storage.dump(), []);
    for (const topic of topics) assert.ok(topics.includes(wholeOf(topic)), `${topic} is touched without its whole`);
    // KV topics have their own tombstones, parts are not stored, and the standard check states are never reaped.
    const reapable = topics.filter((topic) => topic.includes(":") && !/^(kv|part|check-state):/.test(topic));
    assert.deepEqual(
      reapable.filter((topic) => topicExists(tables, topic)),
      [],
    );
  });

  test(`the ${table.name} table refuses rows until the cluster reaches the required format version`, () => {
    const { key, after } = firstChange(table);
    assert.throws(() => tablesAt(table.formatVersion - 1).writeRow(table, key, null, after), /reached its level/);
    if (table.formatVersion === 1) return;
    const header = { table: "header", version: table.formatVersion - 1, index: 2, floor: 0 };
    const records = [header, { table: table.name, record: after }] as SnapshotRecord[];
    assert.throws(() => StateStore.restore(records), /does not exist at level/);
  });
}

test("all state tables survive a restore onto storage and a restart, and STATE_TABLES covers their rows", () => {
  const records = recordsOf(log.store);
  const storage = newStorage();
  const restorer = new StateRestorer(storage);
  for (const record of records) restorer.add(record);
  assert.equal(canonical(recordsOf(new StateStore(storage, restorer.finish().mark()))), canonical(records));
  for (const name of STATE_TABLES) storage.tables.table(name).clear();
  assert.deepEqual(storage.dump(), []);
});

test("at format 1, the store's rows, snapshot and metadata are byte-identical to version 0.8.0", async () => {
  const versions = [{ StateStore, encode, decode }, await loadRelease()];
  const [own, released] = versions.map(({ StateStore, encode, decode }) => {
    const storage = { ...newStorage(), encode, decode };
    const store = new StateStore(storage);
    for (const [at, command] of FORMAT_1.entries()) store.apply(at + 2, command);
    return { snapshot: encode(recordsOf(store)), mark: encode(store.mark()), rows: storage.dump() };
  });
  assert.deepEqual(own, released);
});

test("metadata without summaries, as version 0.1.0 wrote it, gets them", () => {
  const storage = newStorage();
  const memory = new StateStore();
  const first = new StateStore(storage);
  for (const [at, command] of FORMAT_1.entries()) for (const store of [first, memory]) store.apply(at + 2, command);
  assert.ok(first.mark().keys !== undefined && first.mark().held !== undefined);

  const { keys: _keys, held: _held, ...mark } = first.mark();
  const again = new StateStore(storage, mark);
  assert.equal(canonical(recordsOf(again)), canonical(recordsOf(memory)));
  for (const prefix of ["", "folder/"]) assert.deepEqual(again.kvKeys(prefix, "/"), memory.kvKeys(prefix, "/"));
  assert.deepEqual(again.held!.counts, first.held!.counts);
});

test("a state table's secondary index tracks rows with zero, one or several index keys", () => {
  const table = new (class extends RowTable<string[]> {
    readonly byTerm = this.index((row) => row);
  })();
  table.write("2", null, ["a", "b"]);
  table.write("1", null, ["b"]);
  table.write("3", null, []);
  assert.deepEqual(table.byTerm.list("b"), [["b"], ["a", "b"]]);
  table.write("2", ["a", "b"], ["ab"]);
  assert.equal(table.byTerm.has("a"), false);
  const visited: string[][] = [];
  table.byTerm.visit((row) => void visited.push(row));
  assert.deepEqual(visited, [["ab"], ["b"]]);
  table.write("1", ["b"], null);
  assert.deepEqual(table.byTerm.list("b"), []);
});
