// /v1/snapshot: https://developer.hashicorp.com/consul/api-docs/snapshot. The body is a gzipped archive, in the format
// of util/snapshot-archive.ts.
import { snapshotMayRestore, snapshotRestore, snapshotSave } from "../agent/actions/snapshots.ts";
import { startsAsFrames } from "../codec/frame.ts";
import { OperationalError } from "../types/error.ts";
import { concat } from "../util/bytes.ts";
import { SnapshotArchiveReader } from "../util/snapshot-archive.ts";
import type { Context } from "./context.ts";
import { emptyReply, reply, type Reply } from "./reply.ts";
import type { RouteRow } from "./route-table.ts";

export const snapshotRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/snapshot",
    params: ["stale"],
    summary: "Saves the whole state as a compressed archive",
    handle: save,
  },
  {
    method: "PUT",
    path: "/v1/snapshot",
    params: [],
    summary: "Replaces the whole state with the contents of an archive",
    handle: restore,
  },
];

/** The size limit for a compressed archive. */
const ARCHIVE_BYTES_MAX = 1024 * 1024 * 1024;
/** The size limit for the decompressed state, which guards against decompression bombs. */
const STATE_BYTES_MAX = 2 * 1024 * 1024 * 1024;

/** The error for an intact archive whose state is in Consul's format. */
const CONSUL_SNAPSHOT_ERROR =
  "failed to restore from snapshot: Proconsul cannot read Consul snapshots. To migrate the keys, run " +
  '"consul kv export > kv.json" and then "proconsul kv import @kv.json"; agents register their services themselves';

async function save(c: Context): Promise<Reply> {
  const backup = await c.act(snapshotSave, { stale: c.query.has("stale") });
  const headers = [
    "Content-Type",
    "application/x-gzip",
    "X-Consul-Index",
    String(backup.index),
    "X-Consul-Knownleader",
    String(backup.knownLeader),
    "X-Consul-Lastcontact",
    String(Math.round(backup.lastContactMs)),
  ];
  const archive = readable(backup.archive(), () => {
    backup.discard().catch((error: unknown) => c.agent.log.error("failed to delete a staged backup", { error }));
  });
  return reply(200, headers, archive.pipeThrough(gzip()));
}

// The casts are needed because the types of compression streams and byte streams disagree about shared memory.
type Bytes = Uint8Array<ArrayBuffer>;
const gzip = (): ReadableWritablePair<Bytes, Uint8Array> =>
  new CompressionStream("gzip") as unknown as ReadableWritablePair<Bytes, Uint8Array>;
const gunzip = (): ReadableWritablePair<Bytes, Uint8Array> =>
  new DecompressionStream("gzip") as unknown as ReadableWritablePair<Bytes, Uint8Array>;

/** Wraps the chunks in a stream. Calls `done` when it ends, fails or is cancelled. */
function readable(chunks: AsyncGenerator<Uint8Array>, done: () => void): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      try {
        const next = await chunks.next();
        if (!next.done) {
          controller.enqueue(next.value);
          return;
        }
        controller.close();
      } catch (error) {
        controller.error(error);
      }
      done();
    },
    async cancel() {
      done();
      await chunks.return(undefined);
    },
  });
}

async function restore(c: Context): Promise<Reply> {
  if (c.query.has("stale")) throw new OperationalError("refused", "stale not allowed for restore");
  await checkMayRestore(c);
  const state = await stateOf(await c.body(ARCHIVE_BYTES_MAX));
  try {
    await c.act(snapshotRestore, state);
  } catch (error) {
    if (!(error instanceof OperationalError) || error.code !== "invalid-request") throw error;
    throw new OperationalError("refused", `failed to restore from snapshot: ${error.message}`, { cause: error });
  }
  return emptyReply();
}

/** Refuses an asker before its archive is read and unpacked. The restore itself is authorized again. */
async function checkMayRestore(c: Context): Promise<void> {
  try {
    await c.act(snapshotMayRestore, null);
  } catch (error) {
    // Version 0.1.0 has no ACLs.
    if (!(error instanceof OperationalError) || error.code !== "unsupported") throw error;
  }
}

/** Verifies an archive and extracts `state.bin`. @throws OperationalError if it is incomplete or corrupt. */
async function stateOf(body: Uint8Array): Promise<Uint8Array> {
  const reader = new SnapshotArchiveReader();
  const pieces: Uint8Array[] = [];
  try {
    const bytes = new Blob([body as Bytes]).stream().pipeThrough(gunzip());
    for await (const chunk of bytes) {
      // The reader returns views into the chunk. They need no copy, because the chunk is not reused.
      pieces.push(...reader.push(chunk));
      if (reader.stateBytes > STATE_BYTES_MAX)
        throw new OperationalError("payload-too-large", `the state is larger than ${STATE_BYTES_MAX} bytes`);
    }
    reader.finish();
  } catch (error) {
    if (error instanceof OperationalError && error.code === "payload-too-large") throw error;
    const why =
      error instanceof OperationalError ? error.message : "it is not a gzip file, or it is truncated or corrupt";
    throw new OperationalError("refused", `failed to read snapshot file: ${why}`, { cause: error });
  }
  const state = concat(pieces);
  if (state.length > 0 && !startsAsFrames(state)) throw new OperationalError("refused", CONSUL_SNAPSHOT_ERROR);
  return state;
}
