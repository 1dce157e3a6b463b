// Servers with a backup block, and the commands that read their archive, on a virtual clock.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { BackupConfig } from "../../../src/config/backup.ts";
import { backupFindings } from "../../../src/doctor/backup-check.ts";
import { replay } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { survey } from "../../../src/features/backup/archive/list-contents.ts";
import { continuousBackups } from "../../../src/features/backup/status.ts";
import { createAgent } from "../../../src/index.ts";
import type { BackupStatus } from "../../../src/types/backup.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { startTestAgent, type TestAgentOptions, testConfig, TestPlatform } from "../../support/agent.ts";
import { BACKUP, KEY_A, KEY_B, keysOf, MemoryObjects } from "./support.ts";
import { runCli } from "../../support/commands.ts";

const STATUS = "/v1/operator/backup";
const START_MS = Date.UTC(2030, 0, 1);

async function serve(
  t: TestContext,
  storage: MemoryObjects,
  backup: Partial<BackupConfig> = {},
  more: TestAgentOptions = {},
) {
  let wall = () => more.startMs ?? START_MS;
  const server = await startTestAgent({
    config: { backup: { ...BACKUP, ...backup } },
    platform: { openArchive: async () => storage.place(() => wall()) },
    ...more,
  });
  wall = () => server.platform.wall();
  t.after(() => server.stop());
  await server.advance(200);
  return {
    ...server,
    status: async (): Promise<BackupStatus> => (await server.fetch("GET", STATUS)).json(),
    keys: () => keysOf({ store: server.agent.server.state }),
    /** Returns the index of the write. */
    async put(key: string, value: string, thenMs = 200): Promise<number> {
      assert.equal((await server.fetch("PUT", `/v1/kv/${key}`, value)).text, "true");
      const index = server.agent.server.state.lastIndex;
      await server.advance(thenMs);
      return index;
    },
    async cli(line: string, keys = storage.keys) {
      const io = Object.assign(new FakeIo((line.startsWith("history") ? line : `backup ${line}`).split(" ")), {
        archive: async () => storage.access(keys),
        wall,
      });
      Object.defineProperty(io, "fetch", {
        value: (url: string, init: RequestInit) => server.running.fetch(new Request(url, init), "127.0.0.1"),
      });
      return `${await runCli(io)}: ${io.out}${io.err}`;
    },
  };
}

test("a backup can restore the state at any write, by index or by time", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { snapshotEveryMs: 500 });
  const moments = [];
  for (let n = 0; n < 30; n++) moments.push({ atMs: server.platform.wall(), index: await server.put("a", `${n}`, 35) });
  await server.advance(200);
  for (const [n, { index, atMs }] of moments.entries())
    for (const at of [{ index }, { atMs }]) {
      const replayed = await replay(storage.archive(), { at });
      assert.equal(keysOf(replayed), `a=${n}`);
      assert.ok(await replayed.confirm());
    }
  const seen: number[] = [];
  await replay(storage.archive(), { observe: ({ index, changes }) => changes[0]?.table === "kv" && seen.push(index) });
  assert.deepEqual(
    seen,
    moments.map(({ index }) => index),
  );
  assert.match(await server.cli("list"), /^0: .*up to date[^]* proven\n[^]*snapshot proven\nThe log has no gaps/);
  assert.match(await server.cli("verify -at=1"), /^1: the archive begins later/);
  assert.match(await server.cli("verify -at=999"), /^1: index 999 is not in the archive/);
  assert.match(await server.cli("restore -yes -at=2030-01-01T02:00:00Z"), /^1: .* is in the future/);
  assert.match(await server.cli("list -datacenter=dc2 s3://b"), /^1: there is no backup of datacenter dc2/);
});

test("backup: a rebuilt datacenter does not overwrite, hide or expire the old datacenter's archive", async (t) => {
  const storage = new MemoryObjects();
  const old = await serve(t, storage);
  const index = await old.put("a", "old");
  const { Timeline } = await old.status();
  const before = [...storage.objects].filter(([name]) => name !== "dc1/latest");

  // It has the same node id, and starts long after the old archive would have expired.
  const later = { seed: 2, startMs: START_MS + 100 * 86_400_000 };
  const rebuilt = await serve(t, storage, { snapshotEveryMs: 500, keepMs: 500 }, later);
  await rebuilt.advance(4000);
  assert.ok((await survey(storage.archive())).expired.ranges.length > 0, "its own runs expire");
  assert.equal(keysOf(await replay(storage.archive())), "a=old");

  await rebuilt.put("b", "new");
  assert.match(await rebuilt.cli("restore -yes"), /^1: the archive has several timelines/);
  assert.match(
    await rebuilt.cli(`restore -show -timeline=${Timeline}`),
    /^1: [^]*removes 1 key.\n {2}key "b"[^]*Nothing was/,
  );
  assert.equal(rebuilt.keys(), "b=new");
  assert.match(await rebuilt.cli(`restore -yes -timeline=${Timeline}`), /^0: [^]*brings back 1 key/);
  assert.ok((await rebuilt.put("c", "after", 4000)) > index + 1_000_000);
  assert.equal(keysOf(await replay(storage.archive())), "a=old c=after");
  assert.equal(keysOf(await replay(storage.archive(), { at: { index } })), "a=old");
  for (const [name, bytes] of before) assert.equal(storage.objects.get(name), bytes, name);
  assert.equal((await rebuilt.fetch("PUT", `/v1/kv/a?cas=${index}`, "x")).text, "true");
});

test("backup: an abandoned rebuild does not affect the next restore", async (t) => {
  const storage = new MemoryObjects();
  await (await serve(t, storage)).put("a", "old");
  await serve(t, storage, {}, { seed: 2, startMs: START_MS + 10_000 });
  const rebuilt = await serve(t, storage, {}, { seed: 3, startMs: START_MS + 20_000 });
  assert.match(await rebuilt.cli("restore -yes"), /^0/);
  await rebuilt.put("b", "new");
  assert.equal(keysOf(await replay(storage.archive())), "a=old b=new");
});

test("the journal answers 410 for indexes from before a rebuild from backup", async (t) => {
  const storage = new MemoryObjects();
  const old = await serve(t, storage);
  for (let n = 0; n < 20; n++) await old.put("app/a", `${n}`, 0);
  const index = await old.put("app/a", "old");
  const rebuilt = await serve(t, storage, {}, { seed: 2, startMs: START_MS + 10_000 });
  assert.match(await rebuilt.cli("restore -yes"), /^0/);
  const cas = (await rebuilt.fetch("GET", "/v1/kv/app/?recurse")).header("x-consul-index");
  const undo = await rebuilt.fetch("PUT", `/v1/history/undo/kv/app/?recurse&to=${index}&cas=${cas}`);
  assert.deepEqual([undo.status, rebuilt.keys()], [410, "app/a=old"]);
  assert.equal((await rebuilt.fetch("GET", `/v1/catalog/nodes?at=${index}`)).status, 410);
  const [{ Index }] = (await rebuilt.fetch("GET", "/v1/history?kind=restore")).json().Rows;
  assert.equal((await rebuilt.fetch("GET", `/v1/kv/app/a?at=${Index - 1}`)).status, 404);
  assert.equal((await rebuilt.fetch("GET", `/v1/kv/app/a?raw&at=${Index}`)).text, "old");
});

test("a backup replay fails if both the original and a restored copy have written to the archive", async (t) => {
  const storage = new MemoryObjects();
  const original = await serve(t, storage);
  await original.put("a", "1", 2000);
  const copy = await serve(t, storage, {}, { seed: 2, startMs: START_MS + 1000 });
  assert.match(await copy.cli("restore -yes"), /^0/);
  await copy.put("a", "copy");
  await original.put("a", "2");
  await assert.rejects(replay(storage.archive()), /several timelines/);
});

test("a backup snapshot is uploaded again if its manifest was damaged in transit", async (t) => {
  const storage = new MemoryObjects();
  storage.before = () => {
    for (const name of storage.names(/snapshot$/)) {
      storage.flip(name);
      storage.before = () => {};
    }
  };
  const server = await serve(t, storage);
  await server.put("a", "1");
  assert.equal(keysOf(await replay(storage.archive())), "a=1");
});

test("the backup archive keeps the state from before a restore, even if that state was not yet uploaded", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage);
  const first = await server.put("a", "1");
  const second = await server.put("a", "2", 0);
  assert.match(await server.cli(`restore -yes -at=${first}`), /^0: [^]*reverts 1 key/);
  await server.put("b", "3");
  assert.equal(keysOf(await replay(storage.archive())), "a=1 b=3");
  // The servers refuse a part in this way after an election.
  t.mock.method(server.agent.server, "write", async () => false, { times: 1 });
  assert.match(await server.cli(`restore -yes -at=${second}`), /^0: [^]*Trying again/);
  assert.equal(server.keys(), "a=2");
  await server.advance(200);
  assert.match(await server.cli("verify"), /^0: Restored 3 snapshots/);
  assert.match(await server.cli("history -archive=s3://b kv b"), /ends with a restore/);
});

test("hanging backup storage is reported and leaves a visible gap, but blocks no writes", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { waitingBytesMax: 2000 });
  let release = (): void => {};
  const hanging = new Promise<void>((resolve) => (release = resolve));
  storage.before = () => hanging;
  const indexes = [];
  for (let n = 0; n < 26; n++) indexes.push(await server.put("a", `${n}`, 5000));
  const reply = await server.fetch("GET", STATUS);
  assert.deepEqual([reply.status, reply.json().Reason], [429, "the archive is 130 s behind"]);
  assert.equal(server.agent.metrics.readGauges().find(({ name }) => name === "backup.lag_ms")?.value, 130_000);
  assert.equal(server.platform.logs.filter(({ message }) => message === "the backup is behind").length, 2);
  release();
  await server.advance(200);
  assert.equal((await server.fetch("GET", STATUS)).status, 200);
  assert.equal(keysOf(await replay(storage.archive())), "a=25");
  assert.match(await server.cli("list"), /A gap or a restore lies between/);
  assert.match(await server.cli(`verify -at=${indexes[20]}`), /^1: .* and resumes at/);
});

test("the leader uploads a new snapshot if the backup storage loses all objects", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage);
  await server.put("a", "1");
  storage.objects.clear();
  await server.put("b", "2", 1000);
  assert.equal(keysOf(await replay(storage.archive())), "a=1 b=2");
});

test("a failed backup verification is reported and triggers a new full snapshot", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { snapshotEveryMs: 1000 });
  const intact = await server.put("a", "1");
  await server.put("a", "2");
  storage.flip(storage.names(/log-/).at(-1)!);
  assert.match(await server.cli("restore -yes"), new RegExp(`^1: .*wrong checksum\n.*-at=${intact}`));
  await server.advance(700);
  assert.ok(server.platform.logs.some(({ level, message }) => level === "error" && /failed its proof/.test(message)));
  const { runs } = await survey(storage.archive());
  assert.deepEqual(
    runs.map(({ parent, proof }) => [parent !== null, proof?.damage === ""]),
    [
      [false, true],
      [true, false],
      [false, true],
    ],
  );
  assert.partialDeepStrictEqual(await server.status(), { Healthy: true, Failures: 1 });
  assert.match((await server.status()).LastFailure.Message, /wrong checksum/);
});

test("old backups expire only after a verification, and an interrupted deletion resumes later", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { snapshotEveryMs: 500, keepMs: 2000, verifies: false });
  for (let n = 0; n < 20; n++) await server.put("a", `${n}`);
  const oldest = () => storage.names(/\/000001-/).length;
  assert.match(await server.cli("list"), /stored, not proven/);
  assert.match(await server.cli("verify -unproven"), /^0: Proved 9 new snapshots/);
  const all = oldest();
  await server.advance(900);
  assert.ok(all > 3 && oldest() === all, "a restore may still be reading it");
  storage.before = (verb, name) => assert.ok(verb !== "delete" || !name.endsWith("log-000000"));
  await server.advance(600);
  assert.ok(oldest() > 0 && oldest() < all);
  assert.match(await server.cli("verify"), /^0/);
  storage.before = () => {};
  await server.advance(500);
  assert.equal(oldest(), 0);
  assert.match(await server.cli("verify -at=3s"), /^0/);
  assert.match(await server.cli("verify -at=5s"), /^1: the archive begins later/);
});

test("backups are encrypted, and a reload rotates the key without a gap", async (t) => {
  const storage = Object.assign(new MemoryObjects(), { keys: KEY_A });
  const server = await serve(t, storage);
  const index = await server.put("a", "a secret value", 0);
  storage.keys = "nonsense";
  assert.throws(() => server.running.reload(server.agent.config), /line 1 is not 32 bytes/);
  storage.keys = `${KEY_B}\n# until February\n${KEY_A}\n`;
  server.running.reload(server.agent.config);
  await server.advance(200);
  await server.put("a", "newer");
  assert.ok([...storage.objects.values()].every((bytes) => !Buffer.from(bytes).includes("a secret value")));
  assert.match(await server.cli("list", ""), /^0: [^]*no gaps/);
  assert.match(await server.cli("verify"), /^0/);
  assert.match(await server.cli("verify", KEY_B), /^1: [^]*Not verified: .* encrypted with key/);
  assert.equal(keysOf(await replay(storage.archive(), { at: { index } })), "a=a secret value");
  assert.equal(keysOf(await replay(storage.archive(KEY_B))), "a=newer");
  for (const keys of ["", KEY_A]) await assert.rejects(replay(storage.archive(keys)), /pass a -key-file/);
});

test("`backup open` serves a backup read-only and expires nothing", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage);
  await server.fetch("PUT", "/v1/session/create", { TTL: "10s" });
  await server.put("a", "1");
  const { store } = await replay(storage.archive());
  const hash = store.hash();
  const platform = new TestPlatform({});
  const opened = await createAgent({
    config: testConfig({}),
    platform,
    backupStore: store,
    stopped: () => assert.fail(),
  });
  t.after(() => opened.stop());
  platform.wake = opened.wake;
  const send = (path: string, body?: string) =>
    opened.fetch(new Request(`http://127.0.0.1/v1/${path}`, { method: body ? "PUT" : "GET", body }));
  await platform.turnTo(30_000);
  assert.equal(await (await send("kv/a?raw")).text(), "1");
  for (const [path, body] of [
    ["kv/a", "2"],
    ["txn", '[{"KV":{"Verb":"delete","Key":"a"}}]'],
    ["agent/leave", " "],
    ["snapshot"],
  ])
    assert.equal((await send(path!, body)).status, 403, path);
  assert.equal(opened.agent.server.state.hash(), hash);
  assert.deepEqual(
    platform.logs.filter(({ level }) => level === "error"),
    [],
  );
});

test("without a key no new archive is started, but one that is unencrypted goes on", async (t) => {
  const settingsOf = (backup: object) => testConfig({ settings: { backup } }).backup!;
  const { allowsPlaintext } = settingsOf({ to: "s3://b" });
  for (const allowed of [{ to: "file:///a" }, { to: "s3://b", allow_plaintext: true }])
    assert.ok(settingsOf(allowed).allowsPlaintext);
  const storage = new MemoryObjects();
  const refuses = async () => {
    const before = [...storage.objects];
    const server = await serve(t, storage, { allowsPlaintext });
    await server.put("a", "1", 5000);
    const status = await server.status();
    assert.match(status.Reason, /set backup.key_file .* or set backup.allow_plaintext/);
    assert.match(backupFindings(status, null)[0]!.Remedy, /set backup.key_file/);
    assert.deepEqual([status.Healthy, [...storage.objects]], [false, before]);
    await server.stop();
  };
  const ships = async (backup: Partial<BackupConfig>) => {
    const server = await serve(t, storage, backup);
    const index = await server.put("a", "2");
    assert.equal((await server.status()).StoredIndex, index);
    await server.stop();
  };
  await refuses();
  await ships({ allowsPlaintext: true });
  await ships({ allowsPlaintext });
  storage.keys = KEY_A;
  await ships({ allowsPlaintext });
  storage.keys = "";
  await refuses();
});

test("invalid backup settings are refused without showing the URL's secrets", async (t) => {
  const config = (backup: object) => () => testConfig({ settings: { backup } });
  assert.throws(config({ to: "/var/backup" }), /backup.to must be file:/);
  assert.throws(config({ to: "s3://b", keep: "30", verify: "no" }), /verify must be[^]*keep must be a duration/);
  assert.throws(config({ key_file: "k" }), /backup.to is not/);
  await assert.rejects(startTestAgent({ settings: { backup: { to: "s3://b" } } }), /cannot reach an archive/);
  const server = await serve(t, new MemoryObjects(), { to: "https://user:hush@host/path?sig=hush" });
  assert.equal((await server.status()).To, "https://host/path");
  assert.doesNotMatch((await server.fetch("GET", "/v1/agent/self")).text, /hush/);
  assert.ok(server.platform.logs.some(({ message }) => /backups have no key/.test(message)));
});

async function group(t: TestContext, storage: MemoryObjects, more: ClusterOptions = {}) {
  const provers: Node[] = [];
  const cluster = await Cluster.startByJoin(3, {
    config: { backup: BACKUP },
    archiveOf(node) {
      const place = storage.place(() => START_MS + node.cluster.nowMs);
      return { ...place, prove: (...given) => (provers.push(node), place.prove!(...given)) };
    },
    ...more,
  });
  t.after(() => cluster.stop());
  await cluster.until(() => storage.names(/proof/).length > 0, "a proof");
  const put = async (node: Node, key: string) =>
    assert.equal((await cluster.run(node.fetch("PUT", `/v1/kv/${key}`, "1"))).text, "true");
  return { cluster, provers, put, leader: await cluster.untilLeader() };
}

test("a follower verifies the backup, and a new leader continues the log without a new snapshot", async (t) => {
  const storage = new MemoryObjects();
  const { cluster, provers, put, leader } = await group(t, storage);
  assert.ok(provers.length === 1 && provers[0] !== leader);
  await put(leader, "a");
  await leader.crash();
  await put(await cluster.untilLeader(), "b");
  await cluster.advance(500);
  assert.equal(keysOf(await replay(storage.archive())), "a=1 b=1");
  assert.equal(storage.names(/snapshot$/).length, 1);
});

for (const isReadable of [true, false])
  test(`a new leader backs up released entries that the archive lacks: ${isReadable ? "read" : "unreadable"}`, async (t) => {
    const storage = new MemoryObjects();
    const { cluster, put, leader } = await group(t, storage);
    let reads = 0;
    for (const node of cluster.nodes) {
      const { log } = node;
      const read = async (from: number, to: number) => {
        reads++;
        assert.ok(isReadable);
        return (await log.load()).entries.filter(({ index }) => index >= from && index <= to);
      };
      if (node === leader) continue;
      Object.assign(log, { large: { bytesMin: 1, read } });
      await node.crash();
      await cluster.run(node.start(null));
      await cluster.advance(2000);
    }
    await cluster.advance(5000);
    storage.before = () => assert.fail("down");
    const writer = await cluster.untilLeader();
    await put(writer, "a");
    await cluster.advance(200);
    await writer.crash();
    await put(await cluster.untilLeader(), "b");
    // The log may be compacted before the archive is back.
    const readsInOutage = reads;
    storage.before = () => {};
    await cluster.advance(30_000);
    assert.ok(readsInOutage > 0);
    assert.equal(reads, readsInOutage);
    assert.equal(keysOf(await replay(storage.archive())), "a=1 b=1");
    assert.equal(storage.names(/snapshot$/).length, isReadable ? 1 : 2);
  });

test("backup: a new leader does not append to the archived log if the last restore was never uploaded", async (t) => {
  const storage = new MemoryObjects();
  const { cluster, put, leader } = await group(t, storage);
  const saved = await cluster.run(leader.fetch("GET", "/v1/snapshot"));
  await put(leader, "a");
  storage.before = () => assert.fail("down");
  assert.equal((await cluster.run(leader.fetch("PUT", "/v1/snapshot", saved.bytes))).status, 200);
  await leader.crash();
  storage.before = () => {};
  await put(await cluster.untilLeader(), "b");
  await cluster.advance(500);
  assert.equal(keysOf(await replay(storage.archive())), "b=1");
});

test("after a quorum recovery, the backup continues from the surviving server and keeps the lost writes", async (t) => {
  const storage = new MemoryObjects();
  const { cluster, put, leader } = await group(t, storage);
  const survivor = cluster.nodes.find((node) => node !== leader) as Node;
  await cluster.untilEqual();
  cluster.cut([survivor]);
  await put(leader, "lost");
  await cluster.advance(200);
  const atMs = START_MS + cluster.nowMs;
  for (const node of cluster.nodes) if (node !== survivor) await node.crash();
  cluster.heal();
  await cluster.until(() => survivor.server.raft.leader === null, "nobody leads");
  const path = "/v1/operator/raft/recovery";
  const { Lead, LastIndex } = (await cluster.run(survivor.fetch("GET", path))).json();
  await cluster.run(survivor.fetch("PUT", `${path}?lead=${Lead}&index=${LastIndex}`));
  await put(await cluster.untilLeader([survivor]), "new");
  await cluster.advance(500);
  assert.equal(keysOf(await replay(storage.archive())), "new=1");
  assert.equal(keysOf(await replay(storage.archive(), { at: { atMs } })), "lost=1");
});

test("`history -archive` prints the journal's rows without forgotten values", async (t) => {
  const server = await serve(t, new MemoryObjects());
  const first = await server.put("a/1", "hunter2");
  for (const value of "1234") await server.put("a/2", value);
  await server.put("a/1", "new");
  await server.fetch("PUT", "/v1/catalog/register", { Node: "m", Address: "127.0.0.1", Service: { Service: "web" } });
  assert.match(await server.cli("history forget -yes kv a/1"), /^0: .*leave the backup archive by 2030-/s);
  await server.advance(300);
  const page = async (words: string) => ({
    ...JSON.parse((await server.cli(`history -format=json ${words}`)).slice(3)),
    Begins: null,
  });
  for (const words of ["kv a/", "kv a/ -limit=2", `kv a/1 -until=${first}`, "health web", `-since=${first}`]) {
    const wanted = await page(words);
    assert.ok(wanted.Rows.length > 0);
    assert.deepEqual(await page(`${words} -archive=${BACKUP.to}`), wanted, words);
  }
});

test("backup commands detect a long gap even if the storage cannot list objects", async (t) => {
  const storage = Object.assign(new MemoryObjects(), { canList: false });
  const server = await serve(t, storage);
  for (let n = 0; n < 24; n++) await server.put("a", `${n}`);
  assert.match(await server.cli("list s3://b"), /^0: [^]*Only "backup verify"[^]*cannot be ruled out.\nNot proven/);
  await server.advance(60_000);
  for (const name of storage.names(/log-/).slice(2)) storage.objects.delete(name);
  for (const verb of ["list", "verify", "verify -unproven", "verify -at=0s"])
    assert.match(await server.cli(`${verb} s3://b`), /^1: [^]*is missing/, verb);
});

test("backup: the leader finds a gap in its archived log within an hour, and writes a snapshot", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { snapshotEveryMs: 86_400_000 });
  for (let n = 0; n < 8; n++) await server.put("a", `${n}`);
  for (const name of storage.names(/log-/).slice(1, 4)) storage.objects.delete(name);
  assert.match(await server.cli("history -archive=s3://b kv a"), /^1: .*is missing\n.*-since/);
  await server.advance(3_601_000);
  assert.equal(keysOf(await replay(storage.archive())), "a=7");
});

test("backup commands report an archive as incomplete if objects are missing or uploads are pending", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { verifies: false });
  const first = await server.put("a", "1");
  const second = await server.put("a", "2", 5000);
  const atMs = server.platform.wall() - 1000;
  assert.match(await server.cli(`restore -yes -at=${first}`), /^0/);
  await server.put("a", "3");
  assert.equal(keysOf(await replay(storage.archive(), { at: { atMs } })), "a=2");
  const without = (pattern: RegExp) => new MemoryObjects([...storage.objects].filter(([name]) => !pattern.test(name)));
  await assert.rejects(replay(without(/latest|head|runs.000002/).archive()), /runs.000002 is missing/);
  await assert.rejects(replay(without(/000002-/).archive()), /snapshot is missing/);
  await assert.rejects(replay(without(/head|000002-/).archive()), { message: /not complete/, intactIndex: second + 1 });

  storage.before = (verb) => assert.ok(verb !== "create");
  await server.put("a", "4", 5000);
  assert.match(await server.cli("verify -at=2s"), /^1: that time is not in the archive yet/);
  assert.match(await server.cli("verify"), /^0: [^]*newer writes that are not in the archive yet/);
  storage.objects.clear();
  assert.match(await server.cli("restore -yes"), /^1: .*is missing, although the servers have stored it/);
});

test("an idle datacenter and its restored copy both warn when they share a backup archive", async (t) => {
  const storage = new MemoryObjects();
  const original = await serve(t, storage);
  await original.put("a", "1");
  const copy = await serve(t, storage, {}, { seed: 2, startMs: START_MS + 1000 });
  const warnings = () =>
    [original, copy].map(({ platform }) => platform.logs.filter(({ message }) => /same name/.test(message)).length);
  assert.match(await copy.cli("restore -yes"), /^0/);
  await copy.put("a", "copy", 50_000);
  // As for a token that may not read the status.
  const refuse = () => Promise.reject(new OperationalError("refused", "no"));
  t.mock.method(continuousBackups.get(original.agent)!, "status", refuse, { times: 1 });
  assert.match(await original.cli("restore s3://b"), /^1: .*this datacenter's own[^]*the agent did not say/);
  assert.deepEqual(warnings(), [0, 0], "so far, it may be a rebuild");
  assert.match(await copy.cli("verify -at=0s s3://b"), /^0: [^]*If that was only a restore drill/);
  await original.advance(60_000);
  await copy.advance(60_000);
  assert.deepEqual(warnings(), [1, 1]);
  await assert.rejects(replay(storage.archive()), /several timelines/);
});

test("a server with a different backup key or no backup settings is reported", async (t) => {
  const storage = new MemoryObjects();
  const other = Object.assign(new MemoryObjects(), { keys: KEY_B });
  const { cluster, leader } = await group(t, storage, {
    configOf: (node) => (node.cluster.nodes.indexOf(node) === 4 ? { backup: null } : {}),
    archiveOf: (node) => (node.cluster.nodes.indexOf(node) === 3 ? other : storage).place(() => START_MS),
  });
  const reasonSoon = async () => {
    await cluster.advance(11_000);
    return (await cluster.run(leader.fetch("GET", STATUS))).json().Reason;
  };
  assert.equal(await reasonSoon(), "");
  await cluster.join();
  await cluster.join();
  await cluster.advance(5000);
  assert.match(await reasonSoon(), /has backup key \w+, and the leader has no backup key.*has no backup block/);
});

test("a backup keeps deadlines, so a restore brings back only the expiring keys that are not yet due", async (t) => {
  const storage = new MemoryObjects();
  const server = await serve(t, storage, { snapshotEveryMs: 1500 });
  await server.put("setting", "1");
  for (const [key, ttl] of Object.entries({ setting: "1h", swept: "1s", due: "20s", used: "1h" }))
    await server.put(`${key}?ttl=${ttl}`, "brief");
  await server.fetch("PUT", "/v1/txn", [{ KV: { Verb: "increment", Key: "count", By: 1, TTL: "1h" } }]);
  await server.advance(3000);
  const index = await server.put("last", "1");
  const { state } = server.agent.server;
  const hash = state.hash();
  const deadlineMs = state.kvGet("used").value!.ExpiresAtMs!;
  const { store } = await replay(storage.archive());
  assert.deepEqual([store.hash(), keysOf({ store })], [hash, "count=1 due=brief last=1 setting=brief used=brief"]);
  await server.fetch("DELETE", "/v1/kv/used");
  await server.advance(30_000);
  assert.match(await server.cli("verify"), /^0/);
  const history = await server.cli("history -archive=s3://b kv /");
  assert.deepEqual(
    history.match(/kv \w+ +(created|given a TTL)?/g)?.map((row) => row.replace(/ +/g, " ")),
    ["kv last created", "kv setting given a TTL", "kv setting created"],
  );

  const platform = new TestPlatform({ startMs: server.platform.wall() });
  const opened = await createAgent({
    config: testConfig({}),
    platform,
    backupStore: store,
    stopped: () => assert.fail(),
  });
  t.after(() => opened.stop());
  platform.wake = opened.wake;
  await platform.turnTo(5000);
  const status = async (key: string) => (await opened.fetch(new Request(`http://127.0.0.1/v1/kv/${key}`))).status;
  assert.deepEqual([await status("used"), await status("due")], [200, 404]);

  assert.match(await server.cli(`restore -yes -at=${index}`), /^0: [^]*\nThe restore brings back 1 expiring key\.\n/);
  const rebuilt = await serve(t, storage, {}, { config: {}, startMs: server.platform.wall() });
  assert.match(await rebuilt.cli(`restore -yes -at=${index} s3://b`), /^0: /);
  for (const each of [server, rebuilt]) {
    assert.equal((await each.fetch("GET", "/v1/kv/due")).status, 404);
    assert.equal(each.agent.server.state.kvGet("used").value!.ExpiresAtMs, deadlineMs);
    await each.advance(2000);
    assert.equal(each.keys(), "count=1 last=1 setting=brief used=brief");
  }
});
