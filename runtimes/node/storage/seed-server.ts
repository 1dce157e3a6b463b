// Gives an unused data directory the snapshot from which a rebuilt server starts.
import { lchown, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { CLUSTER_ID_BLOB } from "../../../src/agent/pool/cluster-id.ts";
import type { ServerSeed } from "../../../src/cli/io.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { openBlobs } from "./blobs.ts";
import { openLogStore } from "./log-store.ts";

/** Without a cluster id from its first moment, the server would merge with a cluster that still runs. */
const ID_FILES = ["node-id", CLUSTER_ID_BLOB];

/**
 * Removes what an interrupted attempt has left, and writes the seed if there is one: the snapshot, its term and the
 * server's ID. @throws OperationalError
 */
export async function seedServer(dataDir: string, seed: ServerSeed | null): Promise<void> {
  const raftDir = join(dataDir, "raft");
  const blobs = await openBlobs(dataDir);
  for (const name of [...(await blobs.list("snapshots/")), ...ID_FILES]) await blobs.delete(name);
  await rm(raftDir, { recursive: true, force: true });
  if (seed === null) return;
  for (const name of ID_FILES) await blobs.write(name, utf8(seed.nodeId));
  await blobs.write(seed.name, seed.snapshot);
  const log = await openLogStore(raftDir);
  try {
    await log.load();
    // A snapshot without a stored term means that the log was lost.
    await log.append({ hardState: { term: seed.term, vote: null }, entries: [] });
  } finally {
    await log.close();
  }
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = await stat(dataDir);
  // The folder comes last, so that its new owner cannot change what root walks.
  const written = [...(await readdir(raftDir)).map((name) => `raft/${name}`), "raft", ...ID_FILES];
  for (const name of [...written, seed.name.replace("/", "%2F")]) await lchown(join(dataDir, name), uid, gid);
}
