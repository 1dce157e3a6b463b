// Two datacenters with ACLs of their own are joined, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ok, ROOT, said, withAcls } from "../acl/acl-cluster.ts";
import { Cluster, type Node } from "../cluster.ts";

const PATH = "operator/primary/follow";

for (const withTokens of [true, false])
  test(`a new secondary ${withTokens ? "with" : "without"} token replication waits for one confirmation`, async (t) => {
    let isJoined = false;
    const cluster = new Cluster({
      configOf: ({ datacenter }) => ({
        primaryDatacenter: isJoined ? "dc1" : datacenter,
        ...withAcls({ replication: ROOT }, { enable_token_replication: withTokens }),
      }),
    });
    t.after(() => cluster.stop());
    for (const name of ["dc1", "dc2"]) {
      await cluster.start(name, 1);
      await cluster.advance(5000);
    }
    const [dc1, dc2] = cluster.nodes as [Node, Node];
    const restart = async () => {
      await dc2.crash();
      await dc2.start(null);
      await cluster.advance(60_000);
    };
    const entries = async () => (await ok(dc2, "GET config/service-defaults")).map(({ Name }) => Name);
    await cluster.untilFederated();
    await ok(dc2, "PUT acl/policy", { Name: "own" });
    const { SecretID } = await ok(dc2, "PUT acl/token", {});
    await ok(dc2, "PUT config", { Kind: "service-defaults", Name: "own" });
    isJoined = true;
    await restart();
    assert.deepEqual(await entries(), ["own"]);
    assert.match((await ok(dc2, "GET acl/replication")).LastErrorMessage, /operator primary follow/);
    if (withTokens)
      assert.match(await said(dc2, "PUT operator/primary?to=dc2&force"), /does not have the global ACL tokens/);
    const { Lost, Digest } = await ok(dc2, `GET ${PATH}`);
    assert.deepEqual(
      Lost.map(({ Kind }) => Kind),
      ["token", "policy", "config entry"].slice(withTokens ? 0 : 1),
    );
    assert.match(await said(dc2, `PUT ${PATH}?digest=${Digest}`, undefined, SecretID), /^403/);
    assert.match(await said(dc2, `PUT ${PATH}`), /^409/);

    await ok(dc2, `PUT ${PATH}?digest=${Digest}`);
    await ok(dc1, "PUT config", { Kind: "service-defaults", Name: "shared" });
    await cluster.advance(5000);
    assert.deepEqual(await entries(), ["shared"]);
    await dc2.crash();
    await ok(dc1, "DELETE config/service-defaults/shared");
    await restart();
    assert.deepEqual(await entries(), []);
  });

for (const isShared of [false, true])
  test(`a new secondary without ACLs ${isShared ? "that would lose nothing never waits" : "keeps its config entries until it is told"}`, async (t) => {
    let isJoined = false;
    const cluster = new Cluster({
      configOf: ({ datacenter }) => ({ primaryDatacenter: isJoined ? "dc1" : datacenter }),
    });
    t.after(() => cluster.stop());
    for (const name of ["dc1", "dc2"]) await cluster.start(name, 1);
    await cluster.untilLeaders();
    await cluster.untilFederated();
    await cluster.advance(60_000);
    const [dc1, dc2] = cluster.nodes as [Node, Node];
    const restart = async () => {
      await dc2.crash();
      await dc2.start(null);
      await cluster.advance(60_000);
    };
    const entries = async () => (await ok(dc2, "GET config/service-defaults")).map(({ Name }) => Name);
    const own = { Kind: "service-defaults", Name: "own", Meta: { password: "hush", team: "shop" } };
    for (const node of isShared ? [dc1, dc2] : [dc2]) await ok(node, "PUT config", own);
    isJoined = true;
    await restart();
    assert.deepEqual(await entries(), ["own"]);
    const { Lost, Digest } = await ok(dc2, `GET ${PATH}`);
    assert.deepEqual(Lost, isShared ? [] : [{ Kind: "config entry", Name: "service-defaults/own" }]);
    if (!isShared) {
      await ok(dc2, `PUT ${PATH}?digest=${Digest}`);
      await cluster.advance(5000);
      assert.deepEqual(await entries(), []);
      await ok(dc1, "PUT config", own);
      await cluster.advance(5000);
      const logged = JSON.stringify(dc2.logs.filter(({ message }) => message.includes("to match the primary")));
      assert.deepEqual([logged.includes("shop"), logged.includes("hush")], [true, false]);
    }
    // From now on, a difference is only lag.
    await dc2.crash();
    await ok(dc1, "DELETE config/service-defaults/own");
    await restart();
    assert.deepEqual(await entries(), []);
  });
