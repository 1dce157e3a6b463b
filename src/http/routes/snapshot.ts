// /v1/snapshot: https://developer.hashicorp.com/consul/api-docs/snapshot. The body is a gzipped tar, in the format
// of util/snapshot-tar.ts.
import { snapshotUpload } from "../../agent/actions/snapshot-upload.ts";
import {
  type RestoreResult,
  snapshotMayRestore,
  snapshotRestore,
  snapshotRestoreAccess,
  snapshotSave,
} from "../../agent/actions/snapshots.ts";
import { ownTurn } from "../../host/async-turns.ts";
import { isUnknownEndpoint } from "../../rpc/forward/forward-request.ts";
import { PART_BYTES_MIN } from "../../rpc/link/part-size.ts";
import { checkConsulSize } from "../../server/snapshots/restore-into-tables.ts";
import { checkRoomToConvert } from "../../server/snapshots/restore-memory.ts";
import { openSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import { ACCESS_MODES, type AccessMode } from "../../types/restore-access.ts";
import { type Chunks, readUpTo, slicesOf } from "../../util/chunks.ts";
import type { Context } from "../handler-context.ts";
import { emptyReply, readable, reply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";
import { SnapshotUploader } from "../snapshot-uploader.ts";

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
    params: ["force"],
    summary: "Replaces the whole state with the contents of an archive, ours or Consul's",
    handle: (c) => restore(c, isForced(c) ? { access: "", isDryRun: false, isForced: true } : null),
  },
  {
    method: "PUT",
    path: "/v1/snapshot/restore",
    params: ["access", "dry-run", "force"],
    summary: "Restores an archive, chooses what happens to tokens and reports it; not in Consul",
    handle: (c) => restore(c, { access: accessIn(c), isDryRun: c.query.has("dry-run"), isForced: isForced(c) }),
  },
];

/** The size limit for a compressed snapshot file. */
const FILE_BYTES_MAX = 1024 * 1024 * 1024;
/** The size limit for a state that a server on table storage holds in memory, to send it to another datacenter. */
const FORWARDED_MIB_MAX = 32;
/** A larger state or file goes to the leader in parts. */
const SMALL_STATE_BYTES = 1024 * 1024;
const SMALL_FILE_BYTES = 16 * 1024;

async function save(c: Context): Promise<Reply> {
  const snapshot = await c.act(snapshotSave, { stale: c.query.has("stale") });
  const headers = [
    "Content-Type",
    "application/x-gzip",
    "X-Consul-Index",
    String(snapshot.index),
    "X-Consul-Knownleader",
    String(snapshot.knownLeader),
    "X-Consul-Lastcontact",
    String(Math.round(snapshot.lastContactMs)),
  ];
  async function* file(): AsyncGenerator<Uint8Array> {
    try {
      yield* snapshot.tar();
    } catch (error) {
      // The caller sees only a reply that breaks off.
      c.agent.log.warn("failed to read a snapshot that was being saved", { error });
      throw error;
    }
  }
  const tar = readable(file(), () => {
    snapshot.discard().catch((error: unknown) => c.agent.log.error("failed to delete a staged backup", { error }));
  });
  return reply(200, headers, tar);
}

/**
 * The options of `/v1/snapshot/restore`. `access` says whether the current ACL records are kept, merged or replaced.
 * They have their own route, because Consul would ignore `dry-run` at `/v1/snapshot`, and restore.
 */
interface Choice {
  readonly access: AccessMode | "";
  readonly isDryRun: boolean;
  readonly isForced: boolean;
}

/** The parameter `force`: restore even if the leader seems to lack the memory. */
export const isForced = (c: Context): boolean => c.query.has("force") && c.query.get("force") !== "false";

/** The parameter `access`, or "" for the datacenter's default. @throws OperationalError */
export function accessIn(c: Context): AccessMode | "" {
  const given = c.query.get("access") ?? "";
  const mode = given === "" ? "" : ACCESS_MODES.find((each) => each === given);
  if (mode === undefined) throw invalid('access must be "keep", "merge" or "replace"');
  return mode;
}

const inOneCall = async (c: Context, state: Chunks, choice: Choice | null): Promise<object | void> =>
  choice === null ? c.act(snapshotRestore, state) : c.act(snapshotRestoreAccess, { state, ...choice });

async function restore(c: Context, choice: Choice | null): Promise<Reply> {
  if (c.query.has("stale")) throw new OperationalError("refused", "stale not allowed for restore");
  // This refuses a request before its file is read and unpacked. The restore itself is authorized again.
  await c.act(snapshotMayRestore, null);
  const restoreFile = async (file: Chunks): Promise<Reply> => {
    try {
      const report = await (c.agent.timers.traits.storesRows
        ? inOneCall(c, await stateForTables(c, file), choice)
        : restoreOnMachine(c, file, choice));
      return report ? c.reply(report) : emptyReply();
    } catch (error) {
      if (!(error instanceof OperationalError) || error.code !== "invalid-request") throw error;
      throw new OperationalError("refused", `failed to restore from snapshot: ${error.message}`, { cause: error });
    }
  };
  const upload = c.chunks(FILE_BYTES_MAX);
  if (upload === undefined) return restoreFile(await c.body(FILE_BYTES_MAX));
  try {
    // Hides `return`, so that the upload stays open after an error.
    const file = { [Symbol.asyncIterator]: () => ({ next: () => upload.next() }) };
    return await restoreFile(file);
  } catch (error) {
    // A client that is still sending would see a broken connection instead of the reason.
    if ((error as OperationalError).code !== "timeout") await drain(upload).catch(() => {});
    throw error;
  }
}

async function drain(upload: AsyncIterator<Uint8Array>): Promise<void> {
  while ((await upload.next()).done !== true);
}

/** A server on table storage has little memory. It streams the state if it can, and else limits its size. */
async function stateForTables(c: Context, file: Chunks): Promise<Chunks> {
  const { size, isConsul, state, whole } = await openSnapshotFile(file);
  if (isHere(c) && !isConsul) return state;
  if (isHere(c)) checkConsulSize(size);
  else if (size > FORWARDED_MIB_MAX * 1024 * 1024)
    throw new OperationalError(
      "payload-too-large",
      `A Worker forwards snapshots of up to ${FORWARDED_MIB_MAX} MiB uncompressed. Send this one to an agent of ${c.datacenter}.`,
    );
  return (await whole()).state;
}

const isHere = (c: Context): boolean => c.datacenter === "" || c.datacenter === c.agent.datacenter;

/** Sends the file itself to a leader elsewhere, because it is much smaller than its state. */
async function restoreOnMachine(c: Context, file: Chunks, choice: Choice | null): Promise<object | void> {
  if (isHere(c) && c.agent.route.isLeading) return restoreState(c, file, choice);
  const slices = slicesOf(file, PART_BYTES_MIN);
  const { chunks: read, isWhole } = await readUpTo(
    () => slices.next() as Promise<{ value?: Uint8Array }>,
    SMALL_FILE_BYTES,
  );
  /**
   * The whole file. Another datacenter's gateway may route any part to a server that takes no parts. With `keeps`, the
   * parts stay in memory, so that the file can then be sent in one call.
   */
  async function* all(keeps: boolean): AsyncGenerator<Uint8Array> {
    yield* read;
    for (let next = await slices.next(); next.done !== true; next = await slices.next()) {
      if (keeps) read.push(next.value);
      yield next.value;
    }
  }
  const upload = new SnapshotUploader(c, { ...choice, isFile: true });
  if (!isWhole && (await upload.start()) === "takes-file")
    try {
      const { LeftOut, Access } = (await upload.restore(all(!isHere(c)))) as RestoreResult;
      return choice !== null ? { LeftOut: LeftOut ?? [], Access } : LeftOut === null ? undefined : { LeftOut };
    } catch (error) {
      if (isHere(c) || !isUnknownEndpoint(error, snapshotUpload.name)) throw error;
    }
  upload.cancel();
  return restoreState(c, all(false), choice);
}

/** Sends a large state to the leader in parts, if it is ours and the leader takes them. */
async function restoreState(c: Context, file: Chunks, choice: Choice | null): Promise<object | void> {
  const { timers, platform } = c.agent;
  const { size, isConsul, state, whole } = await openSnapshotFile(file, () => ownTurn(timers), platform.gzipStreams);
  if (isConsul && isHere(c) && c.agent.route.isLeading && !isForced(c)) checkRoomToConvert(platform.host, size);
  const atOnce = async (): Promise<object | void> => inOneCall(c, (await whole()).state, choice);
  // Another datacenter's gateway may lead each part to another server.
  if (size <= SMALL_STATE_BYTES || isConsul || !isHere(c)) return atOnce();
  const upload = new SnapshotUploader(c, { ...choice });
  if ((await upload.start()) === "unsupported") return atOnce();
  // The checksums are right if the stream ends without an error.
  const Access = await upload.restore(state);
  return choice === null ? undefined : { LeftOut: [], Access };
}
