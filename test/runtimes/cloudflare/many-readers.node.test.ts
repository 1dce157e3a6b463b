// The limits on an object's readers. bench/worker-watchers.ts measures the memory that they stand for.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { replicaName } from "../../../runtimes/cloudflare/object-protocol.ts";
import { eventually } from "../../support/eventually.ts";
import { moduleOf } from "../../system/cloudflare-limits/wrap-code.ts";
import { AclWorker, SECRET } from "./acl-worker.ts";
import { bundle, FLAGS, LocalWorker, startMiniflare } from "./local-worker.ts";

const code = await bundle();
const root = join(import.meta.dirname, "../../..");

async function until(stream: Response, wanted: string): Promise<void> {
  let seen = "";
  for await (const chunk of stream.body!) if ((seen += Buffer.from(chunk).toString()).includes(wanted)) return;
  assert.fail(seen);
}

test("watchers beyond the memory get 429, also after a sleep, and strangers take none of it", async (t) => {
  const dc = await AclWorker.start({ MEMORY_MB: "2" });
  t.after(() => dc.worker.stop());
  async function fill(token: string): Promise<[Response[], Response]> {
    for (const open: Response[] = []; open.length < 200;) {
      const reply = await dc.ask(token, "/v1/watch/kv/?recurse");
      if (!reply.ok) return [open, reply];
      open.push(reply);
    }
    assert.fail("none was refused");
  }
  const [strangers, last] = await fill("");
  assert.equal(last.status, 403);
  const [open, refused] = await fill(SECRET);
  assert.ok(open.length > 55 && open.length <= 64, `${open.length} watchers`);
  assert.deepEqual([refused.status, refused.headers.get("retry-after")], [429, "10"]);
  await dc.worker.letSleep();
  for (const path of ["watch/kv/a", "watch?compact&of=kv/a", "kv/a?index=99&wait=1s"])
    assert.equal(await dc.status(SECRET, `/v1/${path}`), 429, path);

  await dc.manage("/v1/agent/service/register", { Name: "web" });
  await dc.manage("/v1/kv/news", 1);
  await Promise.all(open.map((stream) => until(stream, "news")));
  await eventually("there is room again", async () => {
    // The Worker notices that a client has left when it writes to it.
    await dc.manage("/v1/kv/news", Math.random());
    return (await dc.status(SECRET, "/v1/watch/kv/a")) === 200;
  });
  await Promise.all(strangers.map(({ body }) => body!.cancel()));
});

test("many long lists at once wait for room, also those of blocking queries", async (t) => {
  const worker = await LocalWorker.start({ code });
  t.after(() => worker.stop());
  for (let at = 0; at < 30; at++) await (await worker.put(`/v1/kv/${at}`, "x".repeat(100_000))).text();
  const list = async (more = ""): Promise<string> => {
    const reply = await worker.fetch(`/v1/kv/?recurse${more}`);
    return reply.ok ? `${(await reply.json()).length} keys` : `${reply.status} ${await reply.text()}`;
  };
  const lists = Array.from({ length: 20 }, (_, at) => list(at % 2 === 0 ? "&index=1" : ""));
  assert.deepEqual(new Set(await Promise.all(lists)), new Set(["30 keys"]));
});

test("an overloaded replica does not send its readers to the datacenter", async (t) => {
  const limits = { overloaded: [replicaName("dc1", "weur")] };
  const worker = await LocalWorker.start({ code, bindings: { REPLICA_REGIONS: "weur" }, limits });
  t.after(() => worker.stop());
  const reply = await worker.fetch("/v1/catalog/nodes?stale");
  assert.deepEqual([reply.status, reply.headers.has("retry-after"), (await worker.usage()).requests], [429, true, 0]);
  assert.equal((await worker.fetch("/v1/catalog/nodes")).status, 200);
});

test("an app that passes its place on, as the manual says, reads from the nearest replica", async (t) => {
  const [snippet] = /^let cf;[^`]*/m.exec(readFileSync(join(root, "docs/operating/cloudflare.md"), "utf8"))!;
  const app = `
    import { createClient } from "./client.js";
    export default { async fetch(request, { CONSUL }) {
      let replica;
      const noted = (reply) => ((replica = reply.headers.get("x-proconsul-replica")), reply);
      const env = { CONSUL: { fetch: (...asked) => CONSUL.fetch(...asked).then(noted) } };
      ${snippet}
      if (request.url.endsWith("/placed")) cf ??= request.cf;
      await consul.kv.get("key" + new URL(request.url).pathname, { consistency: "stale" });
      return new Response(replica);
    } };`;
  const workerOf = (name: string, modules: object) => ({
    name,
    modules: Object.entries({ "index.js": "", ...modules }).map(([path, contents]) => ({
      type: "ESModule" as const,
      path,
      contents,
    })),
    compatibilityDate: "2026-04-01",
    compatibilityFlags: FLAGS,
  });
  const client = await moduleOf(join(root, "src/client/index.ts"));
  const durableObjects = {
    DATACENTER: { className: "DatacenterObject", useSQLite: true },
    REPLICA: { className: "ReplicaObject", useSQLite: true },
  };
  const workers = [
    { ...workerOf("app", { "index.js": app, "client.js": client }), serviceBindings: { CONSUL: "dc" } },
    { ...workerOf("dc", code), durableObjects, bindings: { REPLICA_REGIONS: "enam,apac" } },
  ];
  const miniflare = await startMiniflare({ workers }, undefined);
  t.after(() => miniflare.dispose());
  const cf = { continent: "AS", latitude: "35.7", longitude: "139.7" } as const;
  const replicaFor = async (path: string) => (await miniflare.dispatchFetch(`http://localhost${path}`, { cf })).text();
  assert.deepEqual([await replicaFor("/unplaced"), await replicaFor("/placed")], ["enam", "apac"]);
});
