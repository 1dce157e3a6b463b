// A Worker's datacenter backs up to R2, across evictions and a restore.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzip } from "../../../runtimes/storage/gzip.ts";
import { Archive } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { proveNew } from "../../../src/features/backup/archive/proof.ts";
import { replay } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { indexAfterRestore, stateToRestore } from "../../../src/features/backup/archive/state-for-restore.ts";
import { packSnapshotFile } from "../../../src/server/snapshots/pack-snapshot-file.ts";
import type { BackupStatus } from "../../../src/types/backup.ts";
import { bundle, HARNESS, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../../support/eventually.ts";
import { KEY_A, keysOf, MemoryObjects } from "./support.ts";

test("an idle Worker backs up its log to R2, and continues the same backup after waking", async (t) => {
  const bindings = { CONFIG: 'backup { to = "r2://bucket/consul", every = "3s" }', PROCONSUL_BACKUP_KEY: KEY_A };
  const worker = await LocalWorker.start({ code: await bundle(HARNESS), bindings });
  t.after(() => worker.stop());
  const bucket = await worker.bucket();
  const storage = new MemoryObjects();
  storage.get = async (name) => {
    const object = await bucket.get(`consul/${name}`);
    return object && new Uint8Array(await object.arrayBuffer());
  };
  storage.set = async (name, bytes) => void (await bucket.put(`consul/${name}`, bytes));
  const archive = new Archive({ ...storage.access(KEY_A), gzip }, "dc1");
  const stored = (keys: string) =>
    eventually(`the archive has ${keys}`, () =>
      replay(archive).then(
        (found) => keysOf(found) === keys && found,
        () => false,
      ),
    );
  const status = () => worker.json<BackupStatus>("/v1/operator/backup");

  await eventually("a snapshot", async () => (await status()).Healthy);
  // More entries than the object keeps in its log.
  for (let n = 1; n <= 40; n++) await worker.put("/v1/kv/a", `${n}`);
  const first = await stored("a=40");
  await eventually("it has noted that", async () => (await status()).LagMs === 0);
  await proveNew(archive, first.survey.runs, Date.now());
  await worker.evict();
  assert.notEqual((await status()).ProvenAgeMs, null);
  assert.partialDeepStrictEqual(
    await status(),
    { LagMs: 0, StoredIndex: first.store.lastIndex },
    "a wake-up ships nothing",
  );

  // Only the alarm can ship this write.
  await worker.put("/v1/kv/b", "1");
  await worker.evict();
  const { survey } = await stored("a=40 b=1");
  assert.equal(survey.records.length, 1);

  const index = await indexAfterRestore(archive, survey, 0);
  const file = await packSnapshotFile(stateToRestore(first.store.snapshot(), index), index, 0);
  assert.equal(await worker.text("/v1/snapshot", { method: "PUT", body: file as BodyInit }), "");
  await worker.put("/v1/kv/c", "1");
  assert.ok((await stored("a=40 c=1")).store.lastIndex > index);

  // At the cap on rows, a piece reaches the archive, but the object cannot note that.
  await worker.put("/v1/kv/d", "1");
  await worker.setLimits({ rowsWritten: 0 });
  await stored("a=40 c=1 d=1");
  await worker.evict();
  await worker.setLimits({ rowsWritten: 100_000 });
  await worker.put("/v1/kv/e", "1");
  await stored("a=40 c=1 d=1 e=1");
  assert.equal((await status()).LastFailure, undefined);
});
