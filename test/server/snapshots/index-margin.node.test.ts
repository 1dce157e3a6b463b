// After a restore on new servers, a lock's fencing token is higher than any that the old servers gave out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { writeConsulSnapshotFile } from "../../../src/features/migration/consul-snapshot.ts";
import { createAgent } from "../../../src/index.ts";
import { testConfig } from "../../support/agent.ts";
import { fileOf, stateOf, storeOfKeys } from "../../support/snapshot-files.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { Cluster, type Node } from "../cluster.ts";

const TOKEN = "5f1d3c52-8a47-4b0e-9c36-7d2e1a90b4f8";
const store = storeOfKeys(12, () => Uint8Array.of(1));
const released = await releasedMaker();

async function send(node: Node, method: string, path: string, body?: Uint8Array | string): Promise<string> {
  const { status, text } = await node.cluster.run(node.fetch(method, path, body, { "x-consul-token": TOKEN }));
  assert.equal(status, 200, text);
  return text;
}

async function fencingToken(node: Node, key: string): Promise<number> {
  const { ID } = JSON.parse(await send(node, "PUT", "/v1/session/create", '{"NodeChecks":[]}'));
  assert.equal(await send(node, "PUT", `/v1/kv/${key}?acquire=${ID}`), "true");
  return JSON.parse(await send(node, "GET", `/v1/kv/${key}`))[0].ModifyIndex;
}

for (const kind of ["a snapshot", "a snapshot under ACLs", "a snapshot of Consul"])
  test(`fencing tokens rise after ${kind} is restored on new servers, also under a later leader of 0.8.0`, async (t) => {
    const settings = { acl: { enabled: kind.endsWith("ACLs"), tokens: { initial_management: TOKEN } } };
    const cluster = await Cluster.start(3, {
      config: { acl: testConfig({ flags: ["-dev"], settings }).acl },
      makerOf: ({ name }) => (name === "s1" ? createAgent : released),
    });
    t.after(() => cluster.stop());
    const [current, ...older] = cluster.nodes as [Node, Node, Node];
    for (let leader = await cluster.untilLeader(); leader !== current; leader = await cluster.untilLeader())
      await send(leader, "POST", `/v1/operator/raft/transfer-leader?id=${current.id}`);
    await cluster.advance(5000);
    const file = kind.endsWith("Consul")
      ? (await writeConsulSnapshotFile(store.snapshot(), { wallMs: 0 })).file
      : fileOf(stateOf(store));
    await send(current, "PUT", "/v1/snapshot", file);
    await cluster.advance(1000);
    const first = await fencingToken(current, "first");
    assert.ok(first > store.lastIndex + 1_000_000, String(first));
    await cluster.untilEqual();
    await current.crash();
    assert.ok((await fencingToken(await cluster.untilLeader(older), "second")) > first);
  });
