// Time to get a datacenter back from nothing. Three servers back up their keys, and are killed. Three empty servers then
// start, and `backup restore` runs. The clock stops when each of them returns the same keys as before.
//
//   node bench/restore.ts [--keys 50000] [--batch 1] [--storage file|redis|s3|http] [--runtime node|bun|deno]
//
// --batch is the number of keys in one write.
// `redis` needs redis-server on the PATH, and `s3` needs SeaweedFS's `weed`.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { backupCommand, STORAGES, unavailable } from "../test/features/backup/storages.ts";
import {
  type AgentProcess,
  eventually,
  launchAgent,
  type RuntimeName,
  temporaryDir,
  toolCommand,
} from "../test/support/process.ts";

const { values: flags } = parseArgs({
  options: {
    keys: { type: "string", default: "50000" },
    batch: { type: "string", default: "1" },
    storage: { type: "string", default: "file" },
    runtime: { type: "string", default: "node" },
  },
});
const runtime = flags.runtime as RuntimeName;
const keys = Number(flags.keys);
const WRITERS = 32;

assert.equal(unavailable(flags.storage), false);
const dir = temporaryDir();
const storage = await (STORAGES[flags.storage] ?? assert.fail("unknown storage"))(dir.path);
const keyFile = join(dir.path, "key");
writeFileSync(keyFile, randomBytes(32).toString("base64"));
const servers: AgentProcess[] = [];

async function startServers(generation: string): Promise<AgentProcess> {
  for (const node of ["s1", "s2", "s3"]) {
    const args = [`-node=${node}`, "-bootstrap-expect=3", "-retry-interval=1s"];
    args.push(...servers.map(({ ports }) => `-retry-join=127.0.0.1:${ports["serf-lan"]}`));
    const config = { backup: { to: storage.url, key_file: keyFile } };
    servers.push(await launchAgent({ runtime, args, config, dataDir: join(dir.path, `${generation}-${node}`) }));
  }
  return servers[0] as AgentProcess;
}

const killServers = () => Promise.all(servers.splice(0).map((server) => server.kill()));
const allKeys = async (server: AgentProcess) => (await server.send("GET", "/v1/kv/?recurse")).text;

try {
  const old = await startServers("old");
  const status = () =>
    old
      .send("GET", "/v1/operator/backup")
      .then((reply) => reply.json())
      .catch(() => ({}));
  await eventually("the first proof", async () => (await status()).ProvenAgeMs);
  console.log("The servers have proven their first snapshot. Writing the keys.");
  // No later snapshot is taken, so the restore replays every write.
  let written = 0;
  const operation = () => ({
    KV: { Verb: "set", Key: `key/${written++}`, Value: randomBytes(100).toString("base64") },
  });
  const write = async () => {
    for (let left = keys - written; left > 0; left = keys - written) {
      const reply = await old.send(
        "PUT",
        "/v1/txn",
        Array.from({ length: Math.min(left, Number(flags.batch)) }, operation),
      );
      assert.equal(reply.status, 200, reply.text);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  const before = await allKeys(old);
  await eventually("everything is stored", async () => (await status()).LagMs === 0);
  await killServers();
  console.log("The servers are gone. Restoring.");

  const startedMs = performance.now();
  const { base } = await startServers("new");
  console.log(
    await backupCommand(toolCommand(runtime), [
      "restore",
      "-yes",
      `-http-addr=${base}`,
      `-key-file=${keyFile}`,
      storage.url,
    ]),
  );
  for (const server of servers) assert.ok((await allKeys(server)) === before, "the keys differ");
  console.log(
    `${keys} keys back from ${flags.storage} on ${runtime} in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`,
  );
} finally {
  await killServers();
  await storage.stop();
  dir.remove();
}
