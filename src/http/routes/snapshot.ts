// /v1/snapshot: https://developer.hashicorp.com/consul/api-docs/snapshot. The body is a gzipped tar, in the format
// of util/snapshot-tar.ts.
import { snapshotUpload, type UploadStep } from "../../agent/actions/snapshot-upload.ts";
import {
  snapshotMayRestore,
  snapshotRestore,
  snapshotRestoreAccess,
  snapshotSave,
} from "../../agent/actions/snapshots.ts";
import { ownTurn } from "../../host/async-turns.ts";
import { isUnknownEndpoint } from "../../rpc/forward-request.ts";
import { gzipChunks } from "../../server/snapshots/gzip-chunks.ts";
import { checkConsulSize } from "../../server/snapshots/restore-into-tables.ts";
import { openSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import { ACCESS_MODES, type AccessMode, type AccessReport } from "../../types/restore-access.ts";
import { concat, hex } from "../../util/bytes.ts";
import type { Chunks } from "../../util/chunks.ts";
import { explainOldServer } from "../error-replies.ts";
import type { Context } from "../handler-context.ts";
import { emptyReply, readable, reply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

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
    handle: (c) => restore(c, null),
  },
  {
    method: "PUT",
    path: "/v1/snapshot/restore",
    params: ["access", "dry-run"],
    summary: "Restores an archive, chooses what happens to tokens and reports it; not in Consul",
    handle: (c) => restore(c, { access: accessIn(c), isDryRun: c.query.has("dry-run") }),
  },
];

/** The size limit for a compressed snapshot file. */
const FILE_BYTES_MAX = 1024 * 1024 * 1024;
/** The size limit for a state that a server on table storage holds in memory, to send it to another datacenter. */
const FORWARDED_MIB_MAX = 32;
/** A larger state goes to the leader in parts of about this size. */
const PART_BYTES = 1024 * 1024;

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
  const packed = c.agent.platform.gzipStreams?.compress(snapshot.tar()) ?? gzipChunks(snapshot.tar());
  const tar = readable(packed, () => {
    snapshot.discard().catch((error: unknown) => c.agent.log.error("failed to delete a staged backup", { error }));
  });
  return reply(200, headers, tar);
}

/** A caller's say in access. It has its own route, because an older agent would ignore `dry-run`, and restore. */
interface Choice {
  readonly access: AccessMode | "";
  readonly isDryRun: boolean;
}

/** The parameter `access`, or "" for the datacenter's default. @throws OperationalError */
export function accessIn(c: Context): AccessMode | "" {
  const given = c.query.get("access") ?? "";
  const mode = given === "" ? "" : ACCESS_MODES.find((each) => each === given);
  if (mode === undefined) throw invalid('access must be "keep", "merge" or "replace"');
  return mode;
}

const inOneCall = async (c: Context, state: Chunks, choice: Choice | null): Promise<object | void> =>
  choice === null ? c.act(snapshotRestore, state) : withChoice(c, state, choice);

async function withChoice(c: Context, state: Chunks, choice: Choice): Promise<object> {
  try {
    return await c.act(snapshotRestoreAccess, { state, ...choice });
  } catch (error) {
    throw isUnknownEndpoint(error, snapshotRestoreAccess.name)
      ? explainOldServer(error, "this kind of restore")
      : error;
  }
}

async function restore(c: Context, choice: Choice | null): Promise<Reply> {
  if (c.query.has("stale")) throw new OperationalError("refused", "stale not allowed for restore");
  await checkMayRestore(c);
  const restoreFile = async (file: Chunks): Promise<Reply> => {
    try {
      const report = await (c.agent.platform.tables === undefined
        ? restoreOnMachine(c, file, choice)
        : inOneCall(c, await stateForTables(c, file), choice));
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

/** Sends a large state to the leader in parts, if it is ours and the leader takes them. */
async function restoreOnMachine(c: Context, file: Chunks, choice: Choice | null): Promise<object | void> {
  const { timers, platform } = c.agent;
  const { size, isConsul, state, whole } = await openSnapshotFile(file, () => ownTurn(timers), platform.gzipStreams);
  const atOnce = async (): Promise<object | void> => inOneCall(c, (await whole()).state, choice);
  // Another datacenter's gateway may lead each part to a server of another version.
  if (size <= PART_BYTES || isConsul || !isHere(c)) return atOnce();
  const id = hex(platform.random(16));
  let offset = 0;
  const send = async (step: UploadStep["step"]): Promise<AccessReport | null | void> =>
    c.act(snapshotUpload, { id, offset, step, ...choice });
  try {
    await send("start");
  } catch (error) {
    if ((error as OperationalError).code === "unsupported") return atOnce();
    throw error;
  }
  try {
    let part = [] as Uint8Array[];
    let end = 0;
    for await (const chunk of state) {
      part.push(chunk);
      if ((end += chunk.length) - offset < PART_BYTES && end < size) continue;
      await send(concat(part));
      part = [];
      offset = end;
    }
  } catch (error) {
    send("cancel").catch(() => {});
    throw error;
  }
  // The checksums were right, or the stream would have thrown.
  if (choice === null) return void (await send("restore"));
  return { LeftOut: [], Access: await send("restore-access") };
}

/** Refuses an asker before its file is read and unpacked. The restore itself is authorized again. */
async function checkMayRestore(c: Context): Promise<void> {
  try {
    await c.act(snapshotMayRestore, null);
  } catch (error) {
    // Version 0.1.0 has no ACLs.
    if (!(error instanceof OperationalError) || error.code !== "unsupported") throw error;
  }
}
