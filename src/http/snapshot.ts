// /v1/snapshot: https://developer.hashicorp.com/consul/api-docs/snapshot. The body is a gzipped archive, in the format
// of util/snapshot-archive.ts.
import { snapshotMayRestore, snapshotRestore, snapshotSave } from "../agent/actions/snapshots.ts";
import { gzip, unpackArchive } from "../server/snapshots/archive-file.ts";
import { OperationalError } from "../types/error.ts";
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
    summary: "Replaces the whole state with the contents of an archive, ours or Consul's",
    handle: restore,
  },
];

/** The size limit for a compressed archive. */
const ARCHIVE_BYTES_MAX = 1024 * 1024 * 1024;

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
  const { state } = await unpackArchive(await c.body(ARCHIVE_BYTES_MAX));
  try {
    const report = await c.act(snapshotRestore, state);
    return report ? c.reply(report) : emptyReply();
  } catch (error) {
    if (!(error instanceof OperationalError) || error.code !== "invalid-request") throw error;
    throw new OperationalError("refused", `failed to restore from snapshot: ${error.message}`, { cause: error });
  }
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
