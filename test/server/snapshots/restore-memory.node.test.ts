// Restores on servers that have little memory left.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { writeConsulSnapshotFile } from "../../../src/features/migration/consul-snapshot.ts";
import { equal } from "../../../src/util/bytes.ts";
import { noise } from "../../support/noise.ts";
import { fileOf, stateOf, storeOfKeys } from "../../support/snapshot-files.ts";
import { Cluster, type Node } from "../cluster.ts";

const MIB = 1024 * 1024;
const VALUE_BYTES = 250_000;

const ask = (node: Node, path: string, init?: RequestInit): Promise<Response> =>
  node.cluster.run(Promise.resolve(node.running!.fetch(new Request(`http://agent/v1/${path}`, init))));

/** Three servers of 200 MiB with 3 MB of values, and a snapshot from before the key `later`. */
async function filled(t: TestContext) {
  const mib = { used: 199, live: 199 };
  const host = {
    hostname: "small",
    facts: () => ({}),
    memory: () => ({ rss: 0, heapUsed: 0, heapTotal: 0 }),
    resident: () => ({ used: mib.used * MIB, limit: 200 * MIB }),
    liveBytes: () => mib.live * MIB,
  };
  const cluster = await Cluster.start(3, { platformOf: () => ({ host }) });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const put = (path: string, body?: Uint8Array, node: Node = leader) => ask(node, path, { method: "PUT", body });
  for (let key = 0; key < 12; key++) await put(`kv/${key}`, noise(VALUE_BYTES, key));
  const saved = await ask(leader, "snapshot");
  const file = new Uint8Array(await cluster.run(saved.arrayBuffer()));
  await put("kv/later");
  const isRestored = () => leader.server.state.kvGet("later").value === null;
  return { cluster, leader, mib, put, file, isRestored };
}

test("a restore that cannot fit is refused with the figure before anything is logged, unless it is forced", async (t) => {
  const { cluster, leader, put, file, isRestored } = await filled(t);
  for (const node of [leader, cluster.nodes.find((each) => each !== leader)])
    for (const path of ["snapshot", "snapshot/restore"]) {
      const refused = await put(path, file, node);
      assert.match(await refused.text(), /needs about 202 MiB of memory, and the server has 200 MiB.*-force/);
      assert.ok(!refused.ok && !isRestored() && !leader.server.store.isRestoring);
      assert.equal((await put(`${path}?force`, file, node)).status, 200);
      assert.ok(isRestored());
      await put("kv/later");
    }
});

test("the undo of a restore is refused and forced in the same way", async (t) => {
  const { leader, put, file, isRestored } = await filled(t);
  await put("snapshot?force", file);
  const { Rows } = await (await ask(leader, "history?kind=restore")).json();
  const path = `history/undo/restore?of=${Rows[0].Index}&cas=${leader.server.state.lastIndex}`;
  assert.match(await (await put(path)).text(), /needs about/);
  assert.equal(await (await put(`${path}&force`)).json(), true);
  assert.ok(!isRestored());
});

test("garbage does not count against a restore, and each server holds an unchanged large value once", async (t) => {
  const { cluster, leader, mib, put, file } = await filled(t);
  await put("kv/6", noise(VALUE_BYTES, 99));
  mib.live = 196;
  const old = cluster.nodes.map(({ server }) => server.state);
  assert.equal((await put("snapshot", file)).status, 200);
  await cluster.until(() => cluster.nodes.every(({ server }, at) => server.state !== old[at]), "all restores");
  for (const [at, { server }] of cluster.nodes.entries()) {
    const { Value } = server.state.kvGet("5").value!;
    assert.ok(Buffer.from(Value.buffer).includes("server.restore"));
    assert.ok(Value === old[at]!.kvGet("5").value!.Value);
    assert.ok(equal(old[at]!.kvGet("6").value!.Value, noise(VALUE_BYTES, 99)));
    assert.ok(equal(server.state.kvGet("6").value!.Value, noise(VALUE_BYTES, 6)));
    assert.equal(server.state.hash(), leader.server.state.hash());
  }
});

/** One server, whose memory the test sets. Garbage gets 1 MiB. */
async function single(t: TestContext) {
  const mib = { used: 0, limit: 200 };
  const host = {
    hostname: "small",
    facts: () => ({}),
    memory: () => ({ rss: 0, heapUsed: 0, heapTotal: 0 }),
    resident: () => ({ used: mib.used * MIB, limit: mib.limit * MIB }),
  };
  const compress = t.mock.fn(async (bytes: Uint8Array) => bytes);
  const compression = { compress, decompress: async (bytes: Uint8Array) => bytes };
  const cluster = await Cluster.start(1, { platformOf: () => ({ host, compression, memoryBytes: 8 * MIB }) });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const restore = async (body: Uint8Array, path = "snapshot"): Promise<string> => {
    const reply = await ask(leader, path, { method: "PUT", body });
    return reply.ok ? "ok" : reply.text();
  };
  return { leader, mib, compress, restore };
}

const keysFile = (count: number, bytes: number) => fileOf(stateOf(storeOfKeys(count, () => new Uint8Array(bytes))));

test("the history of a large restore is compressed only if there is memory for that", async (t) => {
  for (const used of [0, 170]) {
    const { leader, mib, compress, restore } = await single(t);
    mib.used = used;
    assert.equal(await restore(keysFile(3000, 2000)), "ok");
    assert.equal(
      compress.mock.calls.some(({ arguments: [bytes] }) => bytes.length > MIB),
      used === 0,
    );
    assert.equal((await (await ask(leader, "history?kind=restore")).json()).Rows.length, 1);
  }
});

test("the history of new and deleted keys counts against a restore, and unchanged keys have none", async (t) => {
  const { mib, restore } = await single(t);
  const file = keysFile(3000, 2000);
  mib.used = 184;
  assert.match(await restore(file), /needs about/);
  assert.equal(await restore(file, "snapshot?force"), "ok");
  assert.equal(await restore(file), "ok");
  mib.used = 195;
  assert.match(await restore(keysFile(5, VALUE_BYTES)), /needs about/);
});

test("unchanged large values need no room in a running server, but a restart must fit", async (t) => {
  const { leader, mib, restore } = await single(t);
  await restore(keysFile(24, VALUE_BYTES));
  const file = new Uint8Array(await leader.cluster.run((await ask(leader, "snapshot")).arrayBuffer()));
  mib.used = 197;
  assert.equal(await restore(file), "ok");
  Object.assign(mib, { used: 55, limit: 58 });
  assert.match(await restore(file), /needs about 60 MiB/);
});

test("a snapshot of Consul with many small keys is refused before its conversion, which a dry run needs too", async (t) => {
  const { mib, restore } = await single(t);
  const { file } = await writeConsulSnapshotFile(storeOfKeys(6000, () => new Uint8Array(50)).snapshot(), { wallMs: 0 });
  mib.used = 196;
  assert.match(await restore(file, "snapshot/restore?dry-run"), /needs about/);
  assert.equal(await restore(file, "snapshot?force"), "ok");
});
