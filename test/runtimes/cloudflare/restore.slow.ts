// Restores into a Worker in workerd: uploads that fail, and the limits.
// Runner: every change
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FrameWriter } from "../../../src/codec/snapshot-frame.ts";
import { check, Log, register } from "../../state/fixtures.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import { fileOf, noise, stateOf, storeOfKeys } from "../../support/snapshot-files.ts";
import { Spoke } from "./spoke-process.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const random = noise();
const store = storeOfKeys(40, () => random(200_000));
const file = fileOf(stateOf(store));

async function restore(worker: Pick<LocalWorker, "fetch">, body: Uint8Array<ArrayBuffer>): Promise<string> {
  const reply = await worker.fetch("/v1/snapshot", { method: "PUT", body });
  return `${reply.status} ${await reply.text()}`.trim();
}

async function assertRestored(worker: LocalWorker): Promise<void> {
  assert.deepEqual(await worker.json("/v1/kv/?keys"), store.kvKeys("", "").value);
  for (const [key, { Value }] of store.kvSnapshot().scan())
    assert.equal(Buffer.compare(await (await worker.fetch(`/v1/kv/${key}?raw`)).bytes(), Value), 0, key);
}

function largeCatalog(): Uint8Array {
  const log = new Log();
  const Output = "x".repeat(4000);
  log.value(register("n", { checks: Array.from({ length: 21_000 }, (_, at) => check(`c${at}`, { Output })) }));
  return stateOf(log.store);
}

test("a Worker survives failed restores, and keeps the restored data through a restart", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-restore-"));
  const code = await bundle(HARNESS);
  let worker = await LocalWorker.start({ code, dir });
  t.after(async () => {
    await worker.stop();
    rmSync(dir, { recursive: true, force: true });
  });
  const staged = async (): Promise<number> =>
    Number(
      await worker.text("/test/select?what=(SELECT count(*) FROM staged) %2B (SELECT count(*) FROM staged_large)"),
    );
  const assertOld = async (): Promise<void> => {
    assert.deepEqual(await worker.json("/v1/kv/?keys"), ["old"]);
    assert.equal(await staged(), 0);
  };
  await worker.put("/v1/kv/old", "value");

  // The reason must reach a client that is still sending.
  assert.match(await restore(worker, file.with(300_000, file[300_000]! ^ 1)), /^500 .*checksum of frame/);
  await assertOld();
  assert.match(await restore(worker, fileOf(largeCatalog())), /^413 .*its catalog.*servers on machines/);
  await assertOld();
  const hugeFrame = new FrameWriter().push(new Uint8Array(25 << 20));
  assert.match(await restore(worker, fileOf(hugeFrame)), /^413 .*a block of over 24 MiB/);

  for (const isReset of [false, true]) {
    const upload = request(`${worker.base}/v1/snapshot`, { method: "PUT", headers: { "content-length": file.length } });
    upload.on("error", () => {}).write(file.subarray(0, file.length / 2));
    await eventuallyWorks("rows are staged", async () => (await staged()) > 0);
    if (isReset) await worker.evict();
    upload.destroy();
    if (!isReset) await eventuallyWorks("the staged rows are deleted", async () => (await staged()) === 0);
    await assertOld();
  }

  assert.equal(await restore(worker, file), "200");
  await worker.stop();
  worker = await LocalWorker.start({ code, dir });
  await assertRestored(worker);
});

test("a client agent forwards a restore to its Worker, and refuses an oversized snapshot with advice", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  const spoke = await Spoke.make({ hub: worker.base, node: "m1", dc: "dc1" });
  t.after(() => spoke.dispose());
  await spoke.start();
  await eventuallyWorks("it has joined", async () => (await spoke.put("/v1/kv/old", "value")).ok);
  const agent = { fetch: (path: string, init?: RequestInit) => fetch(spoke.base + path, init) };
  const large = fileOf(stateOf(storeOfKeys(70, () => new Uint8Array(500_000))));
  assert.match(await restore(agent, large), /^413 .*send it to that datacenter directly/);
  assert.equal(await restore(agent, file), "200");
  await assertRestored(worker);
});
