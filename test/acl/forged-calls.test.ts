// Any agent can call an endpoint with arguments, call ids and write IDs that no HTTP route would produce.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PeerNetwork } from "../../src/agent/peer-network.ts";
import { kvList } from "../../src/endpoint/kv.ts";
import { ReadCache } from "../../src/server/reads/read-cache.ts";
import type { KvFeedPage } from "../../src/state/reads/kv-replication-feed.ts";
import { StateStore } from "../../src/state/store.ts";
import { StoreWaiters } from "../../src/state/topic-waiters.ts";
import { decodeBase64 } from "../../src/util/base64.ts";
import { aclOn, withServer } from "../agent/acl/fixture.ts";
import { FilledDatacenter, NODE, ROOT } from "./filled-datacenter.ts";

test("forged RPC: a pagination cursor cannot read outside the authorized prefix", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("key_prefix:z/:read");
    await dc.must("PUT kv/z/own", "1");
    for (const name of ["kv.range", "kv.changes"])
      for (const after of ["!", ["!"], 0]) {
        const args = { prefix: "z/", after, index: 1, versionsMax: 9, bytesMax: 999 };
        const { Versions } = (await dc.call({ name, args, token })) as KvFeedPage;
        assert.deepEqual(
          Versions.map(({ Key }) => Key),
          ["z/own"],
        );
      }
  }));

test("forged RPC: an argument of the wrong type does not poison other callers' answers", () =>
  FilledDatacenter.use(async (dc) => {
    for (const [name, args] of [
      ["coordinate.nodes", ""],
      ["catalog.node-by-address", NODE.Address],
      ["catalog.service-by-address", "10.0.0.9"],
    ]) {
      await dc.call({ name, args: [args] }).catch(() => {});
      assert.match(JSON.stringify(await dc.call({ name, args, token: ROOT })), /hush/, name);
    }
  }));

test("forged RPC: a transaction has the same operation limit as an HTTP transaction", () =>
  FilledDatacenter.use(async (dc) => {
    const args = Array.from({ length: 129 }, () => ({ kind: "kv", verb: "get-tree", key: "" }));
    for (const name of ["txn.read", "txn.apply"]) await assert.rejects(dc.call({ name, args }), /too many operations/);
  }));

test("forged RPC: reusing another caller's call ID does not return that caller's result", () =>
  FilledDatacenter.use(async (dc) => {
    const { AccessorID } = (await dc.must("GET acl/token/self")).json();
    const call = { id: ["1".repeat(24), 1], name: "acl.token-clone", args: { id: AccessorID, description: "" } };
    const clone = await dc.call({ ...call, token: ROOT });
    await assert.rejects(dc.call(call), /another call/);
    assert.deepEqual(await dc.call({ ...call, token: ROOT }), clone);
  }));

test("forged RPC: a malformed config entry is not stored", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("service:own:write");
    const entry = { Kind: "service-defaults", Name: "own", ExternalSNI: [{}] };
    await assert.rejects(dc.call({ name: "config-entry.set", args: { entry, cas: null }, token }), /ExternalSNI/);
  }));

test("forged RPC: replaying an ACL bootstrap call's IDs does not return the bootstrap token", () =>
  withServer(
    async (agent) => {
      const dc = new FilledDatacenter(agent);
      const call = { name: "acl.bootstrap", write: ["s".repeat(12), 1, 0] };
      const id = ["1".repeat(24), 1];
      await agent.advance(1000);
      await dc.call({ name: "ca.roots", args: null });
      const token = await dc.call({ ...call, id, args: { secret: ROOT } });
      await assert.rejects(dc.call({ ...call, args: { secret: "" } }), /another write/);
      await assert.rejects(dc.call({ ...call, id, args: { secret: "" } }), /another call/);
      assert.deepEqual(await dc.call({ ...call, args: { secret: ROOT } }), token);
    },
    { config: { acl: aclOn({}, { initialManagement: "" }) } },
  ));

test("forged RPC: changing the case of a node name does not reveal a hidden node's coordinates", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("node_prefix::read node:hush:deny");
    assert.equal((await dc.ask(token, "GET coordinate/node/HUSH")).status, 403);
  }));

test("forged RPC: long names count against the capacity of the read cache", () => {
  const cache = new ReadCache(new StoreWaiters(), 100, { cacheBytes: 1 << 20 });
  const state = new StateStore();
  const [first] = ["a", "b", "c"].map((letter) => cache.run(state, kvList, letter.repeat(100_000)));
  assert.equal(first?.fresh, false);
});

test("forged RPC: client agents cannot derive a server's write IDs from its call IDs", () =>
  withServer(async ({ agent: { config, platform, timers, log } }) => {
    const { client, memberClient } = new PeerNetwork({
      config,
      platform,
      timers,
      logger: log,
      answerGossip: () => null,
    });
    const [sender] = client.requestIds.nextWriteId();
    assert.ok(!memberClient.requestIds.next()[0].includes(decodeBase64(sender).toHex()));
  }));
