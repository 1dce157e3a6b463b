// `max_format_version` keeps the way back to an older release open.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { aclOn, as, ROOT } from "../acl/fixture.ts";

async function start(t: TestContext, size: number, options: ClusterOptions = {}) {
  const cluster = await Cluster.start(size, options);
  t.after(() => Promise.all(cluster.nodes.map((node) => node.crash())));
  const leader = await cluster.untilLeader();
  await cluster.advance(10_000);
  const ask = (method: string, path: string, body?: string | object) =>
    cluster.run(leader.fetch(method, `/v1/${path}`, body, as(ROOT)));
  return { cluster, leader, ask, lease: () => ask("PUT", "kv/a?ttl=1h&cas=99", "x") };
}

const hold = ({ running }: Node, maxFormatVersion: number) =>
  running!.reload({ ...running!.agent.config, maxFormatVersion });
const logged = ({ logs }: Node, words: string) => logs.filter(({ message }) => message.includes(words));

for (const role of ["leader", "follower"])
  test(`a hold on one ${role} refuses at once, and lifting it raises nothing`, async (t) => {
    const { cluster, leader, ask, lease } = await start(t, 3, { config: { acl: aclOn() } });
    const holder = role === "leader" ? leader : cluster.nodes.find((node) => node !== leader)!;
    const { forming } = leader.running!.agent.serverRole;
    hold(holder, 3);
    const refusal = new RegExp(`max_format_version on the server ${holder.name} allows only 3`);
    const startMs = cluster.nowMs;
    for (const reply of [await lease(), await ask("PUT", "txn", [{ KV: { Verb: "increment", Key: "n", By: 1 } }])]) {
      assert.equal(reply.status, 503);
      assert.match(reply.text, refusal);
    }
    assert.match(await cluster.run(forming.reachLevel(4, "a feature").then(String, String)), refusal);
    assert.ok(cluster.nowMs - startMs < 1000);
    assert.equal(leader.server.state.level, 2);
    await cluster.run(forming.reachLevel(3, "invitations"));

    hold(holder, 0);
    await cluster.advance(30_000);
    assert.equal(leader.server.state.level, 3);
    assert.equal((await lease()).text, "false");
    const accessor = (await ask("GET", "acl/token/self")).json().AccessorID;
    assert.deepEqual(
      logged(leader, "higher format version").map(({ fields }) => fields),
      [
        { level: 2, feature: "ACLs" },
        { level: 3, feature: "invitations" },
        { level: 4, feature: "Expiring keys", accessor },
      ],
    );
  });

for (const size of [1, 3])
  test(`in a group of ${size}, a held wish is logged once, and granted when the hold is lifted`, async (t) => {
    const { cluster, leader } = await start(t, size, { config: { maxFormatVersion: 3 } });
    await cluster.run(leader.running!.agent.serverRole.forming.wantLevel(4));
    await cluster.advance(30_000);
    assert.deepEqual([leader.server.state.level, logged(leader, "max_format_version").length], [1, 1]);
    for (const node of cluster.nodes) hold(node, 0);
    await cluster.advance(15_000);
    assert.equal(leader.server.state.level, 4);
  });

for (const version of ["this version", "0.7.0"] as const)
  test(`a leader of ${version} admits a server whose hold is below the level, and obeys it`, async (t) => {
    const first = version === "0.7.0" ? await releasedMaker() : createAgent;
    const { cluster, leader, lease } = await start(t, 1, {
      makerOf: ({ name }) => (name === "s1" ? first : createAgent),
      configOf: ({ name }) => ({ maxFormatVersion: name === "s1" ? 0 : 1 }),
    });
    await cluster.run(leader.running!.agent.serverRole.forming.reachLevel(3, "invitations"));
    const late = await cluster.join();
    await cluster.advance(30_000);
    assert.equal((await lease()).status, 503);
    assert.equal(late.server.state.level, 3);
    assert.equal(logged(late, "already use format version 3").length, 1);
  });

test("a single server that starts with a hold below its level says so", async (t) => {
  const { cluster, leader, lease } = await start(t, 1);
  await lease();
  await leader.crash();
  cluster.options.config = { maxFormatVersion: 3 };
  await leader.restart();
  await cluster.advance(10_000);
  assert.equal((await lease()).status, 200);
  assert.equal(logged(leader, "already use format version 4").length, 1);
});

test("a hold that would keep ACLs off is refused, and so is a negative one", () => {
  const build = (limit: number) => () =>
    testConfig({ settings: { max_format_version: limit, acl: { enabled: true } } });
  assert.throws(build(1), /acl.enabled needs format version 2, but max_format_version is 1/);
  assert.throws(build(-1), /cannot be negative/);
  assert.equal(build(2)().maxFormatVersion, 2);
});

for (const size of [1, 3])
  test(`min_format_version raises a group of ${size} at its start and on a reload`, async (t) => {
    const { cluster, leader } = await start(t, size, { config: { minFormatVersion: 3 } });
    assert.equal(leader.server.state.level, 3);
    leader.running!.reload({ ...leader.running!.agent.config, minFormatVersion: 5 });
    await cluster.until(() => leader.server.state.level === 5, "format 5", 10_000);
  });

test("min_format_version must be supported, and within max_format_version", () => {
  assert.throws(() => testConfig({ settings: { min_format_version: 99 } }), /must be between 0 and/);
  assert.throws(
    () => testConfig({ settings: { min_format_version: 5, max_format_version: 4 } }),
    /needs format version 5/,
  );
});
