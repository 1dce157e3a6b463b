// Takes a large snapshot to the leader in parts. The leader keeps them in a file, and restores from there. So no agent
// holds the whole upload in memory. The parts are those of the compressed file, or of the state in it.
import { toWrite } from "../../acl/rights.ts";
import { ownTurn } from "../../host/async-turns.ts";
import type { Timer } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { BlobWriter } from "../../platform.ts";
import { unknownEndpoint } from "../../rpc/forward/forward-request.ts";
import { malformedCall } from "../../rpc/errors.ts";
import { type OpenSnapshotFile, openSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { checkRoomToConvert } from "../../server/snapshots/restore-memory.ts";
import { STAGED_PREFIX } from "../../server/snapshots/staged-snapshot.ts";
import { OperationalError } from "../../types/error.ts";
import type { AccessMode, AccessReport } from "../../types/restore-access.ts";
import type { Chunks } from "../../util/chunks.ts";
import type { Agent } from "../agent.ts";
import type { AgentAction } from "./action.ts";
import { modeIn, RESTORE_TIMEOUT_MS, restoreAny, type RestoreResult } from "./snapshots.ts";

/** One step of an upload, with the number of bytes that came before. The uploader chooses a random id. */
export interface UploadStep {
  readonly id: string;
  readonly offset: number;
  readonly step: "start" | Uint8Array | "restore" | "restore-access" | "cancel";
  /** For "restore-access". */
  readonly access?: AccessMode | "";
  readonly isDryRun?: boolean;
  readonly isForced?: boolean;
  /**
   * True if the parts are those of the compressed file, and not of the state in it. The leader confirms that by
   * answering "start" with "takes-file".
   */
  readonly isFile?: boolean;
}

/** The result of "start" and of the restore for a file, and of the restore for a state. */
export type UploadResult = "takes-file" | RestoreResult | AccessReport | null | void;

interface Upload {
  readonly file: BlobWriter;
  length: number;
  timer: Timer | null;
}

/**
 * Several uploads may be open, so that a dry run does not end a restore. A further one replaces the one that has been
 * idle longest, so abandoned uploads block nobody.
 */
const UPLOADS_MAX = 4;

/** Each agent's uploads, by their ids. */
const uploads = new WeakMap<object, Map<string, Upload>>();

/** Takes one step of an upload. A Worker refuses this action, and is then sent the snapshot in one call. */
export const snapshotUpload: AgentAction<UploadStep, UploadResult> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "snapshot.upload",
  gateway: { route: "/v1/snapshot", values: null, bytesMax: Infinity },
  needs: () => [toWrite("acl")],
  timeoutMs: RESTORE_TIMEOUT_MS,
  isUnlimited: true,
  async run(agent, { id, offset, step, access = "", isDryRun, isForced, isFile }, origin) {
    const { serverRole, timers, platform } = agent;
    const { blobs } = platform;
    if (traitsOf(platform).storesRows) throw unknownEndpoint(snapshotUpload.name);
    if (typeof id !== "string" || !/^[0-9a-f]{32}$/.test(id)) throw malformedCall();
    const name = STAGED_PREFIX + id;
    const open = uploads.getOrInsertComputed(agent, () => new Map());
    const take = (taken: string): Upload | undefined => {
      const upload = open.get(taken);
      open.delete(taken);
      timers.cancel(upload?.timer ?? null);
      return upload;
    };
    const drop = (dropped: string): void =>
      void take(dropped)
        ?.file.abort()
        .catch(() => {});
    if (step === "cancel") return drop(id);
    if (step === "start" && !open.has(id)) {
      open.set(id, { file: await blobs.create(name), length: 0, timer: null });
      if (open.size > UPLOADS_MAX) drop(open.keys().next().value!);
    }
    const upload = open.get(id);
    if (upload?.length !== offset)
      throw new OperationalError("refused", "the upload was interrupted by another restore or a new leader: try again");
    // This stops its timer and moves it to the end, so the upload that has been idle longest comes first.
    take(id);
    open.set(id, upload);
    upload.timer = timers.after(RESTORE_TIMEOUT_MS, () => drop(id));
    if (step === "start") return isFile === true ? "takes-file" : undefined;
    if (step instanceof Uint8Array) {
      upload.length += step.length;
      return await upload.file.write(step);
    }
    if (step !== "restore" && step !== "restore-access") throw malformedCall();
    take(id);
    async function* stored(): AsyncGenerator<Uint8Array> {
      yield* (await blobs.open(name)) ?? [];
    }
    try {
      await upload.file.commit();
      const options = { mode: modeIn(access), isDryRun: isDryRun === true, isForced: isForced === true };
      if (isFile === true)
        return await restoreAny(agent, await stateIn(agent, stored, options.isForced), origin, options);
      const state = { length: offset, [Symbol.asyncIterator]: stored };
      return await serverRole.restore(state, origin, options);
    } finally {
      // What stays is deleted at the next start.
      await blobs.delete(name).catch(() => {});
    }
  },
};

/** The state in a stored file, which can be read more than once. Its first reading verifies the file. */
async function stateIn(
  { timers, platform }: Agent,
  stored: () => AsyncGenerator<Uint8Array>,
  isForced: boolean,
): Promise<Chunks> {
  const open = (file: Chunks): Promise<OpenSnapshotFile> =>
    openSnapshotFile(file, () => ownTurn(timers), platform.gzipStreams);
  const first = stored();
  try {
    const { size, isConsul, whole } = await open(first);
    if (isConsul && !isForced) checkRoomToConvert(platform.host, size);
    if (isConsul) return (await whole()).state;
    const state = {
      length: size,
      async *[Symbol.asyncIterator]() {
        const file = stored();
        try {
          yield* (await open(file)).state;
        } finally {
          await file.return(undefined);
        }
      },
    };
    return state;
  } finally {
    await first.return(undefined);
  }
}
