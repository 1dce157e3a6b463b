// Routes and settings that need a machine or other servers, on a Worker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundle, LocalWorker } from "./local-worker.ts";

const KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

test("routes that need a machine or other servers say why they refuse", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle() });
  t.after(() => worker.stop());
  const cases: [method: string, path: string, body: object | null, reply: RegExp][] = [
    ["GET", "operator/keyring", null, /keyring is not enabled/],
    ["POST", "operator/keyring", { Key: KEY }, /keyring is not enabled/],
    ["GET", "operator/raft/recovery", null, /"Refusal":"[^"]/],
    ["GET", "agent/host", null, /not available on this runtime/],
  ];
  for (const [method, path, body, reply] of cases)
    assert.match(
      await (await worker.fetch(`/v1/${path}`, { method, body: body && JSON.stringify(body) })).text(),
      reply,
    );
});

test("a gossip key is refused", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(), bindings: { CONFIG: `encrypt = "${KEY}"` } });
  t.after(() => worker.stop());
  assert.match(await (await worker.fetch("/v1/kv/a")).text(), /platform has no `cipher`/);
});
