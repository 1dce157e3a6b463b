// Backups with real processes and real storage servers. Each storage is tried on one runtime; BACKUP_MATRIX=1 tries all.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { archiveAccess } from "../../../runtimes/node/backup/open-archive.ts";
import {
  eventually,
  type RuntimeName,
  RUNTIMES,
  startAgent,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";
import { backupCommand, STORAGES, unavailable } from "./storages.ts";
import { KEY_A } from "./support.ts";

const USUAL: Record<string, RuntimeName> = { file: "node", redis: "bun", s3: "bun", http: "deno" };

for (const [kind, start] of Object.entries(STORAGES))
  test(`backup to ${kind}: a killed server is rebuilt from the backup`, { skip: unavailable(kind) }, async (t) => {
    const dir = temporaryDir();
    const { url, stop } = await start(dir.path);
    t.after(() => stop().then(dir.remove));
    await checkObjects(url.replace(/^s3:/, "r2:"));
    for (const runtime of process.env.BACKUP_MATRIX ? RUNTIMES : [USUAL[kind]!])
      await loseAndRestore(runtime, url, dir.path);
  });

async function checkObjects(url: string): Promise<void> {
  const { storage } = await archiveAccess(url, "", process.env);
  const large = Uint8Array.from({ length: 1_500_000 }, (_, at) => at % 251);
  assert.deepEqual([await storage.create("a/b", large), await storage.create("a/b", new Uint8Array(1))], [true, false]);
  assert.deepEqual(await Promise.all([storage.get("a/b"), storage.get("a/c"), storage.has("a/b")]), [
    large,
    null,
    true,
  ]);
  // More than one page of S3.
  const many = Array.from({ length: url.startsWith("r2:") ? 1001 : 3 }, (_, at) => `n ${at}&`).sort();
  for (let at = 0; at < many.length; at += 50)
    await Promise.all(many.slice(at, at + 50).map((name) => storage.set(`a/[m]/${name}`, new Uint8Array(1))));
  const lists = ["a/", "a/[m]/", "none/"].map(async (folder) => (await storage.list!(folder))?.sort() ?? null);
  assert.deepEqual(await Promise.all(lists), url.startsWith("http") ? [null, null, null] : [["[m]/", "b"], many, []]);
  await storage.delete(["a/c", "a/b"]);
  assert.equal(await storage.has("a/b"), false);
  if (url.startsWith("file:")) return;
  const wrong = await archiveAccess(url.replace("p%40ss", "hush"), "", {
    ...process.env,
    R2_SECRET_ACCESS_KEY: "hush",
  });
  await assert.rejects(
    wrong.storage.get("a/b"),
    ({ message }) => /WRONGPASS|40[13] /.test(message) && !/hush/.test(message),
  );
}

async function loseAndRestore(runtime: RuntimeName, to: string, dir: string): Promise<void> {
  const keyFile = join(dir, "key");
  writeFileSync(keyFile, KEY_A);
  const config = { datacenter: runtime, backup: { to, every: "100ms", key_file: keyFile } };
  let agent = await startAgent({ runtime, dataDir: join(dir, `${runtime}-old`), config });
  const status = async () => (await agent.send("GET", "/v1/operator/backup")).json();
  try {
    await eventually("a proof", async () => (await status()).ProvenAgeMs !== null);
    await agent.send("PUT", "/v1/kv/a?flags=7", "kept");
    const before = await agent.send("GET", "/v1/kv/a");
    await eventually("the write is stored", async () => (await status()).StoredIndex >= before.json()[0].ModifyIndex);
    await agent.kill();

    agent = await startAgent({
      runtime,
      dataDir: join(dir, `${runtime}-new`),
      config,
      args: ['-hcl=backup { verify = "off" }'],
    });
    await eventually("the empty server has a backup", async () => (await status()).Healthy);
    const words = ["restore", `-http-addr=${agent.base}`, `-key-file=${keyFile}`, to];
    assert.match(await backupCommand(toolCommand(runtime), words, "y\n"), /^0: [^]*brings back 1 key/);
    assert.equal((await agent.send("GET", "/v1/kv/a")).text, before.text);
    await eventually("backups go on", async () => (await status()).StoredIndex > 1_000_000);
  } catch (error) {
    throw new Error(`on ${runtime}:\n${agent.log()}`, { cause: error });
  } finally {
    await agent.kill();
  }
}
