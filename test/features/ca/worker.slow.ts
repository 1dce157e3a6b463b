// The certificate authority of a datacenter in workerd.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeafCertificate } from "../../../src/types/ca.ts";
import { bundle, HARNESS, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { temporaryDir } from "../../support/process.ts";
import { chainsTo, CONFIG, LEAF, ROOTS } from "./support.ts";

test("a Worker's CA survives a restart and a root rotation, and renews leaf certificates", async (t) => {
  const dir = temporaryDir();
  const options = { code: await bundle(HARNESS), dir: dir.path, bindings: { CONFIG: '{"connect":{"enabled":true}}' } };
  let worker = await LocalWorker.start(options);
  t.after(async () => {
    await worker.stop();
    dir.remove();
  });
  const root = await worker.text(`${ROOTS}?pem`);
  await worker.stop();
  worker = await LocalWorker.start(options);
  const first = await worker.json<LeafCertificate>(`${LEAF}web`);
  const blocked = worker.json<LeafCertificate>(`${LEAF}web?index=${first.ModifyIndex}&wait=20s`);
  await worker.text(ROOTS);
  assert.equal((await worker.put(`${CONFIG}?rotate`, '{"Provider":"consul"}')).status, 200);
  const second = await blocked;
  assert.notEqual(second.CertPEM, first.CertPEM);
  for (const { CertPEM } of [first, second]) assert.ok(chainsTo(CertPEM, root));
});
