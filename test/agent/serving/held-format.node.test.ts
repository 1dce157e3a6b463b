// The format in which a datacenter starts, how it rises, and how `max_format_version` holds it.
// The setting counts as 6 at least, so tests give a server of this version a lower one in its finished configuration.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { buildConfig } from "../../../src/config/agent-config.ts";
import { parseAgentFlags } from "../../../src/config/agent-flags.ts";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { createAgent } from "../../../src/index.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { examine } from "../../features/doctor/doctor-support.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { startTestAgent, testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker();

/** The servers found their group by their settings. Those in `old` run 0.8.0. */
async function start(t: TestContext, size: number, old: string[] = [], options: ClusterOptions = {}) {
  const versions = new Set(old);
  const cluster = await Cluster.startByJoin(size, {
    ...options,
    config: { dev: false, dataDir: "data", ...options.config },
    makerOf:
      ({ name }) =>
      ({ bootstrap: _given, ...rest }) =>
        (versions.has(name) ? released : createAgent)(rest),
  });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const upgrade = async (node: Node, isBack = false) => {
    if (isBack) versions.add(node.name);
    else versions.delete(node.name);
    await node.crash();
    await node.restart();
    await cluster.untilLeader();
    await cluster.untilEqual();
  };
  return { cluster, leader, upgrade, versions };
}

const send = (node: Node, method: string, path: string, body?: string | Uint8Array) =>
  node.cluster.run(node.fetch(method, `/v1/${path}`, body));
const formats = ({ servers }: Cluster) => servers.map(({ server }) => server.state.formatVersion);
const idOf = (node: Node): string => node.running!.agent.network.client.cluster();
const hold = ({ running }: Node, maxFormatVersion: number) =>
  running!.reload({ ...running!.agent.config, maxFormatVersion });
const logged = ({ logs }: Node, words: string) => logs.filter(({ message }) => message.includes(words)).length;
const holdUps = async (node: Node) =>
  (await examine(node)).Findings.filter(({ Check }) => Check === "format-version").map(({ Problem }) =>
    Problem.replace(/.*because /, ""),
  );

async function makeLeader(node: Node): Promise<void> {
  const leader = await node.cluster.untilLeader();
  if (leader !== node) await send(leader, "POST", `operator/raft/transfer-leader?id=${node.id}`);
  await node.cluster.untilLeader([node]);
}

for (const size of [1, 3]) {
  test(`a new group of ${size} has format 6 and its ID in the log before it serves`, async (t) => {
    const { cluster, leader } = await start(t, size);
    assert.equal(leader.server.state.formatVersion, 6);
    assert.equal(leader.server.raft.configurationIndex, 1);
    await cluster.untilEqual();
    for (const { server } of cluster.nodes) assert.equal(server.raft.configuration.cluster, idOf(leader));
    assert.deepEqual(await holdUps(leader), []);
  });

  for (const isOld of [false, true])
    test(`a hold on one of ${size} initial servers keeps format 5, until it is lifted (of 0.8.0: ${isOld})`, async (t) => {
      const { cluster, leader } = await start(t, size, isOld ? [`s${size}`] : [], {
        configOf: ({ name }) => ({ maxFormatVersion: name === `s${size}` ? 5 : 0 }),
      });
      assert.equal((await send(leader, "PUT", "kv/a?ttl=1h", "x")).text, "true");
      await cluster.advance(30_000);
      const id = idOf(leader);
      assert.deepEqual(formats(cluster), Array(size).fill(5));
      assert.equal(leader.server.raft.configuration.cluster, undefined);
      for (const node of cluster.nodes)
        assert.deepEqual(await holdUps(node), [`the server s${size} has max_format_version.`]);

      hold(cluster.nodes.at(-1)!, 0);
      await cluster.until(() => formats(cluster).every((formatVersion) => formatVersion === 6), "format 6", 15_000);
      for (const { server } of cluster.nodes) assert.equal(server.raft.configuration.cluster, id);
      await cluster.advance(15_000);
      assert.equal(logged(leader, "higher format version"), 1);
    });
}

test("a hold outlasts its server's removal by autopilot, until that server has left", async (t) => {
  const { cluster } = await start(t, 4, ["s4"], {
    configOf: ({ name }) => ({ maxFormatVersion: name === "s4" ? 5 : 0 }),
  });
  await cluster.advance(5000);
  await cluster.nodes[3]!.crash();
  const leader = await cluster.untilLeader(cluster.nodes.slice(0, 3));
  await cluster.until(() => leader.server.group.servers.length === 3, "it is removed", 60_000);
  await cluster.advance(60_000);
  assert.deepEqual(
    [leader.server.state.formatVersion, await holdUps(leader)],
    [5, ["the server s4 has max_format_version."]],
  );
  await send(leader, "PUT", "agent/force-leave/s4");
  await cluster.until(() => leader.server.state.formatVersion === 6, "format 6", 15_000);
});

test("initial servers beside one of 0.8.0 agree on the ID, and start in format 6", async (t) => {
  const { cluster } = await start(t, 3, ["s2"]);
  await cluster.advance(15_000);
  assert.equal(new Set(cluster.nodes.map(idOf)).size, 1);
  assert.deepEqual(formats(cluster), [6, 6, 6]);
});

test("an upgraded server follows and leads at format 5, until the last hold of 0.8.0 is gone, and can still go back", async (t) => {
  const { maxFormatVersion } = testConfig({ settings: { max_format_version: 5 } });
  const upgraded = new Set<string>();
  const { cluster, upgrade } = await start(t, 3, ["s1", "s2", "s3"], {
    configOf: ({ name }) => ({ maxFormatVersion: upgraded.has(name) ? maxFormatVersion : 5 }),
  });
  const [s1, s2, s3] = cluster.nodes as [Node, Node, Node];
  await cluster.advance(10_000);
  const id = idOf(s1);
  for (const [node, leader, holders] of [
    [s1, s3, ["s2", "s3"]],
    [s2, s1, ["s3"]],
  ] as const) {
    upgraded.add(node.name);
    await upgrade(node);
    await makeLeader(leader);
    assert.equal((await send(node, "PUT", `kv/${node.name}?ttl=1h`, "x")).text, "true");
    await cluster.advance(15_000);
    assert.deepEqual(formats(cluster), [5, 5, 5]);
    assert.deepEqual(
      (await holdUps(node)).toSorted(),
      holders.map((name) => `the server ${name} has max_format_version.`),
    );
  }

  upgraded.add("s3");
  await upgrade(s3);
  await cluster.until(() => formats(cluster).every((formatVersion) => formatVersion === 6), "format 6", 15_000);
  for (const { server } of cluster.nodes) assert.equal(server.raft.configuration.cluster, id);
  upgraded.clear();
  for (const node of cluster.nodes) await upgrade(node, true);
  for (const node of cluster.nodes)
    assert.deepEqual([(await send(node, "GET", "kv/s2?raw")).text, idOf(node)], ["x", id]);
});

test("a held group goes back to 0.8.0, and takes no snapshot of format 6", async (t) => {
  const { cluster, leader, upgrade } = await start(t, 3, [], { config: { maxFormatVersion: 5 } });
  const { bytes } = await send((await start(t, 1)).leader, "GET", "snapshot");
  assert.match((await send(leader, "PUT", "snapshot", bytes)).text, /format version 6 .* "proconsul doctor"/);
  await send(leader, "PUT", "kv/a", "x");
  const id = idOf(leader);
  for (const node of cluster.nodes) await upgrade(node, true);
  for (const node of cluster.nodes)
    assert.deepEqual([(await send(node, "GET", "kv/a?raw")).text, idOf(node)], ["x", id]);
});

test("a group at format 6 admits a held server of either version, which says that its hold came too late", async (t) => {
  const { cluster, versions } = await start(t, 1, [], {
    configOf: ({ name }) => (name === "s1" ? {} : { maxFormatVersion: 5, bootstrapExpect: 0 }),
  });
  versions.add("s3");
  const late = [await cluster.join(), await cluster.join()];
  await cluster.advance(30_000);
  for (const node of late)
    assert.deepEqual([node.server.state.formatVersion, logged(node, "already use format version 6")], [6, 1]);
});

test("a leader that cannot write its format still answers reads, and writes it later", async (t) => {
  const { cluster, leader } = await start(t, 1, [], { config: { maxFormatVersion: 5 } });
  await send(leader, "PUT", "kv/a", "x");
  await leader.crash();
  // Without its first command, which raised the format, the log is one of format 1.
  const { entries } = await leader.log.load();
  const at = entries.findIndex(({ kind }) => kind === "command");
  const noop = { ...entries[at]!, kind: "noop", data: new Uint8Array(0) } as const;
  leader.log.append({ entries: entries.with(at, noop), hardState: null });
  let isFull = true;
  leader.log.append = function (batch) {
    if (isFull && batch.entries.some(({ kind }) => kind === "command")) throw new OperationalError("disk-full", "full");
    return MemoryLogStore.prototype.append.call(this, batch);
  };
  await leader.restart();
  assert.deepEqual([(await send(leader, "GET", "kv/a?raw")).text, formats(cluster)], ["x", [1]]);
  isFull = false;
  await cluster.until(() => leader.server.state.formatVersion === 5, "format 5", 5000);
});

test("min_format_version is accepted within its range, and a hold cannot be negative", () => {
  assert.equal(testConfig({ settings: { min_format_version: 5 } }).minFormatVersion, 5);
  assert.throws(() => testConfig({ settings: { min_format_version: 99 } }), /must be between 0 and/);
  assert.throws(() => testConfig({ settings: { max_format_version: -1 } }), /cannot be negative/);
});

for (const limit of [1, 5, 6])
  test(`max_format_version = ${limit} counts as 6${limit < 6 ? ", with a warning" : ""}`, async (t) => {
    const agent = await startTestAgent({ settings: { max_format_version: limit } });
    t.after(() => agent.stop());
    assert.equal((await agent.fetch("GET", "/v1/agent/self")).json().Stats.consul.level, "6");
    const flags = parseAgentFlags(["-dev", "-bind=127.0.0.1", `-hcl=max_format_version=${limit}`]);
    const { warnings } = buildConfig({ flags, sources: [], hostname: "n1", interfaces: [] });
    assert.equal(warnings.filter((line) => line.includes(`= ${limit} counts as 6`)).length, limit < 6 ? 1 : 0);
  });
