// A Worker whose secret, jurisdiction or datacenter has changed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryDir } from "../../support/eventually.ts";
import { ACL_ON, AclWorker } from "./acl-worker.ts";
import { bundle, LocalWorker } from "./local-worker.ts";

const code = await bundle();
const [OLD, NEW] = ["old", "new"].map((age) => `${age}-4f0c2b7e9d1a4c558e63a7b2d90f1c48`) as [string, string];

for (const CONFIG of ["", ACL_ON])
  test(`a replaced secret is refused while the object still has it, ${CONFIG ? "with" : "without"} ACLs`, async (t) => {
    const others = { code, classes: ["DatacenterObject", "ReplicaObject"], bindings: { PROCONSUL_TOKEN: OLD } };
    const dc = await AclWorker.start({ CONFIG, PROCONSUL_TOKEN: NEW, REPLICA_REGIONS: "weur" }, { code, others });
    t.after(() => dc.worker.stop());
    assert.equal(await dc.status(OLD, "/v1/acl/token", { method: "PUT", body: "{}" }), 403);
    for (const path of ["snapshot", "kv/a", "kv/a?stale", "kv/a?index=1&wait=1ms", "watch/kv/a", "batch?read=kv/a"])
      assert.equal(await dc.status(OLD, `/v1/${path}`), 403, path);
    const forged = { headers: { "x-proconsul-is-secret": "true" } };
    assert.equal((await dc.worker.fetch(`/v1/snapshot?token=${OLD}`, forged)).status, 403);

    for (const path of ["snapshot", "catalog/nodes", "catalog/nodes?stale"]) {
      const reply = await dc.ask(NEW, `/v1/${path}`);
      assert.equal(reply.headers.get("cache-control"), "private, no-store");
      assert.match(`${reply.status} ${await reply.text()}`, CONFIG ? /^503 .*wrangler deploy/ : /^200/);
    }
  });

for (const [first, others, where] of [
  ["", ["eu"], "without a jurisdiction"],
  ["eu", ["", "us"], 'in the jurisdiction "eu"'],
] as const)
  test(`a datacenter created ${where} never looks empty in another`, async (t) => {
    const dir = temporaryDir();
    t.after(dir.remove);
    async function deployed(PROCONSUL_JURISDICTION: string, init?: RequestInit): Promise<string> {
      const worker = await LocalWorker.start({ code, dir: dir.path, bindings: { PROCONSUL_JURISDICTION } });
      try {
        await worker.text("/v1/status/leader");
        const reply = await worker.fetch("/v1/kv/a?raw", init);
        return `${reply.status} ${await reply.text()}`;
      } finally {
        await worker.stop();
      }
    }
    assert.equal(await deployed(first, { method: "PUT", body: "kept" }), "200 true");
    for (const other of others) assert.match(await deployed(other), new RegExp(`^5.. .*was created ${where}`));
    assert.equal(await deployed(first), "200 kept");
  });

for (const [old, next] of [
  ["dc1", "edge"],
  ["edge", "dc1"],
  ["edge", "other"],
] as const)
  test(`a datacenter ${old} that is renamed to ${next} never looks empty`, async (t) => {
    const dir = temporaryDir();
    t.after(dir.remove);
    async function deployed<T>(DATACENTERS: string, use: (worker: LocalWorker) => Promise<T>): Promise<T> {
      const worker = await LocalWorker.start({ code, dir: dir.path, bindings: { DATACENTERS } });
      return use(worker).finally(() => worker.stop());
    }
    const read = (worker: LocalWorker) => worker.fetch("/v1/kv/a?raw").then((reply) => reply.text());
    await deployed(old, (worker) => worker.text("/v1/kv/a", { method: "PUT", body: "kept" }));
    assert.match(await deployed(next, read), new RegExp(`data is in the datacenter ${old}.*"${next},${old}"`));
    await deployed(`${next},${old}`, async (worker) => {
      const body = await (await worker.fetch(`/v1/snapshot?dc=${old}`)).arrayBuffer();
      assert.equal((await worker.fetch("/v1/snapshot", { method: "PUT", body })).status, 200);
    });
    assert.equal(await deployed(next, read), "kept");
  });
